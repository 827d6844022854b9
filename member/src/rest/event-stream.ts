// Server-sent events to one reader, as browsers and curl take them. A comment now and then shows that a silent stream lives; a
// reader that takes nothing is cut off.

import type { ServerResponse } from 'node:http'

/** Between two comments: `beat` is called so often. */
export const HEARTBEAT_MS = 5_000
/** A reader that has taken nothing for so many heartbeats is cut off. */
const BLOCKED_HEARTBEATS_MAX = 3
/** A browser, or a client that goes by the standard, comes back after this time. */
const RETRY_MS = 500

/** Formats one event. `data` is JSON, which never contains a line break. */
export function formatEvent(name: string, data: string, id?: number): string {
  return `event: ${name}\n${id === undefined ? '' : `id: ${id}\n`}data: ${data}\n\n`
}

export class EventStream {
  readonly #response: ServerResponse
  #blockedHeartbeats = 0

  constructor(
    response: ServerResponse,
    { onDrain, onClose }: { readonly onDrain: () => void; readonly onClose: () => void },
  ) {
    this.#response = response
    // A client that has gone already closes nothing any more.
    if (response.destroyed) queueMicrotask(onClose)
    response.on('close', onClose)
    response.on('drain', () => {
      this.#blockedHeartbeats = 0
      onDrain()
    })
    // 'close' follows and says it all.
    response.on('error', () => {})
    response.writeHead(200, {
      'content-type': 'text/event-stream',
      'cache-control': 'no-store',
      'x-content-type-options': 'nosniff',
    })
    response.write(`retry: ${RETRY_MS}\n\n`)
  }

  /** Whether more would only wait in memory. */
  get isBlocked(): boolean {
    return this.#response.writableNeedDrain
  }

  write(events: string): void {
    this.#response.write(events)
  }

  beat(): void {
    if (!this.isBlocked) this.#response.write(': heartbeat\n\n')
    else if (++this.#blockedHeartbeats >= BLOCKED_HEARTBEATS_MAX) this.#response.destroy()
  }

  end(): void {
    this.#response.end()
  }
}
