// The changes of the key space in the order in which they were made.

import { Records } from './records.ts'
import type { Slab } from './slab.ts'
import { BYTES_PER_KEY, type SliceBudget, type Slices } from './slices.ts'
import type { State } from './state.ts'

export interface ChangesResult {
  readonly ok: true
  /** The changes of whole revisions, in revision order. Each deletion has its own row. */
  readonly records: Records
  /** The revision at which to continue. All changes below it have been returned. */
  readonly nextRevision: number
  /** True if `nextRevision` has more changes than `revisionKeysMax`, and needs `readRevision`. */
  readonly isNextLarge?: true
}

interface ChangesQuery {
  readonly from: number
  readonly maxCount: number
  readonly maxBytes: number
  /** The result ends before a revision with more changes. Large values count as several. */
  readonly revisionKeysMax: number
}

/** Reads the changes from `from` on, up to the end of the revision that reaches a limit. */
export function readChanges(state: State, query: ChangesQuery): ChangesResult {
  const { from, maxCount, maxBytes, revisionKeysMax } = query
  const end = Math.max(from, state.revision + 1)
  const records = new Records()
  const { slabs } = state.log
  let position = state.log.slabPositionOfMain(from)
  let record = slabs[position]?.positionOfMain(from) ?? 0
  let last = from - 1
  let bytes = 0
  let revisionKeys = 0
  for (; position < slabs.length; position++, record = 0) {
    const slab = slabs[position]!
    for (; record < slab.count; record++) {
      const word = slab.offsetAt(record)
      const main = slab.main(word)
      // The rest belongs to a write that is still open.
      if (main >= end) return { ok: true, records, nextRevision: end }
      if ((records.length >= maxCount || bytes >= maxBytes) && main !== last) {
        return { ok: true, records, nextRevision: last + 1 }
      }
      revisionKeys = main === last ? revisionKeys + weightOf(state, slab, word) : 1
      if (revisionKeys > revisionKeysMax) {
        while (records.length > 0 && records.modRevision(records.length - 1) === main) records.pop()
        return { ok: true, records, nextRevision: main, isNextLarge: true }
      }
      records.push(slab, word)
      bytes += slab.keyLength(word) + slab.valueLength(word)
      last = main
    }
  }
  return { ok: true, records, nextRevision: end }
}

/** A deletion weighs as much as the value that it removed, which a watcher may request. */
function weightOf({ log }: State, slab: Slab, word: number): number {
  const before = slab.isTombstone(word) ? log.locate(slab.previous(word)) : -1
  const valueBytes =
    before < 0 ? slab.valueLength(word) : log.slabOf(before).valueLength(log.wordOf(before))
  return 1 + (slab.keyLength(word) + valueBytes) / BYTES_PER_KEY
}

/** Reads the changes of one revision. The caller keeps compaction from removing those it needs. */
export function* readRevision({ log }: State, main: number, budget: SliceBudget): Slices<Records> {
  const records = new Records()
  let position = log.slabPositionOfMain(main)
  let record = log.slabs[position]?.positionOfMain(main) ?? 0
  while (position < log.slabs.length) {
    const slab = log.slabs[position]!
    if (record === slab.count) {
      position++
      record = 0
      continue
    }
    const word = slab.offsetAt(record)
    if (slab.main(word) > main) break
    records.push(slab, word)
    const sequence = slab.sequenceAt(record++)
    if (!budget.spend()) continue
    yield
    ;({ position, record } = log.seek(sequence + 1))
  }
  return records
}
