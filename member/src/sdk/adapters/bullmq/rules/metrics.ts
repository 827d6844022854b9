// Counts the jobs that finish in each minute. The points have a row of their own, which is written
// only when a minute has passed.

import type { Queue } from './queue.ts'
import type { Finished } from './records.ts'

const MINUTE_MS = 60_000
/** This many points, five months of them, fit a row. */
const POINTS_MAX = 220_000

interface Totals {
  readonly count: number
  /** The time and the count at which the last point was added. */
  readonly pointMs: number
  readonly pointCount: number
}

export function totalsOf(queue: Queue, state: Finished): Totals | undefined {
  return queue.draft.get(queue.table('metrics'), state) as Totals | undefined
}

/** The newest point is first. */
export function pointsOf(queue: Queue, state: Finished): readonly number[] {
  return (queue.draft.get(queue.table('metrics'), `${state}-points`) as number[] | undefined) ?? []
}

export function countFinished(queue: Queue, state: Finished, pointsMax: number): void {
  const { nowMs, draft } = queue
  let totals = totalsOf(queue, state) ?? { count: 0, pointMs: nowMs, pointCount: 0 }
  const keptCount = Math.min(pointsMax, POINTS_MAX)
  const minutes = Math.floor(nowMs / MINUTE_MS) - Math.floor(totals.pointMs / MINUTE_MS)
  if (minutes > 0) {
    const idle = Array.from({ length: Math.min(minutes, keptCount) - 1 }, () => 0)
    const points = [...idle, totals.count - totals.pointCount, ...pointsOf(queue, state)]
    draft.set(queue.table('metrics'), `${state}-points`, points.slice(0, keptCount))
    totals = { ...totals, pointMs: nowMs, pointCount: totals.count }
  }
  draft.set(queue.table('metrics'), state, { ...totals, count: totals.count + 1 })
}
