// The bytes of a file of MemoryFileSystem. A log writes megabytes of zeros ahead of its records, so zeros at the end of a write or
// of a file are counted and not stored.

/** `length` bytes: those of `head`, then zeros. */
export interface PaddedBytes {
  readonly head: Uint8Array
  readonly length: number
}

const ZEROS = Buffer.alloc(1024 * 1024)
/** Shorter buffers are copied without a look. */
const ZEROS_MIN = 1024

/** A copy of the buffers, one after the other. */
export function paddedBytesOf(buffers: readonly Uint8Array[]): PaddedBytes {
  const last = buffers.at(-1)
  const isZeros =
    last !== undefined && last.length >= ZEROS_MIN && ZEROS.subarray(0, last.length).equals(last)
  const head = Buffer.concat(isZeros ? buffers.slice(0, -1) : buffers)
  return { head, length: head.length + (isZeros ? last.length : 0) }
}

/** As `subarray`, for positions that are not negative. */
export function within(bytes: PaddedBytes, from: number, to = bytes.length): PaddedBytes {
  if (from === 0 && to >= bytes.length) return bytes
  const length = Math.max(0, Math.min(to, bytes.length) - from)
  return { head: bytes.head.subarray(from, from + length), length }
}

/** Bytes that can be written anywhere; what lies between is zero. */
export class Image {
  #bytes = new Uint8Array(0)
  /** Invariant: from here on everything is zero, in `#bytes` and beyond; never above `size`. */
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

  /** Valid until the next change. */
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
