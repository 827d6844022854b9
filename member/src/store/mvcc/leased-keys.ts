// Tracks which keys are attached to which lease. A key without a lease costs nothing here.

import { Buffer } from 'node:buffer'
import { asBuffer } from '../../../../lib/bytes.ts'
import { addToSpans, filterSpans, isInSpans, type KeySpans, spansOfOne } from './key-spans.ts'
import { leaseText } from './records.ts'
import type { SliceBudget, Slices } from './slices.ts'

/** A key and its lease. Both halves of the lease ID are zero if there is none. */
interface LeasedKey {
  readonly key: Uint8Array
  readonly leaseHigh: number
  readonly leaseLow: number
}

/** The keys of one lease as Latin-1 strings, which sort as their bytes do. */
interface Attached {
  readonly names: Set<string>
  /** These spans contain every name. They do not shrink when a key is detached. */
  readonly spans: KeySpans
}

/** The changes that an open write has made to one lease. */
interface Hidden {
  /** The lease as the write found it. Its names are changed in place. */
  readonly attached: Attached | undefined
  readonly added: Set<string>
  readonly removed: string[]
}

/** These estimate the heap that a lease with keys takes, and a key beside its own bytes. */
const LEASE_HEAP_BYTES = 320
const NAME_HEAP_BYTES = 64

export class LeasedKeys {
  readonly #leases = new Map<string, Attached>()
  #nameBytes = 0
  #isHiding = false
  readonly #hidden = new Map<string, Hidden>()

  get heapBytes(): number {
    return this.#nameBytes + this.#leases.size * LEASE_HEAP_BYTES
  }

  /** Until `showChanges`, readers see the leases as they are now. */
  hideChanges(): void {
    this.#isHiding = true
  }

  showChanges(): void {
    this.#isHiding = false
    this.#hidden.clear()
  }

  attach({ key, leaseHigh, leaseLow }: LeasedKey): void {
    if (leaseHigh === 0 && leaseLow === 0) return
    const lease = leaseText(leaseHigh, leaseLow)
    const name = asBuffer(key).toString('latin1')
    const attached = this.#leases.get(lease)
    this.#hiddenOf(lease)?.added.add(name)
    this.#nameBytes += key.length + NAME_HEAP_BYTES
    if (attached === undefined) {
      this.#leases.set(lease, { names: new Set([name]), spans: spansOfOne(name) })
      return
    }
    attached.names.add(name)
    addToSpans(attached.spans, name)
  }

  detach({ key, leaseHigh, leaseLow }: LeasedKey): void {
    if (leaseHigh === 0 && leaseLow === 0) return
    const lease = leaseText(leaseHigh, leaseLow)
    const keys = this.#leases.get(lease)?.names
    const name = asBuffer(key).toString('latin1')
    if (keys?.delete(name) === true) {
      this.#nameBytes -= key.length + NAME_HEAP_BYTES
      const hidden = this.#hiddenOf(lease)
      if (hidden?.added.delete(name) === false) hidden.removed.push(name)
    }
    if (keys?.size === 0) this.#leases.delete(lease)
  }

  /**
   * Returns true if every key of the lease is covered. `covers` must accept a range only if it
   * would accept each key in it. A few calls then suffice for a lease whose keys lie under a few
   * prefixes, however many keys it has.
   */
  areCovered(lease: string, covers: (key: Uint8Array, rangeEnd?: Uint8Array) => boolean): boolean {
    const attached = this.#hidden.get(lease)?.attached ?? this.#leases.get(lease)
    if (attached === undefined) return true
    const doubtful = filterSpans(
      attached.spans,
      (low, high) => !covers(Buffer.from(low, 'latin1'), Buffer.from(`${high}\0`, 'latin1')),
    )
    if (doubtful.length === 0) return true
    for (const name of this.#hidden.has(lease) ? this.#namesOf(lease) : attached.names) {
      if (isInSpans(doubtful, name) && !covers(Buffer.from(name, 'latin1'))) return false
    }
    return true
  }

  /** Returns an upper bound on the number of the lease's keys. */
  countMaxOf(lease: string): number {
    const removedCount = this.#hidden.get(lease)?.removed.length ?? 0
    return removedCount + (this.#leases.get(lease)?.names.size ?? 0)
  }

  /** Returns the keys that the lease has at the first slice, in key order. */
  *of(lease: string, budget: SliceBudget): Slices<Iterable<Uint8Array>> {
    return keysOf(yield* sorted(this.#namesOf(lease), budget))
  }

  #namesOf(lease: string): string[] {
    const hidden = this.#hidden.get(lease)
    if (hidden === undefined) return [...(this.#leases.get(lease)?.names ?? [])]
    const { attached, added, removed } = hidden
    const names = [...(attached?.names ?? [])]
    return removed.concat(added.size === 0 ? names : names.filter((name) => !added.has(name)))
  }

  #hiddenOf(lease: string): Hidden | undefined {
    if (!this.#isHiding) return undefined
    if (!this.#hidden.has(lease)) {
      this.#hidden.set(lease, { attached: this.#leases.get(lease), added: new Set(), removed: [] })
    }
    return this.#hidden.get(lease)
  }
}

function* keysOf(names: readonly string[]): Generator<Uint8Array, void> {
  for (const name of names) yield Buffer.from(name, 'latin1')
}

/** A merge sort, because the built-in sort cannot pause. It overwrites `names`. */
function* sorted(names: string[], budget: SliceBudget): Slices<string[]> {
  const { length } = names
  let [from, to] = [names, names.slice()]
  for (let width = 1; width < length; width *= 2) {
    for (let start = 0; start < length; start += 2 * width) {
      const middle = Math.min(start + width, length)
      const end = Math.min(middle + width, length)
      for (let i = start, left = start, right = middle; i < end; i++) {
        const isLeft = right === end || (left < middle && from[left]! < from[right]!)
        to[i] = from[isLeft ? left++ : right++]!
        if (budget.spend(to[i]!.length)) yield
      }
    }
    ;[from, to] = [to, from]
  }
  return from
}
