// Reads a stream of chunks in pieces of a chosen size. It copies from a chunk before it asks for
// the next one, so the source may reuse its buffer.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { Chunks } from './ports.ts'

/** A piece starts in a buffer of this size, so that a small file needs no large allocation. */
const FIRST_BUFFER_BYTES = 16 * 1024

export class ChunkReader {
  readonly #source: AsyncIterator<Uint8Array> | Iterator<Uint8Array>
  #unread = EMPTY_BYTES

  constructor(chunks: Chunks) {
    this.#source =
      Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]()
  }

  /** Returns a new buffer, which is shorter than `bytes` only at the end of the stream. */
  async read(bytes: number): Promise<Buffer> {
    let piece = Buffer.allocUnsafe(Math.min(bytes, FIRST_BUFFER_BYTES))
    let filled = 0
    while (filled < bytes && !(await this.isAtEnd())) {
      const count = Math.min(this.#unread.length, bytes - filled)
      if (filled + count > piece.length) {
        const larger = Buffer.allocUnsafe(bytes)
        piece.copy(larger, 0, 0, filled)
        piece = larger
      }
      piece.set(this.#unread.subarray(0, count), filled)
      this.#unread = this.#unread.subarray(count)
      filled += count
    }
    return piece.subarray(0, filled)
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#unread.length === 0) {
      const next = await this.#source.next()
      if (next.done === true) return true
      this.#unread = next.value
    }
    return false
  }

  /** Yields the remaining chunks without copying them. */
  async *rest(): AsyncGenerator<Uint8Array, void, undefined> {
    while (!(await this.isAtEnd())) {
      const chunk = this.#unread
      this.#unread = EMPTY_BYTES
      yield chunk
    }
  }

  /** Lets the source release its file or socket. */
  async close(): Promise<void> {
    await this.#source.return?.()
  }
}
