// Accounts for the key space against the quota, and decides which writes fit and whether the store
// is full. A refusal depends only on the log. The fact that a write was refused is remembered for
// this member's alarm, and is not part of the replicated state: a restarted member learns of it
// with the next refusal.

import type { KeySizes, Store } from '../mvcc/store.ts'
import { LEASE_COST_BYTES } from './operations.ts'

/** A key counts this many bytes against the quota in addition to its key and value. */
const KEY_OVERHEAD_BYTES = 256

/** A lease takes about this much heap in the state, the leader's timers and a snapshot. */
const LEASE_HEAP_BYTES = 320
/** The heap grows to twice its live size before it is collected. */
const HEAP_GROWTH = 2
/** This much beside the records is not counted, so that a small quota counts records alone. */
const UNCOUNTED_BYTES = 1024 * 1024

/**
 * The memory that the state takes with its history and leases, and that deleting its keys would
 * add. It differs between members and versions, so it may only decide what a member proposes.
 */
export function footprintBytes(
  store: Pick<Store, 'usedBytes' | 'liveKeyBytes' | 'leasedHeapBytes'>,
  leaseCount: number,
): number {
  const heapBytes = HEAP_GROWTH * (store.leasedHeapBytes + leaseCount * LEASE_HEAP_BYTES)
  return store.usedBytes + Math.max(0, heapBytes + store.liveKeyBytes - UNCOUNTED_BYTES)
}

/** Returns the bytes that these keys count against the quota. */
export function countedBytes({ liveBytes, keyCount }: KeySizes): number {
  return liveBytes + keyCount * KEY_OVERHEAD_BYTES
}

type CountedStore = Pick<Store, 'liveBytes' | 'keyCount' | 'disposables'>

export class Quota {
  readonly #store: CountedStore
  readonly #leases: { readonly size: number }
  /** The cost of the largest refused write that has not fitted at any time since. */
  #refusedBytes = 0

  constructor(store: CountedStore, leases: { readonly size: number } = { size: 0 }) {
    this.#store = store
    this.#leases = leases
  }

  get usedBytes(): number {
    return countedBytes(this.#store) + this.#leases.size * LEASE_COST_BYTES
  }

  /** Only these bytes can make a write fail, because disposable keys are evicted to make space. */
  get durableBytes(): number {
    let bytes = this.usedBytes
    for (const sizes of this.#store.disposables) bytes -= countedBytes(sizes)
    return bytes
  }

  /** Returns true if a write of this cost may be applied. A write that costs nothing always may. */
  takes(costBytes: number, quotaBytes: number): boolean {
    if (costBytes === 0) return true
    if (this.durableBytes + costBytes >= quotaBytes) {
      // A write larger than the whole quota can never fit, so it does not show a full store.
      if (costBytes < quotaBytes) this.#refusedBytes = Math.max(this.#refusedBytes, costBytes)
      return false
    }
    // The refused write would fit now, so later writes are limited only by their own size.
    if (this.#refusedBytes > 0 && !this.isFull(quotaBytes)) this.#refusedBytes = 0
    return true
  }

  forgetRefusals(): void {
    this.#refusedBytes = 0
  }

  /** Returns true if the quota is used up, or if a refused write still does not fit. */
  isFull(quotaBytes: number): boolean {
    return this.durableBytes + this.#refusedBytes >= quotaBytes
  }
}
