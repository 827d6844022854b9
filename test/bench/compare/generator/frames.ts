// Defines HTTP/2 frames (RFC 9113), and a buffer that collects the frames of one event loop turn
// into one socket write.

import type { Socket } from 'node:net'

export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
export const FRAME_HEADER_BYTES = 9
/** The frame size that every peer accepts, and the largest that this client accepts. */
export const FRAME_BYTES_MAX = 16_384
export const WINDOW_BYTES_DEFAULT = 65_535
/**
 * The receive window. It is replenished when half is used, so a peer never waits for this client.
 */
export const WINDOW_BYTES = 2 ** 30

export const DATA = 0
export const HEADERS = 1
export const RST_STREAM = 3
export const SETTINGS = 4
export const PING = 6
export const GOAWAY = 7
export const WINDOW_UPDATE = 8
export const CONTINUATION = 9

export const END_STREAM = 1
export const ACK = 1
export const END_HEADERS = 4
export const PADDED = 8
export const PRIORITY = 32

export const HEADER_TABLE_SIZE = 1
export const INITIAL_WINDOW_SIZE = 4

export const NOTHING = Buffer.alloc(0)

const SLAB_BYTES = 128 * 1024

export class FrameOutput {
  readonly #socket: Socket
  #slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
  /** Invariant: written <= filled. The socket may still be reading what lies before `written`. */
  #written = 0
  #filled = 0

  constructor(socket: Socket) {
    this.#socket = socket
  }

  frame(type: number, flags: number, stream: number, payload: Uint8Array): void {
    const at = this.#begin(type, flags, stream, payload.length)
    this.#slab.set(payload, at)
  }

  /** Writes the first frame of a gRPC message of `messageBytes`: the five-byte prefix, then `head`. */
  message(flags: number, stream: number, head: Uint8Array, messageBytes: number): void {
    const at = this.#begin(DATA, flags, stream, 5 + head.length)
    this.#slab[at] = 0
    this.#slab.writeUInt32BE(messageBytes, at + 1)
    this.#slab.set(head, at + 5)
  }

  windowUpdate(stream: number, bytes: number): void {
    const at = this.#begin(WINDOW_UPDATE, 0, stream, 4)
    this.#slab.writeUInt32BE(bytes, at)
  }

  /** Writes the first frames of a connection, which enlarge the receive windows. */
  openWindows(): void {
    const at = this.#begin(SETTINGS, 0, 0, 6)
    this.#slab.writeUInt16BE(INITIAL_WINDOW_SIZE, at)
    this.#slab.writeUInt32BE(WINDOW_BYTES, at + 2)
    this.windowUpdate(0, WINDOW_BYTES - WINDOW_BYTES_DEFAULT)
  }

  flush(): void {
    if (this.#filled === this.#written || this.#socket.destroyed) return
    this.#socket.write(this.#slab.subarray(this.#written, this.#filled))
    this.#written = this.#filled
    if (this.#socket.writableLength === 0) this.#written = this.#filled = 0
  }

  /** Writes a frame header, and returns the offset of its payload. */
  #begin(type: number, flags: number, stream: number, length: number): number {
    if (this.#filled + FRAME_HEADER_BYTES + length > SLAB_BYTES) {
      this.flush()
      if (this.#filled > 0) this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
      this.#written = this.#filled = 0
    }
    const at = this.#filled
    this.#slab.writeUInt32BE(length * 256 + type, at)
    this.#slab[at + 4] = flags
    this.#slab.writeUInt32BE(stream, at + 5)
    this.#filled += FRAME_HEADER_BYTES + length
    return at + FRAME_HEADER_BYTES
  }
}

export type FrameHandler = (
  type: number,
  flags: number,
  stream: number,
  start: number,
  end: number,
) => void

/**
 * Passes each complete frame in `[start, end)` to `handle`, and returns where the remainder begins.
 */
export function eachFrame(bytes: Buffer, start: number, end: number, handle: FrameHandler): number {
  let at = start
  while (end - at >= FRAME_HEADER_BYTES) {
    const length = bytes.readUInt32BE(at) >>> 8
    if (length > FRAME_BYTES_MAX) throw new Error(`a frame of ${length} bytes is too long`)
    const payload = at + FRAME_HEADER_BYTES
    if (payload + length > end) break
    const stream = bytes.readUInt32BE(at + 5) & 0x7fff_ffff
    handle(bytes[at + 3]!, bytes[at + 4]!, stream, payload, payload + length)
    at = payload + length
  }
  return at
}
