// Parses the body of a watch into events, one JSON document per line. A connection that is idle for
// too long counts as dead. The caller chooses that time, because bookmarks come at no fixed
// interval.

import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import { readWatchEvent } from './response.ts'
import { KubeError } from './errors.ts'
import { broken, type HttpResponse } from './http.ts'
import type { WatchEvent } from './kube-api.ts'

/**
 * etcd allows 1.5 MiB per object, and its JSON can be twice that, so no legitimate line exceeds
 * this.
 */
const LINE_BYTES_MAX = 16 * 1024 * 1024
const NEWLINE = 10

export async function* readWatch(
  response: HttpResponse,
  options: { readonly timers: Timers; readonly inactivityMs: number },
): AsyncIterable<WatchEvent> {
  const { timers, inactivityMs } = options
  let silence: TimerHandle | undefined
  const restart = () => {
    silence?.cancel()
    silence = timers.after(inactivityMs, () =>
      response.destroy(
        new KubeError('timeout', 'watch fell silent', { details: { inactivityMs } }),
      ),
    )
  }
  const lines = new LineSplitter()
  try {
    restart()
    for await (const chunk of response as AsyncIterable<Buffer>) {
      // While the consumer handles these events the connection is paused, so its inactivity means
      // nothing.
      silence?.cancel()
      for (const line of lines.push(chunk)) yield readWatchEvent(line)
      restart()
    }
  } catch (cause) {
    throw broken(cause)
  } finally {
    silence?.cancel()
    response.destroy()
  }
}

/** Splits chunks into whole lines. Bytes after the last newline wait for the next chunk. */
class LineSplitter {
  #rest: Buffer[] = []
  #restBytes = 0

  push(chunk: Buffer): string[] {
    const lines: string[] = []
    let start = 0
    for (let at = chunk.indexOf(NEWLINE); at !== -1; at = chunk.indexOf(NEWLINE, start)) {
      this.#rest.push(chunk.subarray(start, at))
      const line = Buffer.concat(this.#rest).toString('utf8')
      this.#rest = []
      this.#restBytes = 0
      start = at + 1
      if (line.trim() !== '') lines.push(line)
    }
    if (start < chunk.length) {
      this.#rest.push(chunk.subarray(start))
      this.#restBytes += chunk.length - start
    }
    if (this.#restBytes > LINE_BYTES_MAX) {
      throw new KubeError('malformed', 'watch event is too large', {
        details: { bytes: this.#restBytes },
      })
    }
    return lines
  }
}
