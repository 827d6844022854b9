// A second compaction point that holds only for the keys below some prefixes. State machines write
// their logs there, and must get rid of that history without taking the history of other keys.
// An instance never changes, so a snapshot, hash or sweep can hold on to the one that it began with.

import { compareBytes } from '../../../../lib/bytes.ts'
import { type Interval, intervalKind } from './requests.ts'
import { isRetained, type Slab } from './slab.ts'

/** All prefixes together take at most this many bytes. */
export const PREFIXES_BYTES_MAX = 1024 * 1024

export class TrimmedPrefixes {
  /** Invariant: they are sorted, and none begins with another. */
  readonly prefixes: readonly Uint8Array[]
  readonly revision: number

  constructor(prefixes: readonly Uint8Array[] = [], revision = 0) {
    this.prefixes = prefixes
    this.revision = revision
  }

  get bytes(): number {
    return this.prefixes.reduce((sum, { length }) => sum + length, 0)
  }

  /** The result shares `prefixes` with this one unless `prefix` is new. */
  with(prefix: Uint8Array, revision: number): TrimmedPrefixes {
    let { prefixes } = this
    if (!this.has(prefix)) {
      const others = prefixes.filter((other) => !startsWith(other, prefix))
      prefixes = [...others, Uint8Array.from(prefix)].toSorted(compareBytes)
    } else if (revision <= this.revision) return this
    return new TrimmedPrefixes(prefixes, Math.max(revision, this.revision))
  }

  /** Returns true if a read or watch of `interval` from `revision` would miss trimmed history. */
  hides(interval: Interval, revision: number): boolean {
    if (revision >= this.revision) return false
    if (this.has(interval.key)) return true
    const next = this.prefixes[this.#countUpTo(interval.key)]
    const kind = intervalKind(interval)
    if (next === undefined || kind === 'point') return false
    return kind === 'from' || compareBytes(next, interval.rangeEnd!) < 0
  }

  /** Returns true if the key of the record is below one of the prefixes. */
  covers(slab: Slab, word: number): boolean {
    return this.prefixes.length > 0 && this.has(slab.key(word))
  }

  /** Returns true if the record is trimmed history, which can no longer be read. */
  drops(slab: Slab, word: number): boolean {
    return !isRetained(slab, word, this.revision) && this.covers(slab, word)
  }

  /** Returns true if the key is below one of the prefixes. */
  has(key: Uint8Array): boolean {
    const count = this.#countUpTo(key)
    return count > 0 && startsWith(key, this.prefixes[count - 1]!)
  }

  /** Counts the prefixes that do not sort after `key`. */
  #countUpTo(key: Uint8Array): number {
    let low = 0
    let high = this.prefixes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareBytes(this.prefixes[middle]!, key) <= 0) low = middle + 1
      else high = middle
    }
    return low
  }
}

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return compareBytes(key.subarray(0, prefix.length), prefix) === 0
}
