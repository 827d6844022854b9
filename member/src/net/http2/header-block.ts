// Collects a header block that spans several frames, until it is complete.

import { Buffer } from 'node:buffer'
import { Failure } from './failure.ts'
import { ENHANCE_YOUR_CALM } from './frames.ts'

/** This estimates the objects behind one part. */
const PART_BYTES = 128

export class HeaderBlock {
  readonly stream: number
  /** The flags of the block's first frame. */
  readonly flags: number
  readonly #parts: Uint8Array[]
  #bytes: number

  constructor(stream: number, flags: number, first: Uint8Array) {
    this.stream = stream
    this.flags = flags
    this.#parts = [Buffer.from(first)]
    this.#bytes = first.length
  }

  get heldBytes(): number {
    return this.#bytes + PART_BYTES * this.#parts.length
  }

  /** Keeps a copy. Throws a Failure once the headers are too large. */
  add(part: Uint8Array, headerBytesMax: number): void {
    this.#bytes += part.length
    // Encoded headers are smaller than the size that the limit counts, except that rare characters
    // have long Huffman codes.
    if (this.#bytes > 2 * headerBytesMax)
      throw new Failure(ENHANCE_YOUR_CALM, 'headers are too large')
    this.#parts.push(Buffer.from(part))
  }

  whole(): Buffer {
    return Buffer.concat(this.#parts)
  }
}
