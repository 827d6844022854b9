// The state hash, which is equal on all members at the same revision, however far each has swept
// its memory. It covers the words of the records in revision order, except for the references
// between records, which are local.

import { invariant } from '../../../lib/assert.ts'
import { CHAINED, FIXED_WORDS, type Slab } from './slab.ts'
import type { TrimmedPrefixes } from './trimmed-prefixes.ts'

/** Hashing this many words counts as one more record of work. */
export const WORDS_PER_RECORD = 128

/** A 32-bit hash over words, in order. */
export class WordHash {
  #state = 0x52_42_4b_56

  add(word: number): void {
    this.#state = mix(this.#state, word)
  }

  addAll(words: Uint32Array, from: number, to: number): void {
    let state = this.#state
    for (let i = from; i < to; i++) state = mix(state, words[i]!)
    this.#state = state
  }

  /** Adds the little-endian words between two byte offsets, which need not be aligned. */
  addBytes(view: DataView, from: number, to: number): void {
    let state = this.#state
    for (let at = from; at < to; at += 4) state = mix(state, view.getInt32(at, true))
    this.#state = state
  }

  /** The hash of everything added so far, in [0, 2^32). */
  get value(): number {
    let value = this.#state
    value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
    value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
    return (value ^ (value >>> 16)) >>> 0
  }
}

function mix(state: number, word: number): number {
  const scaled = Math.imul(word, 0xcc9e2d51)
  const mixed = state ^ Math.imul((scaled << 15) | (scaled >>> 17), 0x1b873593)
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0
}

export interface HashScope {
  readonly revision: number
  readonly compactRevision: number
  /** Keys below these prefixes are left out, so that a trim does not change a revision's hash. */
  readonly trimmed: TrimmedPrefixes
  /** Includes what is left of those keys. Such hashes are comparable only at the same log index. */
  readonly includesTrimmed?: true
}

/** The hash at a revision, computed a bounded number of records at a time. */
export class HashTask {
  readonly revision: number
  readonly compactRevision: number
  readonly trimmed: TrimmedPrefixes
  readonly #includesTrimmed: boolean
  readonly #hash = new WordHash()
  #position = 0
  #record = 0
  #lastMain = 0

  /**
   * The hash covers the records up to `revision` that a compaction at `compactRevision` leaves
   * visible.
   */
  constructor(options: HashScope) {
    this.trimmed = options.trimmed
    this.#includesTrimmed = options.includesTrimmed === true
    this.revision = options.revision
    this.compactRevision = options.compactRevision
  }

  get value(): number {
    return this.#hash.value
  }

  /**
   * Continues over `slabs`, which may only have grown at the end since the last call. Returns the
   * remaining budget.
   */
  step(slabs: readonly Slab[], budget: number): { left: number; isDone: boolean } {
    let left = budget
    for (; this.#position < slabs.length; this.#position++, this.#record = 0) {
      const slab = slabs[this.#position]!
      for (; this.#record < slab.count; this.#record++) {
        if (left <= 0) return { left, isDone: false }
        const word = slab.offsetAt(this.#record)
        if (slab.main(word) > this.revision) return { left, isDone: true }
        this.add(slab, word)
        left -= 1 + slab.dataWords(word) / WORDS_PER_RECORD
      }
    }
    return { left, isDone: true }
  }

  /** Adds one record if it is in scope. It must be called for all records in revision order. */
  add(slab: Slab, word: number): void {
    const main = slab.main(word)
    invariant(main >= this.#lastMain, 'records hashed out of order', { main })
    this.#lastMain = main
    if (main > this.revision) return
    const { trimmed } = this
    if (this.#includesTrimmed ? trimmed.drops(slab, word) : trimmed.covers(slab, word)) return
    const isVisible =
      main > this.compactRevision ||
      (!slab.isTombstone(word) && slab.supersededBy(word) > this.compactRevision)
    if (isVisible) addRecord(this.#hash, slab, word)
  }
}

/** Adds the words that are equal on all members, which excludes references between records. */
function addRecord(hash: WordHash, slab: Slab, word: number): void {
  const { words } = slab
  const isChained = (words[word]! & CHAINED) !== 0
  const data = slab.dataWord(word)
  hash.add(words[word]! & ~CHAINED)
  hash.addAll(words, word + 1, word + 5)
  hash.addAll(words, word + FIXED_WORDS, isChained ? data - 5 : data)
  hash.addAll(words, data, data + slab.dataWords(word))
}
