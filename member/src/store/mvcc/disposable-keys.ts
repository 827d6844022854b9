// Orders the live keys of each disposable class by their last write, and sums up their sizes. An
// entry is the sequence number of the key's newest record, whose order is the same on all members.

import { DeadlineIndex } from './deadline-index.ts'
import { DISPOSABLE_MAX, type Slab } from './slab.ts'

export interface KeySizes {
  readonly keyCount: number
  /** The bytes of the keys and their values. */
  readonly liveBytes: number
}

/** The live keys of one class. */
export class DisposableKeys implements KeySizes {
  keyCount = 0
  liveBytes = 0
  /** All entries have the same deadline, so only their sequence numbers order them. */
  readonly #order = new DeadlineIndex()

  get allocatedBytes(): number {
    return this.#order.allocatedBytes
  }

  /** The class must not be empty. */
  get oldestSequence(): number {
    return this.#order.earliestSequence
  }

  add(slab: Slab, word: number, sequence: number): void {
    this.#order.add(0, sequence)
    this.keyCount++
    this.liveBytes += slab.keyLength(word) + slab.valueLength(word)
  }

  remove(slab: Slab, word: number, sequence: number): void {
    this.#order.remove(0, sequence)
    this.keyCount--
    this.liveBytes -= slab.keyLength(word) + slab.valueLength(word)
  }
}

/** Class N is at position N - 1. */
export function newDisposableClasses(): readonly DisposableKeys[] {
  return Array.from({ length: DISPOSABLE_MAX }, () => new DisposableKeys())
}
