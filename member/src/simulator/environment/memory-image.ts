// The bytes of a MemoryFileSystem file. The WAL writes megabytes of zeros ahead of its records, so
// zeros at the end of a write or a file are counted instead of stored.

/** A sequence of `length` bytes that consists of `head` followed by zeros. */
export interface PaddedBytes {
  readonly head: Uint8Array
  readonly length: number
}

const ZEROS = Buffer.alloc(1024 * 1024)
/** Buffers shorter than this are copied without checking for zeros. */
const ZEROS_MIN = 1024

/** Returns a concatenated copy of the buffers. */
export function paddedBytesOf(buffers: readonly Uint8Array[]): PaddedBytes {
  const last = buffers.at(-1)
  const isZeros =
    last !== undefined && last.length >= ZEROS_MIN && ZEROS.subarray(0, last.length).equals(last)
  const head = Buffer.concat(isZeros ? buffers.slice(0, -1) : buffers)
  return { head, length: head.length + (isZeros ? last.length : 0) }
}

/** Works like `subarray`, for positions that are not negative. */
export function within(bytes: PaddedBytes, from: number, to = bytes.length): PaddedBytes {
  if (from === 0 && to >= bytes.length) return bytes
  const length = Math.max(0, Math.min(to, bytes.length) - from)
  return { head: bytes.head.subarray(from, from + length), length }
}

/** A byte array that can be written at any position. Gaps read as zero. */
export class Image {
  #bytes = new Uint8Array(0)
  /**
   * Invariant: all bytes from this offset on are zero, in `#bytes` and beyond. It never exceeds
   * `size`.
   */
  #stored = 0
  size = 0

  write({ head, length }: PaddedBytes, position: number): void {
    if (length === 0) return
    const end = position + head.length
    if (head.length > 0) {
      if (end > this.#bytes.length) this.#grow(end)
      this.#bytes.set(head, position)
      this.#stored = Math.max(this.#stored, end)
    }
    if (length > head.length) this.#bytes.fill(0, end, Math.min(position + length, this.#stored))
    this.size = Math.max(this.size, position + length)
  }

  truncate(size: number): void {
    this.#bytes.fill(0, size, this.#stored)
    this.#stored = Math.min(this.#stored, size)
    this.size = size
  }

  /** Returns a view that is valid until the next change. */
  view(from: number, to: number): PaddedBytes {
    const length = Math.max(0, Math.min(to, this.size) - from)
    return { head: this.#bytes.subarray(from, Math.min(from + length, this.#stored)), length }
  }

  clone(): Image {
    const copy = new Image()
    copy.#bytes = this.#bytes.slice(0, this.#stored)
    copy.#stored = this.#stored
    copy.size = this.size
    return copy
  }

  #grow(end: number): void {
    const larger = new Uint8Array(Math.max(end, Math.min(this.#bytes.length * 2, end + 2 ** 22)))
    larger.set(this.#bytes.subarray(0, this.#stored))
    this.#bytes = larger
  }
}
