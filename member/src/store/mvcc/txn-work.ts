// Estimates how many keys a transaction examines while later log entries wait for it. A member
// refuses a transaction by this estimate before proposing it, never while applying it. Unlike
// read-cost.ts, it counts the existing keys exactly, because an overestimate refuses a request.
//
// Work that the size of the store bounds is free: the keys that are deleted, since each is deleted
// once, and the keys of the widest guard.

import { PutKeys } from './put-keys.ts'
import { collect, placesOf, planOf } from './range.ts'
import {
  type Compare,
  type Interval,
  intervalKind,
  type PutRequest,
  type RangeQuery,
  type TxnOp,
  type TxnRequest,
} from './requests.ts'
import { BYTES_PER_KEY, PLACES_PER_KEY } from './slices.ts'
import type { State } from './state.ts'

const SORTED_KEY_WEIGHT = 4

export class TxnWork {
  readonly #state: State
  readonly #request: TxnRequest
  #keysLeft: number
  #widestGuardKeys = 0
  #putKeys: PutKeys | undefined

  constructor(state: State, request: TxnRequest, keysMax: number) {
    this.#state = state
    this.#request = request
    this.#keysLeft = keysMax
  }

  /** Both branches count. Counting stops at the limit, which bounds the estimate's own cost. */
  fits(): boolean {
    return this.#fitsTxn(this.#request)
  }

  #fitsTxn({ compares, success, failure }: TxnRequest): boolean {
    for (const compare of compares) if (!this.#fitsGuard(compare)) return false
    for (const op of success) if (!this.#fitsOp(op)) return false
    for (const op of failure) if (!this.#fitsOp(op)) return false
    return true
  }

  #fitsOp(op: TxnOp): boolean {
    if (op.type === 'txn') return this.#fitsTxn(op.txn)
    if (op.type === 'range') return this.#fitsRange(op.range)
    if (op.type === 'put') return this.#fitsPut(op.put)
    if (op.type === 'none' || intervalKind(op.delete) === 'point') return true
    const { from, to } = placesOf(this.#state, op.delete)
    return this.#spend((Math.max(0, to - from) + this.#putsIn(op.delete)) / PLACES_PER_KEY)
  }

  #fitsGuard(compare: Compare): boolean {
    if (intervalKind(compare) === 'point') return true
    const { from, to } = placesOf(this.#state, compare)
    const bytes = compare.target === 'value' ? (compare.value?.length ?? 0) : 0
    const keys = this.#state.index.liveCount(from, to) * (1 + bytes / BYTES_PER_KEY)
    const counted = Math.min(keys, this.#widestGuardKeys)
    this.#widestGuardKeys = Math.max(keys, this.#widestGuardKeys)
    return this.#spend(counted + Math.max(0, to - from) / PLACES_PER_KEY)
  }

  /** A put that keeps or returns the stored value copies it, however small the request is. */
  #fitsPut({ key, ignoreValue, prevKv }: PutRequest): boolean {
    if (ignoreValue !== true && prevKv !== true) return true
    const { log } = this.#state
    const at = this.#state.locateLive(key, Infinity)
    return at < 0 || this.#spend(log.slabOf(at).valueLength(log.wordOf(at)) / BYTES_PER_KEY)
  }

  #fitsRange(query: RangeQuery): boolean {
    if (intervalKind(query) === 'point') return true
    const { index } = this.#state
    const { from, to } = placesOf(this.#state, query)
    const { collectMax, needsSort, target } = planOf(query)
    const added = this.#putsIn(query)
    const places = Math.max(0, to - from)
    // A read of the past visits every entry of the index, including those of deleted keys.
    const keys =
      (query.revision ?? 0) > 0
        ? Math.min(places, index.entryCount) + added
        : Math.min(index.liveCount(from, to) + added, collectMax)
    const weight = needsSort ? SORTED_KEY_WEIGHT : 1
    if (!this.#spend(keys * weight + (places + added) / PLACES_PER_KEY)) return false
    if (target !== 'value' || keys < 2) return true
    // Each pass of the sort may compare every value to its end.
    const { kvs } = collect(this.#state, { ...query, keysOnly: false })
    const bytes = kvs.bytes + (added > 0 ? this.#puts.valueBytes : 0)
    return this.#spend((keys + bytes / BYTES_PER_KEY) * Math.log2(keys))
  }

  /** Returns how many keys the transaction itself may add to an interval of several keys. */
  #putsIn(interval: Interval): number {
    const puts = this.#puts
    const to = intervalKind(interval) === 'from' ? puts.count : puts.countBelow(interval.rangeEnd!)
    return Math.max(0, to - puts.countBelow(interval.key))
  }

  get #puts(): PutKeys {
    return (this.#putKeys ??= new PutKeys(this.#request))
  }

  #spend(keys: number): boolean {
    this.#keysLeft -= keys
    return this.#keysLeft >= 0
  }
}
