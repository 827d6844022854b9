// The constants of HTTP/2 frames (RFC 9113), and the buffer into which outgoing frames are written.

import { Buffer } from 'node:buffer'

export const DATA = 0
export const HEADERS = 1
export const PRIORITY = 2
export const RST_STREAM = 3
export const SETTINGS = 4
export const PUSH_PROMISE = 5
export const PING = 6
export const GOAWAY = 7
export const WINDOW_UPDATE = 8
export const CONTINUATION = 9

/**
 * The lowest flag is END_STREAM in DATA and HEADERS frames, and ACK in SETTINGS and PING frames.
 */
export const END_STREAM = 0x1
export const ACK = 0x1
export const END_HEADERS = 0x4
export const PADDED = 0x8
export const WITH_PRIORITY = 0x20

export const NO_ERROR = 0
export const PROTOCOL_ERROR = 1
export const INTERNAL_ERROR = 2
export const FLOW_CONTROL_ERROR = 3
export const STREAM_CLOSED = 5
export const FRAME_SIZE_ERROR = 6
export const REFUSED_STREAM = 7
export const CANCEL = 8
export const COMPRESSION_ERROR = 9
export const ENHANCE_YOUR_CALM = 11

/** The identifiers of the parameters in a SETTINGS frame. */
export const SETTING = {
  tableBytes: 1,
  mayPush: 2,
  streamsMax: 3,
  streamWindowBytes: 4,
  payloadBytes: 5,
  headerBytesMax: 6,
} as const

export const HEAD_BYTES = 9
/** The largest payload of a frame, unless the receiver allows more. */
export const PAYLOAD_BYTES = 16_384
export const INITIAL_WINDOW_BYTES = 65_535
/** This is also the mask of a stream ID. */
export const WINDOW_MAX = 2 ** 31 - 1
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

const NO_BLOCK = Buffer.alloc(0)
/** A block starts small and doubles with the traffic, because most connections are idle. */
const BLOCK_BYTES_MIN = 512
const BLOCK_BYTES_MAX = 65_536
/** Longer pieces are sent without being copied. */
const COPY_MAX = 2048

/** Collects the frames of one turn in as few pieces as possible. */
export class Outgoing {
  #pieces: Uint8Array[] = []
  #block = NO_BLOCK
  #from = 0
  #at = 0
  readonly #isAllWritten: () => boolean
  bytes = 0

  /**
   * `isAllWritten` returns true once the pieces from `take` are no longer in use, so that their
   * memory can be reused.
   */
  constructor(isAllWritten: () => boolean) {
    this.#isAllWritten = isAllWritten
  }

  head(length: number, type: number, flags: number, stream: number): void {
    if (this.bytes === 0 && this.#isAllWritten()) {
      this.#from = 0
      this.#at = 0
    }
    const at = this.#reserve(HEAD_BYTES)
    const block = this.#block
    block[at] = length >> 16
    block[at + 1] = length >> 8
    block[at + 2] = length
    block[at + 3] = type
    block[at + 4] = flags
    block[at + 5] = stream >>> 24
    block[at + 6] = stream >>> 16
    block[at + 7] = stream >>> 8
    block[at + 8] = stream
  }

  uint32(value: number): void {
    const at = this.#reserve(4)
    this.#block.writeUInt32BE(value, at)
  }

  uint16(value: number): void {
    const at = this.#reserve(2)
    this.#block.writeUInt16BE(value, at)
  }

  raw(bytes: Uint8Array): void {
    if (bytes.length > COPY_MAX) {
      this.#cut()
      this.#pieces.push(bytes)
      this.bytes += bytes.length
      return
    }
    // This must come before `#block` is read, because it may replace the block.
    const at = this.#reserve(bytes.length)
    this.#block.set(bytes, at)
  }

  /** Returns everything that was written since the last call. */
  take(): readonly Uint8Array[] {
    this.#cut()
    const pieces = this.#pieces
    this.#pieces = []
    this.bytes = 0
    return pieces
  }

  /** Gives up a block that a burst has grown. The next frame allocates another one. */
  shrink(): void {
    if (this.#block.length > BLOCK_BYTES_MIN) this.#replaceBlock(NO_BLOCK)
  }

  #replaceBlock(block: Buffer<ArrayBuffer>): void {
    this.#cut()
    this.#block = block
    this.#from = 0
    this.#at = 0
  }

  #reserve(length: number): number {
    if (this.#at + length > this.#block.length) {
      const bytes = Math.max(BLOCK_BYTES_MIN, Math.min(BLOCK_BYTES_MAX, 2 * (this.bytes + length)))
      this.#replaceBlock(Buffer.allocUnsafeSlow(bytes))
    }
    const at = this.#at
    this.#at += length
    this.bytes += length
    return at
  }

  #cut(): void {
    if (this.#at > this.#from) this.#pieces.push(this.#block.subarray(this.#from, this.#at))
    this.#from = this.#at
  }
}
