// Query results, as lists of records that copy nothing. A row is read on demand. Its key and value
// are views into a slab. They stay valid while they are referenced, and keep that slab's memory (up
// to 1 MiB) alive.

import { compareBytes, EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { Slab } from './slab.ts'

/** A version of a key. For a deletion only `key` and `modRevision` are set. */
export interface KeyValue {
  readonly key: Uint8Array
  readonly value: Uint8Array
  readonly createRevision: number
  readonly modRevision: number
  readonly version: number
  /** 16 lower-case hex digits, or '' for none. */
  readonly lease: string
  /**
   * The cluster time at which the key expires, in ms since 1970. It is absent without a deadline. A
   * past version has the deadline that it had last.
   */
  readonly deadlineMs?: number
  /** The class of a key that may be evicted. It is absent for a durable key. */
  readonly disposable?: number
}

/** Most values differ within this many bytes, and a loop over them costs less than two views. */
const LOOPED_BYTES = 16

export class Records {
  /** If true, every row's value reads as empty. */
  readonly keysOnly: boolean
  #slabs: Slab[] = []
  #words: number[] = []

  constructor(options: { keysOnly?: boolean } = {}) {
    this.keysOnly = options.keysOnly ?? false
  }

  get length(): number {
    return this.#words.length
  }

  /** Only mvcc adds rows. */
  push(slab: Slab, word: number): void {
    this.#slabs.push(slab)
    this.#words.push(word)
  }

  pushFrom(other: Records, row: number): void {
    this.push(other.#slabs[row]!, other.#words[row]!)
  }

  /** Removes the last row. */
  pop(): void {
    this.#slabs.pop()
    this.#words.pop()
  }

  /** The total size of the keys and, unless `keysOnly` is set, of the values. */
  get bytes(): number {
    let bytes = 0
    for (let row = 0; row < this.#words.length; row++) {
      bytes += this.keyLength(row) + this.valueLength(row)
    }
    return bytes
  }

  keyLength(row: number): number {
    return this.#slabs[row]!.keyLength(this.#words[row]!)
  }

  valueLength(row: number): number {
    return this.keysOnly ? 0 : this.#slabs[row]!.valueLength(this.#words[row]!)
  }

  key(row: number): Uint8Array {
    return this.#slabs[row]!.key(this.#words[row]!)
  }

  value(row: number): Uint8Array {
    return this.keysOnly ? EMPTY_BYTES : this.storedValue(row)
  }

  /** Returns the value even if `keysOnly` is set. */
  storedValue(row: number): Uint8Array {
    return this.#slabs[row]!.value(this.#words[row]!)
  }

  storedValueLength(row: number): number {
    return this.#slabs[row]!.valueLength(this.#words[row]!)
  }

  /** Compares the stored values of two rows. */
  compareValues(a: number, b: number): number {
    const first = this.#slabs[a]!
    const other = this.#slabs[b]!
    const firstStart = first.keyStart(this.#words[a]!) + this.keyLength(a)
    const otherStart = other.keyStart(this.#words[b]!) + this.keyLength(b)
    const looped = Math.min(LOOPED_BYTES, this.storedValueLength(a), this.storedValueLength(b))
    for (let i = 0; i < looped; i++) {
      const difference = first.bytes[firstStart + i]! - other.bytes[otherStart + i]!
      if (difference !== 0) return difference
    }
    if (looped < LOOPED_BYTES) return this.storedValueLength(a) - this.storedValueLength(b)
    return compareBytes(this.storedValue(a), this.storedValue(b))
  }

  createRevision(row: number): number {
    return this.#slabs[row]!.createRevision(this.#words[row]!)
  }

  modRevision(row: number): number {
    return this.#slabs[row]!.main(this.#words[row]!)
  }

  subRevision(row: number): number {
    return this.#slabs[row]!.sub(this.#words[row]!)
  }

  version(row: number): number {
    return this.#slabs[row]!.version(this.#words[row]!)
  }

  lease(row: number): string {
    const slab = this.#slabs[row]!
    const word = this.#words[row]!
    return leaseText(slab.leaseHigh(word), slab.leaseLow(word))
  }

  /** Returns 0 without a deadline. A later touch of the key may change the result. */
  deadlineMs(row: number): number {
    return this.#slabs[row]!.deadlineMs(this.#words[row]!)
  }

  /** Returns 0 for a durable key. */
  disposable(row: number): number {
    return this.#slabs[row]!.disposable(this.#words[row]!)
  }

  isTombstone(row: number): boolean {
    return this.#slabs[row]!.isTombstone(this.#words[row]!)
  }

  at(row: number): KeyValue {
    const kv = {
      key: this.key(row),
      value: this.value(row),
      createRevision: this.createRevision(row),
      modRevision: this.modRevision(row),
      version: this.version(row),
      lease: this.lease(row),
    }
    const deadlineMs = this.deadlineMs(row)
    const disposable = this.disposable(row)
    const timed = deadlineMs === 0 ? kv : { ...kv, deadlineMs }
    return disposable === 0 ? timed : { ...timed, disposable }
  }

  /** Returns the first `limit` of the given rows, in the given order. */
  picked(rows: readonly number[], limit: number): Records {
    const result = new Records({ keysOnly: this.keysOnly })
    const count = Math.min(rows.length, limit)
    for (let i = 0; i < count; i++) result.pushFrom(this, rows[i]!)
    return result
  }
}

const NO_LEASE = ''

/** The text of a lease identifier: '' for none. */
export function leaseText(high: number, low: number): string {
  if (high === 0 && low === 0) return NO_LEASE
  return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0')
}

/** Half of a lease identifier as a number; 0 for none. */
export function leaseHalf(lease: string | undefined, half: 'high' | 'low'): number {
  if (lease === undefined || lease === NO_LEASE) return 0
  return Number.parseInt(half === 'high' ? lease.slice(0, 8) : lease.slice(8), 16)
}
