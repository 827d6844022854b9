// Compares the archiver's view of its timeline with a new listing, and finds the files that the
// storage has lost. Merging and retention remove files too, and a second archiver may have done
// either. This module does no I/O.

import {
  type ArchiveFile,
  inLogOrder,
  isBase,
  isRestorable,
  isWithin,
  type LossRecord,
  lossRecordOf,
  type Timeline,
  timelineOf,
} from './catalog.ts'

export interface Loss {
  /** These files belonged to a window, and nothing explains their absence. */
  readonly files: readonly ArchiveFile[]
  /** With these new records, the timeline shows the whole loss as gaps. */
  readonly records: readonly LossRecord[]
}

/** Retention may have removed everything before a base that is not later than `cutoffMs`. */
export function findLoss(before: Timeline, after: Timeline, cutoffMs: number): Loss {
  const present = new Set(after.files.map(({ name }) => name))
  const merged = after.files.filter(({ kind }) => kind === 'merged').filter((one) => !isBase(one))
  const oldBases = [...before.files, ...after.files].filter(
    (file) => isBase(file) && file.timeMs <= cutoffMs,
  )
  const isMerged = (file: ArchiveFile): boolean =>
    file.kind === 'log' && merged.some((one) => one.after <= file.after && file.index <= one.index)
  const files = before.windows
    .flatMap(({ bases, logs }) => [...bases, ...logs])
    .filter((file) => !present.has(file.name) && !isMerged(file))
    .filter((file) => !oldBases.some((base) => inLogOrder(file, base) < 0))
    .toSorted(inLogOrder)
  if (files.length === 0) return { files, records: [] }

  const records: LossRecord[] = []
  let timeline = after
  // The files on both sides of a hole show it, so only bases and the end can need a record.
  for (const position of [...before.lossRecords, ...files.filter(isBase), files.at(-1)!]) {
    const isRecorded = timeline.gaps.some((gap) => gap.isLoss && isWithin(gap, position))
    if (isRecorded || isRestorable(timeline, position)) continue
    records.push(lossRecordOf(after.name, position))
    timeline = timelineOf(after.name, after.files, [...after.lossRecords, ...records])
  }
  return { files, records }
}
