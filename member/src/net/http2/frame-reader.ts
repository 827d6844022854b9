// Splits the received bytes into frames. It buffers at most one incomplete frame.

import { Buffer } from 'node:buffer'
import { Failure } from './failure.ts'
import {
  FRAME_SIZE_ERROR,
  HEAD_BYTES,
  HEADERS,
  PAYLOAD_BYTES,
  PREFACE,
  PROTOCOL_ERROR,
  WINDOW_MAX,
} from './frames.ts'

/** `payload` shares the memory of the chunk that was read. */
type OnFrame = (type: number, flags: number, stream: number, payload: Buffer) => void

const NOTHING: Buffer = Buffer.alloc(0)

export class FrameReader {
  readonly #onFrame: OnFrame
  /** The received part of an incomplete frame. */
  #partial = NOTHING
  #hasPreface: boolean

  /** Only a client sends a preface before its first frame. */
  constructor(onFrame: OnFrame, { expectsPreface = true } = {}) {
    this.#hasPreface = !expectsPreface
    this.#onFrame = onFrame
  }

  /** True if the incomplete frame is a HEADERS frame. */
  get isInHeaders(): boolean {
    return this.#partial[3] === HEADERS
  }

  get heldBytes(): number {
    return this.#partial.length
  }

  /** Throws a Failure, and whatever `onFrame` throws. */
  push(chunk: Buffer): void {
    let rest = chunk
    // Only the frame that spans two chunks is copied.
    while (this.#partial.length > 0 && rest.length > 0) {
      const missing = this.#wholeBytes() - this.#partial.length
      this.#read(Buffer.concat([this.#partial, rest.subarray(0, missing)]))
      rest = rest.subarray(missing)
    }
    if (rest.length > 0) this.#read(rest)
  }

  /** Returns the size of the preface, frame header or frame that `#partial` begins. */
  #wholeBytes(): number {
    if (!this.#hasPreface) return PREFACE.length
    return HEAD_BYTES + (this.#partial.length < HEAD_BYTES ? 0 : this.#partial.readUIntBE(0, 3))
  }

  #read(bytes: Buffer): void {
    let at = this.#hasPreface ? 0 : this.#preface(bytes)
    while (this.#hasPreface && at + HEAD_BYTES <= bytes.length) {
      const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
      if (length > PAYLOAD_BYTES) throw new Failure(FRAME_SIZE_ERROR, 'a frame is too large')
      const end = at + HEAD_BYTES + length
      if (end > bytes.length) break
      const stream = bytes.readInt32BE(at + 5) & WINDOW_MAX
      this.#onFrame(bytes[at + 3]!, bytes[at + 4]!, stream, bytes.subarray(end - length, end))
      at = end
    }
    // The rest is copied, because a view could keep a large chunk alive.
    this.#partial = at === bytes.length ? NOTHING : Buffer.from(bytes.subarray(at))
  }

  /** Returns the number of bytes consumed: the whole preface, or none. */
  #preface(bytes: Buffer): number {
    const length = Math.min(bytes.length, PREFACE.length)
    if (!bytes.subarray(0, length).equals(PREFACE.subarray(0, length))) {
      throw new Failure(PROTOCOL_ERROR, 'this is not HTTP/2')
    }
    this.#hasPreface = length === PREFACE.length
    return this.#hasPreface ? length : 0
  }
}
