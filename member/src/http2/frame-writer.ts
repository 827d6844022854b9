// Frames on their way to the socket: those of one turn leave together.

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

/** For microtasks: `queueMicrotask` makes a resource of `async_hooks` for each. */
const RESOLVED = Promise.resolve()

export class FrameWriter {
  readonly #socket: Duplex
  readonly #out: Outgoing
  readonly #onFlushed: () => void
  #willFlush = false
  /** Whether the socket takes more. */
  isFlowing = true

  constructor(socket: Duplex, onFlushed: () => void) {
    this.#socket = socket
    // A socket is done with bytes once it has written them. Any other stream may have passed them on as they are.
    const isSocket = 'setNoDelay' in socket
    this.#out = new Outgoing(() => isSocket && socket.writableLength === 0)
    this.#onFlushed = onFlushed
  }

  /** What waits for the client to read. */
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

  settingsTaken(): void {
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

  /** Of an answer without trailers. */
  end(stream: number): void {
    this.#out.head(0, DATA, END_STREAM, stream)
    this.wake()
  }

  data(stream: number, bytes: Uint8Array): void {
    this.#out.head(bytes.length, DATA, 0, stream)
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

  /** `onFlushed` follows. */
  wake(): void {
    if (this.#willFlush) return
    this.#willFlush = true
    void RESOLVED.then(this.#onEndOfTurn)
  }

  /** A field: with a closure in it, `wake` would allocate for every frame. */
  readonly #onEndOfTurn = (): void => {
    this.flush()
    this.#onFlushed()
  }
}
