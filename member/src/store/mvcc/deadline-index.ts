// Orders the live keys that have a deadline, earliest first. An entry is a deadline and the sequence
// number of the key's newest record. Sequence numbers differ between members but their order does
// not, so all members expire keys in the same order.
//
// The entries are kept sorted in blocks outside the JS heap. An entry is removed as soon as its key
// changes, so the memory follows the number of live keys with a deadline.

import { invariant } from '../../../../lib/assert.ts'

const BLOCK_ENTRIES = 256
/** Invariant: two neighbouring blocks together have more entries than this. */
const MERGED_ENTRIES_MAX = BLOCK_ENTRIES / 2

interface Block {
  /** Each entry is two numbers: the deadline, then the sequence number. */
  readonly pairs: Float64Array
  /** Invariant: no block is empty. */
  count: number
}

export class DeadlineIndex {
  readonly #blocks: Block[] = []

  get allocatedBytes(): number {
    return this.#blocks.length * BLOCK_ENTRIES * 2 * Float64Array.BYTES_PER_ELEMENT
  }

  /** The earliest deadline, or Infinity without one. */
  get earliestMs(): number {
    return this.#blocks[0]?.pairs[0] ?? Infinity
  }

  /** The sequence number that belongs to `earliestMs`. The index must not be empty. */
  get earliestSequence(): number {
    return this.#blocks[0]!.pairs[1]!
  }

  /** Counts the deadlines up to and including `timeMs`, but no more than `countMax`. */
  countDue(timeMs: number, countMax: number): number {
    let count = 0
    for (const block of this.#blocks) {
      const due = countThrough(block, timeMs, Infinity)
      count += due
      if (due < block.count || count >= countMax) break
    }
    return Math.min(count, countMax)
  }

  add(deadlineMs: number, sequence: number): void {
    const last = this.#blocks.at(-1)
    // With one time to live for all keys, each new deadline is the latest.
    if (
      last &&
      last.count < BLOCK_ENTRIES &&
      !isAfter(last, last.count - 1, deadlineMs, sequence)
    ) {
      return insert(last, last.count, deadlineMs, sequence)
    }
    if (last === undefined) this.#blocks.push(newBlock())
    let position = this.#positionOf(deadlineMs, sequence)
    if (this.#blocks[position]!.count === BLOCK_ENTRIES) {
      this.#split(position)
      position = this.#positionOf(deadlineMs, sequence)
    }
    const block = this.#blocks[position]!
    insert(block, countThrough(block, deadlineMs, sequence), deadlineMs, sequence)
  }

  /** The entry must exist. */
  remove(deadlineMs: number, sequence: number): void {
    const position = this.#positionOf(deadlineMs, sequence)
    const block = this.#blocks[position]
    invariant(block !== undefined, 'the deadline index is empty')
    const at = 2 * (countThrough(block, deadlineMs, sequence) - 1)
    invariant(block.pairs[at + 1] === sequence, 'a deadline is missing from the index')
    block.pairs.copyWithin(at, at + 2, 2 * block.count)
    block.count--
    if (block.count === 0) this.#blocks.splice(position, 1)
    else this.#maybeMerge(position)
    this.#maybeMerge(position - 1)
  }

  /** Returns the last block that begins at or before the entry, or else the first block. */
  #positionOf(deadlineMs: number, sequence: number): number {
    let low = 0
    let high = this.#blocks.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (isAfter(this.#blocks[middle]!, 0, deadlineMs, sequence)) high = middle - 1
      else low = middle
    }
    return low
  }

  #split(position: number): void {
    const lower = this.#blocks[position]!
    const upper = newBlock()
    lower.count = upper.count = BLOCK_ENTRIES / 2
    upper.pairs.set(lower.pairs.subarray(2 * lower.count))
    this.#blocks.splice(position + 1, 0, upper)
  }

  /** Merges the block at `position` with the next one if both are small. */
  #maybeMerge(position: number): void {
    if (position < 0 || position + 1 >= this.#blocks.length) return
    const lower = this.#blocks[position]!
    const upper = this.#blocks[position + 1]!
    if (lower.count + upper.count > MERGED_ENTRIES_MAX) return
    lower.pairs.set(upper.pairs.subarray(0, 2 * upper.count), 2 * lower.count)
    lower.count += upper.count
    this.#blocks.splice(position + 1, 1)
  }
}

function newBlock(): Block {
  return { pairs: new Float64Array(2 * BLOCK_ENTRIES), count: 0 }
}

function insert(block: Block, entry: number, deadlineMs: number, sequence: number): void {
  const at = 2 * entry
  if (entry < block.count) block.pairs.copyWithin(at + 2, at, 2 * block.count)
  block.pairs[at] = deadlineMs
  block.pairs[at + 1] = sequence
  block.count++
}

function isAfter({ pairs }: Block, entry: number, deadlineMs: number, sequence: number): boolean {
  const storedMs = pairs[2 * entry]!
  return storedMs > deadlineMs || (storedMs === deadlineMs && pairs[2 * entry + 1]! > sequence)
}

/** Counts the block's entries that do not sort after the given one. */
function countThrough(block: Block, deadlineMs: number, sequence: number): number {
  let low = 0
  let high = block.count
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isAfter(block, middle, deadlineMs, sequence)) high = middle
    else low = middle + 1
  }
  return low
}
