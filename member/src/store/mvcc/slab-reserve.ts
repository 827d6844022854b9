// Allocates the memory of several slabs at once. Without the flags that an embedded member cannot
// have, V8 starts a full collection whenever buffers have grown by about 8 MiB, but only one for a
// larger step. The buffers are separate, so compaction still frees each slab by itself.

import { SLAB_WORDS_MAX } from './slab.ts'

const SLAB_BYTES = 4 * SLAB_WORDS_MAX
const SLABS_MAX = 32
/** The reserve is at most this share of the records' size when it is allocated. */
const SHARE_MAX = 1 / 4

export class SlabReserve {
  #buffers: ArrayBuffer[] = []

  get bytes(): number {
    return this.#buffers.length * SLAB_BYTES
  }

  /** Returns zeroed memory for the next slab of a log whose records take `usedBytes`. */
  take(words: number, usedBytes: number): ArrayBuffer {
    if (words !== SLAB_WORDS_MAX) return new ArrayBuffer(4 * words)
    if (this.#buffers.length === 0) {
      const length = Math.min(SLABS_MAX, 1 + Math.floor((SHARE_MAX * usedBytes) / SLAB_BYTES))
      this.#buffers = Array.from({ length }, () => new ArrayBuffer(SLAB_BYTES))
    }
    return this.#buffers.pop()!
  }
}
