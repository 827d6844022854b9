// Which keys hang on which lease. A key without one costs nothing here.

import { Buffer } from 'node:buffer'
import { asBuffer } from '../../../lib/bytes.ts'
import { leaseText } from './records.ts'

/** A key and the lease it hangs on: both halves zero for none. */
interface LeasedKey {
  readonly key: Uint8Array
  readonly leaseHigh: number
  readonly leaseLow: number
}

/** Keys as text of one character a byte, which sorts as the bytes do. */
interface Attached {
  readonly names: Set<string>
  /** No name lies outside of these two. They may be of keys that have gone. */
  lowest: string
  highest: string
}

/** These estimate the heap that a lease with keys takes, and a key beside its own bytes. */
const LEASE_HEAP_BYTES = 320
const NAME_HEAP_BYTES = 64

export class LeasedKeys {
  readonly #leases = new Map<string, Attached>()
  #nameBytes = 0

  get heapBytes(): number {
    return this.#nameBytes + this.#leases.size * LEASE_HEAP_BYTES
  }

  attach({ key, leaseHigh, leaseLow }: LeasedKey): void {
    if (leaseHigh === 0 && leaseLow === 0) return
    const lease = leaseText(leaseHigh, leaseLow)
    const name = asBuffer(key).toString('latin1')
    const attached = this.#leases.get(lease)
    this.#nameBytes += key.length + NAME_HEAP_BYTES
    if (attached === undefined) {
      this.#leases.set(lease, { names: new Set([name]), lowest: name, highest: name })
      return
    }
    attached.names.add(name)
    if (name < attached.lowest) attached.lowest = name
    if (name > attached.highest) attached.highest = name
  }

  detach({ key, leaseHigh, leaseLow }: LeasedKey): void {
    if (leaseHigh === 0 && leaseLow === 0) return
    const lease = leaseText(leaseHigh, leaseLow)
    const keys = this.#leases.get(lease)?.names
    if (keys?.delete(asBuffer(key).toString('latin1')) === true) {
      this.#nameBytes -= key.length + NAME_HEAP_BYTES
    }
    if (keys?.size === 0) this.#leases.delete(lease)
  }

  /**
   * Whether each key of the lease is covered. `covers` must say yes to a range only if it would to each key in it: one question
   * is enough then for a lease whose keys lie together, however many they are.
   */
  areCovered(lease: string, covers: (key: Uint8Array, rangeEnd?: Uint8Array) => boolean): boolean {
    const attached = this.#leases.get(lease)
    if (attached === undefined) return true
    const { names, lowest, highest } = attached
    if (covers(Buffer.from(lowest, 'latin1'), Buffer.from(`${highest}\0`, 'latin1'))) return true
    for (const name of names) if (!covers(Buffer.from(name, 'latin1'))) return false
    return true
  }

  /** In key order. */
  of(lease: string): Uint8Array[] {
    const names = this.#leases.get(lease)?.names
    return names === undefined
      ? []
      : [...names].toSorted().map((name) => Buffer.from(name, 'latin1'))
  }
}
