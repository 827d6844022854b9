// Evaluates a range or a read-only transaction in slices, while writes and compactions continue
// between them (X12). The result equals what range.ts and txn.ts would have returned at the first
// slice. The caller keeps the needed versions from being removed (`oldestNeeded`).

import { invariant } from '../../../../lib/assert.ts'
import {
  type Collected,
  comparison,
  passes,
  placesOf,
  planOf,
  pushAt,
  type RangeResult,
  type Readable,
  refuseRevision,
} from './range.ts'
import type { Location } from './record-log.ts'
import { Records } from './records.ts'
import { type Refusal, refuse } from './refusal.ts'
import { checkRange } from './request-shape.ts'
import type { Compare, Interval, RangeQuery, TxnOp, TxnRequest } from './requests.ts'
import { BYTES_PER_KEY, PLACES_PER_KEY, type SliceBudget, type Slices } from './slices.ts'
import type { State } from './state.ts'
import { holdsAt, type TxnOpResult, type TxnResult } from './txn.ts'

/** A slice examines, compares or copies this many keys. */
export const SLICE_KEYS = 512

export class SlicedRead {
  readonly #state: State
  /** The store's revisions when the read began. */
  readonly #at: Readable
  readonly #budget: SliceBudget
  readonly #isInTxn: boolean

  /** With `txn`, it reads for the open write and sees its changes. */
  constructor(state: State, budget: SliceBudget, txn?: { readonly revision: number }) {
    this.#state = state
    const { compactRevision, trimmed } = state
    this.#at = { revision: (txn ?? state).revision, compactRevision, trimmed }
    this.#budget = budget
    this.#isInTxn = txn !== undefined
  }

  /** The oldest revision that these operations read without being refused. */
  oldestNeeded(ops: readonly TxnOp[]): number {
    let oldest = this.#at.revision
    for (const op of ops) if (op.type === 'range') oldest = Math.min(oldest, this.#mainOf(op.range))
    return Math.max(oldest, this.#at.compactRevision)
  }

  *range(query: RangeQuery): Slices<RangeResult | Refusal> {
    return this.#refusalOf(query) ?? (yield* this.evaluate(query))
  }

  *guards({ compares }: TxnRequest): Slices<boolean> {
    for (const compare of compares) if (!(yield* this.#holds(compare))) return false
    return true
  }

  *txn(request: TxnRequest): Slices<TxnResult | Refusal> {
    const succeeded = yield* this.guards(request)
    const queries: RangeQuery[] = []
    for (const op of succeeded ? request.success : request.failure) {
      invariant(op.type === 'range', 'a transaction that writes is read')
      const refusal = this.#refusalOf(op.range)
      if (refusal !== undefined) return refusal
      queries.push(op.range)
    }
    const responses: TxnOpResult[] = []
    for (const query of queries) {
      responses.push({ type: 'range', range: yield* this.evaluate(query) })
      yield
    }
    return { ok: true, revision: this.#at.revision, succeeded, responses }
  }

  #refusalOf(query: RangeQuery): Refusal | undefined {
    const reason = checkRange(query)
    return reason === undefined ? refuseRevision(query, this.#at) : refuse(reason, this.#at)
  }

  #mainOf({ revision = 0 }: RangeQuery): number {
    return revision > 0 ? revision : this.#at.revision
  }

  *#holds(compare: Compare): Slices<boolean> {
    const bytes = compare.target === 'value' ? (compare.value?.length ?? 0) : 0
    let holds: boolean | undefined
    yield* this.#walk(compare, this.#at.revision, (at) => {
      this.#budget.add(bytes / BYTES_PER_KEY)
      holds = holdsAt(this.#state, compare, at)
      return holds
    })
    return holds ?? holdsAt(this.#state, compare, -1)
  }

  /** The query must be known not to be refused. */
  *evaluate(query: RangeQuery): Slices<RangeResult> {
    const { revision } = this.#at
    const { limit, needsSort, isFiltered } = planOf(query)
    const { kvs: found, count } = yield* this.#collect(query)
    const more = query.countOnly !== true && (isFiltered ? found.length : count) > limit
    if (!needsSort && found.length <= limit) return { ok: true, revision, kvs: found, count, more }
    const rows = needsSort ? yield* this.#sort(found, query) : undefined
    const kvs = new Records({ keysOnly: found.keysOnly })
    for (let i = 0; i < Math.min(found.length, limit); i++) {
      kvs.pushFrom(found, rows?.[i] ?? i)
      if (this.#budget.spend()) yield
    }
    return { ok: true, revision, kvs, count, more }
  }

  *#collect(query: RangeQuery): Slices<Collected> {
    const state = this.#state
    const main = this.#mainOf(query)
    const { collectMax, isFiltered } = planOf(query)
    const found = new Records({ keysOnly: query.keysOnly === true })
    const { from, to } = placesOf(state, query)
    const known = this.#isIndexed(main) ? state.index.liveCount(from, to) : undefined
    const countMax = known === undefined ? (query.countMax ?? Infinity) : collectMax
    let count = 0
    yield* this.#walk(query, main, (at) => {
      if (found.length < collectMax) {
        pushAt(state, found, at)
        if (isFiltered && !passes(found, found.length - 1, query)) found.pop()
      }
      return ++count < countMax
    })
    return { kvs: found, count: known ?? count }
  }

  /** Visits the keys that exist at `main` in order, until `visit` returns false. */
  *#walk(interval: Interval, main: number, visit: (at: Location) => boolean): Slices<void> {
    const state = this.#state
    const { index, log } = state
    let { from: place, to } = placesOf(state, interval)
    while (place < to) {
      if (this.#isIndexed(main)) {
        const live = index.firstLive(place, to)
        this.#budget.add((live - place) / PLACES_PER_KEY)
        if (live >= to) return
        place = live
      }
      const at = state.liveAt(log.mustLocate(index.sequenceAt(place)), main)
      if (at >= 0 && !visit(at)) return
      place = index.next(place)
      if (place >= to || !this.#budget.spend()) continue
      // Places and locations become invalid during a pause, so the walk resumes by key.
      const next = log.mustLocate(index.sequenceAt(place))
      const key = log.slabOf(next).key(log.wordOf(next))
      yield
      ;({ from: place, to } = placesOf(state, { key, rangeEnd: interval.rangeEnd }))
    }
  }

  /**
   * A merge sort, because the built-in sort cannot pause. Ties stay in key order, even when
   * descending.
   */
  *#sort(found: Records, query: RangeQuery): Slices<Uint32Array> {
    const { length } = found
    const compare = comparison(found, query.sortTarget ?? 'key')
    let rows = new Uint32Array(length)
    for (let i = 0; i < length; i++) {
      rows[i] = compare === undefined ? length - 1 - i : i
      if (this.#budget.spend()) yield
    }
    if (compare === undefined) return rows
    const sign = query.sortOrder === 'descend' ? -1 : 1
    const isByValue = query.sortTarget === 'value'
    const isInOrder = (a: number, b: number): boolean => {
      if (isByValue) this.#budget.add(found.storedValueLength(a) / BYTES_PER_KEY)
      return sign * compare(a, b) <= 0
    }
    let merged = new Uint32Array(length)
    for (let width = 1; width < length; width *= 2) {
      yield* this.#merge({ rows, merged, width }, isInOrder)
      ;[rows, merged] = [merged, rows]
    }
    return rows
  }

  /** Merges each pair of sorted runs of `width` in `rows` into one run in `merged`. */
  *#merge(
    { rows, merged, width }: { rows: Uint32Array; merged: Uint32Array; width: number },
    isInOrder: (a: number, b: number) => boolean,
  ): Slices<void> {
    for (let start = 0; start < rows.length; start += 2 * width) {
      const middle = Math.min(start + width, rows.length)
      const end = Math.min(middle + width, rows.length)
      for (let i = start, left = start, right = middle; i < end; i++) {
        const isLeft = right === end || (left < middle && isInOrder(rows[left]!, rows[right]!))
        merged[i] = rows[isLeft ? left++ : right++]!
        if (this.#budget.spend()) yield
      }
    }
  }

  /**
   * Returns true if the index shows which keys exist at `main`. It knows only the newest changes.
   */
  #isIndexed(main: number): boolean {
    if (this.#isInTxn) return main === this.#at.revision
    return main === this.#state.revision && !this.#state.isWriting
  }
}
