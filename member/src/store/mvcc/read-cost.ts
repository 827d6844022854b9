// Estimates, without reading a record, whether a read can run at once or needs slices
// (sliced-read.ts). The estimate errs on the high side. It may differ between members, because it
// does not affect the result.

import { placesOf, planOf } from './range.ts'
import { type Interval, intervalKind, type RangeQuery, type TxnRequest } from './requests.ts'
import { PLACES_PER_KEY } from './slices.ts'
import type { State } from './state.ts'

/** Costs are counted in keys examined. This many take about a millisecond. */
export const CHEAP_COST_MAX = 4096
const SORT_COST = 8
/** Values may be long, and may differ only at their ends. */
const VALUE_COST = 64
/** The index passes a deleted key without reading its record. */
const PASSED_PER_KEY = 8

export function rangeCost(state: State, query: RangeQuery): number {
  const span = spanOf(state, query)
  if (span <= 1) return 1
  const { collectMax, needsSort, target } = planOf(query)
  const rows = Math.min(span, collectMax)
  const sorting = needsSort ? rows * (target === 'value' ? VALUE_COST : SORT_COST) : 0
  if ((query.revision ?? 0) > 0 || state.isWriting) return span + sorting
  const deleted = rows === 0 ? 0 : Math.min(span, state.index.entryCount - state.keyCount)
  return rows + sorting + deleted / PASSED_PER_KEY + span / PLACES_PER_KEY
}

/** Returns the cost of the guards and of the operations in both branches. */
export function txnCost(state: State, { compares, success, failure }: TxnRequest): number {
  let cost = 0
  for (const compare of compares) {
    const span = spanOf(state, compare)
    cost += span > 1 && compare.target === 'value' ? span * VALUE_COST : span
  }
  return cost + branchCost(state, success) + branchCost(state, failure)
}

function branchCost(state: State, ops: TxnRequest['success']): number {
  let cost = 0
  for (const op of ops) {
    if (op.type === 'range') cost += rangeCost(state, op.range)
    else if (op.type === 'txn') cost += txnCost(state, op.txn)
    // A delete copies its keys, whose length is not known here.
    else if (op.type === 'delete' && spanOf(state, op.delete) > 1) return Infinity
    else cost++
  }
  return cost
}

/** Returns an upper bound on the number of index entries in the interval. */
function spanOf(state: State, interval: Interval): number {
  if (intervalKind(interval) === 'point') return 1
  const { from, to } = placesOf(state, interval)
  return Math.min(Math.max(0, to - from), state.index.entryCount)
}
