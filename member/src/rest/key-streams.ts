// GET /v1/watch: changes of keys as server-sent events, each once and in order. A reader that is slow is sent nothing more until
// it has read; what it missed meanwhile comes from history. The last change of a revision carries the event's id, so that a
// reader that comes back with it misses none, and may see again what it had of a revision that was cut off.

import type { ServerResponse } from 'node:http'
import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller } from '../node/auth-node.ts'
import type { KeyChange, KeyListener, KeyNode, KeyWatch } from '../node/key-node.ts'
import { EventStream, formatEvent, HEARTBEAT_MS } from './event-stream.ts'
import { entryJson, keyJson } from './key-json.ts'

interface KeyStreamsOptions {
  readonly keys: KeyNode
  readonly timers: Timers
  /** Streams at the same time. */
  readonly streamsMax: number
}

interface KeyStreamRequest {
  readonly prefix: Uint8Array
  /** Changes after this revision; undefined: from now on. */
  readonly since?: number
  readonly caller?: Caller | undefined
}

export class KeyStreams {
  readonly #options: KeyStreamsOptions
  readonly #streams = new Set<KeyStream>()
  #heartbeat: TimerHandle | undefined

  constructor(options: KeyStreamsOptions) {
    this.#options = options
  }

  /** Throws OVERLOADED when there are too many, and as `watch` of a KeyNode. The response belongs to the stream from now on. */
  open(request: KeyStreamRequest): (response: ServerResponse) => void {
    const { keys, timers, streamsMax } = this.#options
    if (this.#streams.size >= streamsMax) {
      throw new RaftbaseError('OVERLOADED', 'too many watches', {
        details: { reason: `${streamsMax} watches` },
      })
    }
    const stream = new KeyStream((closed) => this.#leave(closed))
    stream.watch(keys, request)
    this.#streams.add(stream)
    this.#heartbeat ??= timers.every(HEARTBEAT_MS, () => {
      for (const each of this.#streams) each.beat()
    })
    return (response) => stream.begin(response)
  }

  close(): void {
    for (const stream of this.#streams) stream.ended()
  }

  #leave(stream: KeyStream): void {
    this.#streams.delete(stream)
    if (this.#streams.size > 0) return
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
  }
}

class KeyStream implements KeyListener {
  readonly #onClose: (stream: KeyStream) => void
  #watch: KeyWatch | undefined
  #events: EventStream | undefined
  /** What came before the answer began. */
  #early = ''

  constructor(onClose: (stream: KeyStream) => void) {
    this.#onClose = onClose
  }

  watch(keys: KeyNode, request: KeyStreamRequest): void {
    this.#watch = keys.watch(request, this)
  }

  begin(response: ServerResponse): void {
    this.#events = new EventStream(response, {
      onDrain: () => this.#watch?.resume(),
      onClose: () => {
        this.#watch?.close()
        this.#onClose(this)
      },
    })
    // For a reader that is cut off before the first change.
    this.#events.write(`id: ${this.#watch!.since}\n\n${this.#early}`)
    this.#early = ''
    this.#watch!.resume()
  }

  changed(changes: readonly KeyChange[]): boolean {
    const text = changes.map((change, i) => eventOf(change, changes[i + 1])).join('')
    if (this.#events === undefined) {
      this.#early += text
      return false
    }
    this.#events.write(text)
    return !this.#events.isBlocked
  }

  compacted(compactRevision: number): void {
    this.#events?.write(formatEvent('compacted', JSON.stringify({ compactRevision })))
    this.ended()
  }

  /** Also when the user has lost the right to it: the reader learns that when it comes back. */
  ended(): void {
    this.#events?.end()
  }

  beat(): void {
    this.#events?.beat()
  }
}

function eventOf({ key, modRevision, kv }: KeyChange, next: KeyChange | undefined): string {
  const type = kv === undefined ? 'delete' : 'put'
  const id = next?.modRevision === modRevision ? undefined : modRevision
  const data = kv === undefined ? { ...keyJson(key), modRevision } : entryJson(kv)
  return formatEvent(type, JSON.stringify(data), id)
}
