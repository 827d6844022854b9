// One open main revision, with its puts, deletes and the reads that see them. A commit makes them
// visible to others. There is no rollback, so a caller that may have to refuse a request does so
// before the first change (txn.ts).

import { invariant } from '../../../../lib/assert.ts'
import { checkDelete, checkPut, checkRange } from './request-shape.ts'
import { evaluateRange, placesOf, pushAt, type RangeResult, refuseRevision } from './range.ts'
import { type KeyValue, leaseHalf, Records } from './records.ts'
import { type Refusal, refuse } from './refusal.ts'
import type { DeleteRequest, PutRequest, RangeQuery } from './requests.ts'
import type { Slab } from './slab.ts'
import { atOnce, PLACES_PER_KEY, type SliceBudget, type Slices } from './slices.ts'
import type { State } from './state.ts'

export interface PutResult {
  readonly ok: true
  readonly revision: number
  readonly createRevision: number
  readonly version: number
  /** The replaced version, if it was requested and existed. */
  readonly prevKv: KeyValue | undefined
}

export interface DeleteResult {
  readonly ok: true
  /** The new revision, or the one before if nothing has been changed yet. */
  readonly revision: number
  readonly deleted: number
  /** The deleted versions in key order. It is empty unless they were requested. */
  readonly prevKvs: Records
}

export class WriteTxn {
  readonly #state: State
  readonly #main: number
  readonly #onCommit: () => void
  #changeCount = 0
  #isOpen = true

  constructor(state: State, onCommit: () => void) {
    this.#state = state
    this.#main = state.revision + 1
    this.#onCommit = onCommit
  }

  /** The new revision once something has been changed, before that the store's. */
  get revision(): number {
    return this.#changeCount === 0 ? this.#state.revision : this.#main
  }

  /**
   * Copies key and value. It refuses, and changes nothing, if the key is empty or if the put keeps
   * the value or lease of a missing key.
   */
  put(request: PutRequest): PutResult | Refusal {
    this.#checkOpen()
    const result = putInto(this.#state, request, { main: this.#main, sub: this.#changeCount })
    if (result.ok) this.#changeCount++
    return result
  }

  /** Deletes the live keys of the interval in key order. Refuses only an empty key. */
  delete(request: DeleteRequest): DeleteResult | Refusal {
    return atOnce(this.deleteInSlices(request, undefined))
  }

  /** Places stay valid between slices, because nothing else changes the index before the commit. */
  *deleteInSlices(
    request: DeleteRequest,
    budget: SliceBudget | undefined,
  ): Slices<DeleteResult | Refusal> {
    this.#checkOpen()
    const state = this.#state
    const reason = checkDelete(request)
    if (reason !== undefined) return refuse(reason, state)
    const prevKvs = new Records()
    const { from, to } = placesOf(state, request)
    const { index } = state
    budget?.add(Math.max(0, to - from) / PLACES_PER_KEY)
    let deleted = 0
    for (
      let place = index.firstLive(from, to);
      place < to;
      place = index.firstLive(place + 1, to)
    ) {
      if (request.prevKv === true) {
        pushAt(state, prevKvs, state.log.mustLocate(index.sequenceAt(place)))
      }
      const keyBytes = state.delete(place, this.#main, this.#changeCount)
      this.#changeCount++
      deleted++
      if (budget?.spend(keyBytes) === true) yield
    }
    return { ok: true, revision: this.revision, deleted, prevKvs }
  }

  /**
   * The read sees the changes made so far, unless it names a revision, which must be an earlier
   * one.
   */
  range(query: RangeQuery): RangeResult | Refusal {
    this.#checkOpen()
    const reason = checkRange(query)
    if (reason !== undefined) return refuse(reason, this.#state)
    const refusal = refuseRevision(query, this.#state)
    return refusal ?? evaluateRange(this.#state, query, this.revision)
  }

  /** Ends the transaction and returns the store's revision: raised by one if there was a change. */
  commit(): number {
    this.#checkOpen()
    this.#isOpen = false
    this.#state.revision = this.revision
    this.#onCommit()
    return this.#state.revision
  }

  #checkOpen(): void {
    invariant(this.#isOpen, 'transaction used after commit', { revision: this.#main })
  }
}

/** One put as the change `at`; see {@link WriteTxn.put}. The caller makes the revision visible. */
export function putInto(
  state: State,
  request: PutRequest,
  at: { readonly main: number; readonly sub: number },
): PutResult | Refusal {
  const reason = checkPut(request)
  if (reason !== undefined) return refuse(reason, state)
  const { key, disposable = 0 } = request
  let { value, deadlineMs = 0 } = request
  let leaseHigh = leaseHalf(request.lease, 'high')
  let leaseLow = leaseHalf(request.lease, 'low')
  if (request.ignoreValue === true || request.ignoreLease === true) {
    const stored = state.locateLive(key, Infinity)
    if (stored < 0) return refuse('keyNotFound', state)
    const slab = state.log.slabOf(stored)
    const word = state.log.wordOf(stored)
    if (request.ignoreValue === true) value = slab.value(word)
    if (request.ignoreLease === true) {
      leaseHigh = slab.leaseHigh(word)
      leaseLow = slab.leaseLow(word)
      deadlineMs ||= slab.deadlineMs(word)
    }
  }
  const { main, sub } = at
  const replaced = state.put({ main, sub, key, value, leaseHigh, leaseLow, deadlineMs, disposable })
  if (replaced < 0) {
    return { ok: true, revision: main, createRevision: main, version: 1, prevKv: undefined }
  }
  const slab = state.log.slabOf(replaced)
  const word = state.log.wordOf(replaced)
  const prevKv = request.prevKv === true ? rowAt(slab, word) : undefined
  const createRevision = slab.createRevision(word)
  return { ok: true, revision: main, createRevision, version: slab.version(word) + 1, prevKv }
}

function rowAt(slab: Slab, word: number): KeyValue {
  const rows = new Records()
  rows.push(slab, word)
  return rows.at(0)
}
