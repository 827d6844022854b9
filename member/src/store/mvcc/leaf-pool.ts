// Allocates the leaves of the key index in blocks of typed arrays. Growing never copies existing
// leaves, and a million keys are only a few hundred objects for the garbage collector. key-index.ts
// defines the meaning of the numbers.

/**
 * Smaller leaves slow down the directory search, and larger ones slow down insertions
 * (`test/bench/mvcc.ts`).
 */
export const LEAF_ENTRIES_MAX = 128
const BLOCK_LEAVES = 64
const BLOCK_ENTRIES = BLOCK_LEAVES * LEAF_ENTRIES_MAX

/** The entries of a run of leaves; a leaf's own begin at {@link LeafPool.base}. */
interface LeafBlock {
  /** The sequence number of the key's newest record plus one, negated if it is a deletion. */
  readonly heads: Float64Array
  /** Four bytes of the key, from where the keys of the leaf begin to differ. */
  readonly hints: Uint32Array
}

export class LeafPool {
  readonly #blocks: LeafBlock[] = []
  readonly #free: number[] = []
  #used = 0

  get allocatedBytes(): number {
    return this.#blocks.length * BLOCK_ENTRIES * 12
  }

  /** Returns the number of a free leaf. Its entries are not cleared. */
  allocate(): number {
    const reused = this.#free.pop()
    if (reused !== undefined) return reused
    if (this.#used === this.#blocks.length * BLOCK_LEAVES) {
      this.#blocks.push({
        heads: new Float64Array(BLOCK_ENTRIES),
        hints: new Uint32Array(BLOCK_ENTRIES),
      })
    }
    return this.#used++
  }

  release(leaf: number): void {
    this.#free.push(leaf)
  }

  block(leaf: number): LeafBlock {
    return this.#blocks[(leaf / BLOCK_LEAVES) | 0]!
  }

  base(leaf: number): number {
    return (leaf % BLOCK_LEAVES) * LEAF_ENTRIES_MAX
  }
}
