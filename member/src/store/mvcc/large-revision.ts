// Finds in slices which changes of one large revision each watcher wants. They are kept as runs of
// rows: a delete changes keys in order, so a watcher has few runs however many rows it has.

import { IntervalIndex } from './interval-index.ts'
import type { Records } from './records.ts'
import type { Interval } from './requests.ts'
import type { SliceBudget, Slices } from './slices.ts'

export interface WatchFilter extends Interval {
  readonly isWithoutPuts?: boolean
  readonly isWithoutDeletes?: boolean
}

/** Pairs of a first row and the row after the last: [0, 2, 5, 6] is the rows 0, 1 and 5. */
export type Runs = number[]

/** This estimates what an encoded change takes beside its key and value. */
export const CHANGE_BYTES = 64
/** Noting a row with a watcher counts as this part of a key. */
const MATCH_COST = 1 / 8

/** The result leaves out the watchers that want no row. */
export function* matchRuns<Item extends { readonly request: WatchFilter }>(
  records: Records,
  watchers: readonly Item[],
  budget: SliceBudget,
): Slices<Map<Item, Runs>> {
  const index = new IntervalIndex<Item>()
  for (const watcher of watchers) {
    index.add(watcher.request, watcher)
    if (budget.spend()) yield
  }
  const matched = new Map<Item, Runs>()
  let row = 0
  const note = (watcher: Item): void => {
    budget.add(MATCH_COST)
    const { isWithoutDeletes, isWithoutPuts } = watcher.request
    if ((records.isTombstone(row) ? isWithoutDeletes : isWithoutPuts) === true) return
    const runs = matched.get(watcher)
    if (runs === undefined) matched.set(watcher, [row, row + 1])
    else if (runs.at(-1) === row) runs[runs.length - 1] = row + 1
    else runs.push(row, row + 1)
  }
  for (; row < records.length; row++) {
    index.find(records.key(row), note)
    if (budget.spend(records.keyLength(row))) yield
  }
  return matched
}

/** Returns the rows of `runs`, and about how many bytes they take as events. */
export function* rowsOf(
  records: Records,
  runs: Runs,
  budget: SliceBudget,
): Slices<{ rows: number[]; bytes: number }> {
  const rows: number[] = []
  let bytes = 0
  for (let run = 0; run < runs.length; run += 2) {
    for (let row = runs[run]!; row < runs[run + 1]!; row++) {
      rows.push(row)
      bytes += CHANGE_BYTES + records.keyLength(row) + records.valueLength(row)
      if (budget.spend()) yield
    }
  }
  return { rows, bytes }
}
