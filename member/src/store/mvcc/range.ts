// Evaluates range requests: the keys of an interval, and their order, limit and filters.

import type { Place } from './key-index.ts'
import type { Location } from './record-log.ts'
import { Records } from './records.ts'
import { type Refusal, refuse } from './refusal.ts'
import { type Interval, intervalKind, type RangeQuery, type SortTarget } from './requests.ts'
import type { State } from './state.ts'

/** The fields that decide whether a revision can be read. */
export type Readable = Pick<State, 'revision' | 'compactRevision' | 'trimmed'>

export interface RangeResult {
  readonly ok: true
  /** The store's revision at evaluation, not the one read at. */
  readonly revision: number
  readonly kvs: Records
  /** Keys in the interval before limit and filters. */
  readonly count: number
  /** True if the limit has cut rows off. */
  readonly more: boolean
}

/** Returns the places [from, to) of the keys in the interval. If it is empty, `to <= from`. */
export function placesOf(state: State, interval: Interval): { from: Place; to: Place } {
  const { index } = state
  const kind = intervalKind(interval)
  const from = index.seek(interval.key)
  if (kind === 'point') return { from, to: index.hit ? from + 1 : from }
  return { from, to: kind === 'from' ? index.end : index.seek(interval.rangeEnd!) }
}

/** Returns a refusal if the read's revision is in the future, or else if it is compacted. */
export function refuseRevision(query: RangeQuery, at: Readable): Refusal | undefined {
  const { revision } = query
  if (revision === undefined || revision <= 0) return undefined
  if (revision > at.revision) return refuse('future', at)
  if (at.trimmed.hides(query, revision)) {
    const compactRevision = Math.max(at.compactRevision, at.trimmed.revision)
    return refuse('compacted', { revision: at.revision, compactRevision })
  }
  return revision < at.compactRevision ? refuse('compacted', at) : undefined
}

interface RangePlan {
  readonly limit: number
  readonly target: SortTarget
  readonly isFiltered: boolean
  readonly needsSort: boolean
  /** The result is chosen from at most this many rows, collected in key order. */
  readonly collectMax: number
}

/** Plans the work for `query`, whether it runs at once or in slices. */
export function planOf(query: RangeQuery): RangePlan {
  const limit = query.limit !== undefined && query.limit > 0 ? query.limit : Infinity
  const target = query.sortTarget ?? 'key'
  const order = query.sortOrder ?? 'none'
  const isFiltered = hasFilter(query)
  const isDefaultOrder = order === 'none' || (order === 'ascend' && target === 'key')
  const needsSort = target !== 'key' || order === 'descend'
  // Without an order etcd sorts the rows up to the limit and one more, and cuts after that.
  const first = needsSort ? limit + 1 : limit
  const collectMax = query.countOnly === true ? 0 : isDefaultOrder && !isFiltered ? first : Infinity
  return { limit, target, isFiltered, needsSort, collectMax }
}

/** Evaluates `query`, whose revision has been checked; `revision` goes into the result. */
export function evaluateRange(state: State, query: RangeQuery, revision: number): RangeResult {
  const plan = planOf(query)
  const { limit, target, isFiltered, needsSort } = plan
  const { kvs: found, count } = collect(state, query, plan)
  if (query.countOnly === true) return { ok: true, revision, kvs: found, count, more: false }
  if (!isFiltered && !needsSort) {
    return { ok: true, revision, kvs: found, count, more: count > found.length }
  }
  const rows: number[] = []
  for (let row = 0; row < found.length; row++) rows.push(row)
  if (needsSort) sortRows(found, rows, { target, isDescending: query.sortOrder === 'descend' })
  // Without filters and in the default order, only the first rows have been collected.
  const total = isFiltered ? rows.length : count
  return { ok: true, revision, kvs: found.picked(rows, limit), count, more: total > limit }
}

/** The filtered candidate rows in key order, and the number of all keys in the interval. */
export interface Collected {
  readonly kvs: Records
  readonly count: number
}

export function collect(state: State, query: RangeQuery, plan = planOf(query)): Collected {
  const { collectMax, isFiltered } = plan
  const kvs = new Records({ keysOnly: query.keysOnly === true })
  const { from, to } = placesOf(state, query)
  const { log, index } = state
  const main = query.revision !== undefined && query.revision > 0 ? query.revision : undefined
  const countMax = query.countMax ?? Infinity
  let count = 0
  for (let place = from; place < to && count < countMax; place = index.next(place)) {
    if (main === undefined) {
      if (kvs.length >= collectMax) return { kvs, count: index.liveCount(from, to) }
      place = index.firstLive(place, to)
      if (place >= to) break
    }
    const newest = log.mustLocate(index.sequenceAt(place))
    const at = main === undefined ? newest : state.liveAt(newest, main)
    if (at < 0) continue
    count++
    if (kvs.length >= collectMax) continue
    pushAt(state, kvs, at)
    if (isFiltered && !passes(kvs, kvs.length - 1, query)) kvs.pop()
  }
  return { kvs, count }
}

export function pushAt(state: State, records: Records, at: Location): void {
  records.push(state.log.slabOf(at), state.log.wordOf(at))
}

function hasFilter(query: RangeQuery): boolean {
  return (
    isSet(query.minModRevision) ||
    isSet(query.maxModRevision) ||
    isSet(query.minCreateRevision) ||
    isSet(query.maxCreateRevision)
  )
}

function isSet(bound: number | undefined): boolean {
  return bound !== undefined && bound !== 0
}

/** Returns true if the row passes the filters. */
export function passes(records: Records, row: number, query: RangeQuery): boolean {
  const mod = records.modRevision(row)
  const create = records.createRevision(row)
  return (
    !(isSet(query.minModRevision) && mod < query.minModRevision!) &&
    !(isSet(query.maxModRevision) && mod > query.maxModRevision!) &&
    !(isSet(query.minCreateRevision) && create < query.minCreateRevision!) &&
    !(isSet(query.maxCreateRevision) && create > query.maxCreateRevision!)
  )
}

/** Sorts rows that are in key order; ties stay in key order, also when descending. */
function sortRows(
  records: Records,
  rows: number[],
  by: { readonly target: SortTarget; readonly isDescending: boolean },
): void {
  const compare = comparison(records, by.target)
  if (compare === undefined) rows.reverse()
  else if (by.isDescending) rows.sort((a, b) => compare(b, a))
  else rows.sort(compare)
}

/** Returns undefined for the target `key`, by which rows are already sorted. */
export function comparison(
  records: Records,
  target: SortTarget,
): ((a: number, b: number) => number) | undefined {
  switch (target) {
    case 'version':
      return (a, b) => records.version(a) - records.version(b)
    case 'create':
      return (a, b) => records.createRevision(a) - records.createRevision(b)
    case 'mod':
      return (a, b) => records.modRevision(a) - records.modRevision(b)
    case 'value':
      return (a, b) => records.compareValues(a, b)
    default:
      return undefined
  }
}
