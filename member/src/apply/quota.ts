// What of the key space counts against the quota, which writes it has no room for, and whether it is full. A write is refused
// by what the log says alone; that one was refused is remembered for the alarm of this member, and is no part of the
// replicated state: a member that starts again hears of it with the next refusal.

import type { Store } from '../mvcc/store.ts'
import { LEASE_COST_BYTES } from './operations.ts'

/** What one record of the store beside key and value counts against the quota. */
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

export class Quota {
  readonly #store: Pick<Store, 'liveBytes' | 'keyCount'>
  readonly #leases: { readonly size: number }
  /** What the dearest write costs that was refused and that there has been no room for since. */
  #refusedBytes = 0

  constructor(
    store: Pick<Store, 'liveBytes' | 'keyCount'>,
    leases: { readonly size: number } = { size: 0 },
  ) {
    this.#store = store
    this.#leases = leases
  }

  get usedBytes(): number {
    const { liveBytes, keyCount } = this.#store
    return liveBytes + keyCount * KEY_OVERHEAD_BYTES + this.#leases.size * LEASE_COST_BYTES
  }

  /** Whether a write of this cost, in bytes, may be applied. One that costs nothing always may. */
  takes(costBytes: number, quotaBytes: number): boolean {
    if (costBytes === 0) return true
    if (this.usedBytes + costBytes >= quotaBytes) {
      // No room is ever made for a write that is dearer than the whole quota: it says nothing about the store.
      if (costBytes < quotaBytes) this.#refusedBytes = Math.max(this.#refusedBytes, costBytes)
      return false
    }
    // There has been room for what was refused: later writes may fill the store up to their own size again.
    if (this.#refusedBytes > 0 && !this.isFull(quotaBytes)) this.#refusedBytes = 0
    return true
  }

  forgetRefusals(): void {
    this.#refusedBytes = 0
  }

  /** Whether writes are refused: the quota is used up, or there is still no room for one that was refused. */
  isFull(quotaBytes: number): boolean {
    return this.usedBytes + this.#refusedBytes >= quotaBytes
  }
}
