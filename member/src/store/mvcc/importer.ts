// Builds a store from the history of another system, which the caller supplies in revision order.
// The records come from outside, so one that this store could not have written is rejected.

import { type KeyValue, leaseHalf } from './records.ts'
import { KEY_BYTES_MASK, VALUE_BYTES_MAX } from './slab.ts'
import { State } from './state.ts'
import { Store } from './store.ts'

const SUB_REVISION_MAX = 0xffff_ffff

export class StoreImporter {
  readonly #state = new State()
  /** Revision 1 is the empty store, so no record may have it. */
  #lastSub = Infinity

  /** Copies the record, in which version 0 marks a deletion. Returns the reason if it is rejected. */
  add(record: KeyValue, sub: number): string | undefined {
    const { key, value, createRevision, modRevision: main, version, lease } = record
    const deadlineMs = version === 0 ? 0 : (record.deadlineMs ?? 0)
    const state = this.#state
    const isNext = main > state.revision || (main === state.revision && sub > this.#lastSub)
    if (!isNext || sub > SUB_REVISION_MAX) return 'is out of order'
    if (key.length > KEY_BYTES_MASK || value.length > VALUE_BYTES_MAX) return 'is too large'
    if (key.length === 0 || !isCoherent(record)) return 'has contradictory fields'
    const leaseHigh = leaseHalf(lease, 'high')
    const leaseLow = leaseHalf(lease, 'low')
    const change = { key, value, main, sub, leaseHigh, leaseLow, deadlineMs, disposable: 0 }
    if (!state.adopt({ ...change, createRevision, version })) {
      return 'does not follow from the previous version of its key'
    }
    state.revision = main
    this.#lastSub = sub
    return undefined
  }

  /** A compaction can remove the newest records, so it also sets a floor for the revision. */
  finish(at: { readonly revision: number; readonly compactRevision: number }): Store {
    const state = this.#state
    state.revision = Math.max(state.revision, at.revision, at.compactRevision)
    state.compactRevision = at.compactRevision
    return new Store({ state, remembered: [] })
  }
}

function isCoherent({ value, createRevision, modRevision, version, lease }: KeyValue): boolean {
  if (version === 0) return createRevision === 0 && value.length === 0 && lease === ''
  if (version === 1) return createRevision === modRevision
  return (
    Number.isSafeInteger(version) &&
    version > 1 &&
    createRevision > 1 &&
    createRevision <= modRevision
  )
}
