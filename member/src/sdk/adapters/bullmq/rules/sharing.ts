// Shares jobs among workers. A worker that finds no job joins its queue's line of idle workers, and
// leaves it with its next job. The line never refuses a fetch: the workers themselves wait their turn.

import type { Queue } from './queue.ts'

/** Further workers displace the first ones, which then race for jobs. */
const WORKERS_MAX = 200
/** A worker that has not filled a slot for this long has no free one. */
const RECENT_MS = 200

export interface Taker {
  readonly id: string
  /** The workers ahead of this one have not taken their jobs in time, and lose their places. */
  readonly overtakes?: boolean | undefined
}

/** Returns the number of idle workers that get a job before this one. */
export function placeOf({ record }: Queue, workerId: string): number {
  return Math.max(0, record.idleWorkers?.indexOf(workerId) ?? 0)
}

export function joinLine(queue: Queue, { id }: Taker): void {
  const { idleWorkers = [], lastJobId } = queue.record
  // An idle worker must not bring back a queue that has been obliterated.
  if (lastJobId === 0 || idleWorkers.includes(id)) return
  queue.edit().idleWorkers = [...idleWorkers, id].slice(-WORKERS_MAX)
}

export function leaveLine(queue: Queue, { id, overtakes = false }: Taker): void {
  const { idleWorkers = [] } = queue.record
  if (!idleWorkers.includes(id)) return
  const kept = idleWorkers.slice(overtakes ? placeOf(queue, id) : 0)
  queue.edit().idleWorkers = kept.filter((other) => other !== id)
}

/**
 * Counts a job with which a worker fills a free slot. Returns how many more it has taken than the
 * slowest worker that is doing the same. The program that wrote last would get most of a burst.
 */
export function countTaken(queue: Queue, { id }: Taker): number {
  const { nowMs, record } = queue
  const recent = (record.takers ?? []).filter(([, , atMs]) => Math.abs(nowMs - atMs) < RECENT_MS)
  const others = recent.filter(([other]) => other !== id)
  const least = Math.min(...others.map(([, count]) => count))
  const count = others.length === 0 ? 0 : (recent.find(([other]) => other === id)?.[1] ?? least) + 1
  queue.edit().takers =
    queue.readyCount === 0 ? [] : [...others, [id, count, nowMs] as const].slice(-WORKERS_MAX)
  return Math.max(0, count - least - 1)
}
