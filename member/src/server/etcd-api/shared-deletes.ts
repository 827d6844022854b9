// Limits the deletes of ranges that share a batch with other writes. Such an entry cannot be applied
// in slices, so the member measures the ranges before it proposes it.

import type { KeyOperation } from '../../store/apply/request.ts'
import { type Interval, intervalKind, type Store } from '../../store/mvcc/store.ts'

/** Each of these limits stands for a few milliseconds of work. */
const KEYS_MAX = 2048
const KEY_BYTES_MAX = 1024 * 1024
export const BATCH_RANGE_COST_MAX = 16_384

export class SharedDeletes {
  readonly #store: Pick<Store, 'range' | 'rangeCost'>
  #keys = 0
  #keyBytes = 0
  #cost = 0

  constructor(store: Pick<Store, 'range' | 'rangeCost'>) {
    this.#store = store
  }

  /** Returns false if the ranges that `write` deletes take the batch beyond its limits. */
  maybeAdd(write: KeyOperation): boolean {
    if (write.type === 'deleteRange') return this.#maybeAddRange(write)
    if (write.type !== 'txn') return true
    return write.success.every((op) => op.type !== 'delete' || this.#maybeAddRange(op.delete))
  }

  #maybeAddRange(interval: Interval): boolean {
    if (intervalKind(interval) === 'point') return true
    const { key, rangeEnd } = interval
    const query = { key, rangeEnd, keysOnly: true, limit: KEYS_MAX + 1 - this.#keys }
    // This is the cost of passing deleted keys. The others are counted below.
    this.#cost += this.#store.rangeCost({ ...query, limit: 1 })
    if (this.#cost > BATCH_RANGE_COST_MAX) return false
    const found = this.#store.range(query)
    if (!found.ok) return false
    this.#keys += found.kvs.length
    for (let row = 0; row < found.kvs.length; row++) this.#keyBytes += found.kvs.keyLength(row)
    return this.#keys <= KEYS_MAX && this.#keyBytes <= KEY_BYTES_MAX
  }
}
