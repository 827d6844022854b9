// Encodes frames and writes those of one turn to the socket together.

import { Buffer } from 'node:buffer'
import type { Duplex } from 'node:stream'
import {
  ACK,
  CONTINUATION,
  DATA,
  END_HEADERS,
  END_STREAM,
  GOAWAY,
  HEADERS,
  Outgoing,
  PING,
  RST_STREAM,
  SETTINGS,
  WINDOW_UPDATE,
} from './frames.ts'

/** This schedules microtasks. `queueMicrotask` would create an `async_hooks` resource for each. */
const RESOLVED = Promise.resolve()

export class FrameWriter {
  readonly #socket: Duplex
  readonly #out: Outgoing
  readonly #onFlushed: () => void
  #willFlush = false
  /** True while the socket accepts more data. */
  isFlowing = true

  constructor(socket: Duplex, onFlushed: () => void) {
    this.#socket = socket
    // A socket no longer needs a buffer once it has written it. Any other stream may have passed
    // the buffer on without copying it.
    const isSocket = 'setNoDelay' in socket
    this.#out = new Outgoing(() => isSocket && socket.writableLength === 0)
    this.#onFlushed = onFlushed
  }

  /** The bytes that wait for the other side to read. */
  get waitingBytes(): number {
    return this.#socket.writableLength + this.#out.bytes
  }

  shrink(): void {
    this.#out.shrink()
  }

  settings(settings: readonly (readonly [name: number, value: number])[]): void {
    this.#out.head(6 * settings.length, SETTINGS, 0, 0)
    for (const [name, value] of settings) {
      this.#out.uint16(name)
      this.#out.uint32(value)
    }
    this.wake()
  }

  settingsAck(): void {
    this.#out.head(0, SETTINGS, ACK, 0)
    this.wake()
  }

  ping(): void {
    this.#out.head(8, PING, 0, 0)
    this.#out.raw(new Uint8Array(8))
    this.wake()
  }

  pong(payload: Uint8Array): void {
    this.#out.head(payload.length, PING, ACK, 0)
    this.#out.raw(payload)
    this.wake()
  }

  headers(stream: number, block: Uint8Array, isLast: boolean, bytesMax: number): void {
    let rest = block
    let type = HEADERS
    let flags = isLast ? END_STREAM : 0
    while (rest.length > bytesMax) {
      this.#out.head(bytesMax, type, flags, stream)
      this.#out.raw(rest.subarray(0, bytesMax))
      rest = rest.subarray(bytesMax)
      type = CONTINUATION
      flags = 0
    }
    this.#out.head(rest.length, type, flags | END_HEADERS, stream)
    this.#out.raw(rest)
    this.wake()
  }

  /** Ends a response that has no trailers. */
  end(stream: number): void {
    this.#out.head(0, DATA, END_STREAM, stream)
    this.wake()
  }

  data(stream: number, bytes: Uint8Array, isLast = false): void {
    this.#out.head(bytes.length, DATA, isLast ? END_STREAM : 0, stream)
    this.#out.raw(bytes)
    this.wake()
  }

  reset(stream: number, code: number): void {
    this.#out.head(4, RST_STREAM, 0, stream)
    this.#out.uint32(code)
    this.wake()
  }

  windowUpdate(stream: number, more: number): void {
    this.#out.head(4, WINDOW_UPDATE, 0, stream)
    this.#out.uint32(more)
    this.wake()
  }

  goAway(lastStream: number, code: number, reason: string): void {
    const bytes = Buffer.from(reason, 'latin1')
    this.#out.head(8 + bytes.length, GOAWAY, 0, 0)
    this.#out.uint32(lastStream)
    this.#out.uint32(code)
    this.#out.raw(bytes)
    this.wake()
  }

  flush(): void {
    this.#willFlush = false
    if (this.#out.bytes === 0) return
    const pieces = this.#out.take()
    if (this.#socket.destroyed || this.#socket.writableEnded) return
    if (pieces.length > 1) this.#socket.cork()
    for (const piece of pieces) this.isFlowing = this.#socket.write(piece)
    if (pieces.length > 1) this.#socket.uncork()
  }

  /** Schedules a flush, after which `onFlushed` runs. */
  wake(): void {
    if (this.#willFlush) return
    this.#willFlush = true
    void RESOLVED.then(this.#onEndOfTurn)
  }

  /** This is a field, because a closure in `wake` would be allocated for every frame. */
  readonly #onEndOfTurn = (): void => {
    this.flush()
    this.#onFlushed()
  }
}
