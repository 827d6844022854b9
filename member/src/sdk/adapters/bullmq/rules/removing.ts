// Removes jobs on request: one with its descendants, those of a state, or the whole queue. Each
// command takes a bounded step, and the backend repeats it.

import { removeClaim } from './deduplication.ts'
import { emit } from './events.ts'
import { isDone, maybeDetach } from './flows.ts'
import type { Job, Queue } from './queue.ts'
import type { ChildKind, State } from './records.ts'
import { REFUSE } from './refusals.ts'
import { isPendingIteration } from './schedulers.ts'
import { STEP_JOBS_MAX, stepOf } from './waiting.ts'

const STATES = [
  'active',
  'delayed',
  'completed',
  'wait',
  'prioritized',
  'failed',
  'waiting-children',
] as const
const OTHER_TABLES = ['scheduler', 'claim', 'claim-end', 'metrics', 'event']
const CHILD_KINDS = ['processed', 'ignored', 'failed', 'unprocessed'] as const

/** Returns 0 if a worker holds the job or one of the descendants that would go with it. */
export function removeJob(
  queue: Queue,
  { id, withChildren }: { id: string; withChildren: boolean },
): number {
  const job = queue.job(id)
  if (job === undefined) return 1
  if (isPendingIteration(job)) throw REFUSE.scheduled(id)
  const jobs = [...descendantsOf(job, withChildren ? CHILD_KINDS : []), job]
  if (jobs.some(({ isLocked }) => isLocked)) return 0
  maybeDetach(job)
  for (const each of jobs) removeWithEvent(each)
  return 1
}

export function removeUnprocessedChildren(queue: Queue, { id }: { id: string }): void {
  const job = queue.job(id)
  for (const child of job === undefined ? [] : descendantsOf(job, ['unprocessed'])) {
    if (child.isLocked || child.record.state === 'failed') continue
    maybeDetach(child)
    removeWithEvent(child)
  }
}

export interface Sweep {
  readonly state: State
  /** Only jobs that were last touched by this time are removed. */
  readonly untilMs: number
}

/** Removes those of the jobs that still qualify, up to `limit`, and returns their IDs. */
export function sweep(
  queue: Queue,
  { state, untilMs, ids, limit }: Sweep & { ids: readonly string[]; limit: number },
): string[] {
  const removed: string[] = []
  // Each released parent goes to the front of its queue, so this keeps the parents in order.
  for (const id of state === 'wait' && limit >= ids.length ? ids.toReversed() : ids) {
    const job = queue.job(id)
    if (job?.record.state !== state || job.isLocked) continue
    const { finishedOn, processedOn, timestamp } = job.record
    if ((finishedOn ?? processedOn ?? timestamp) > untilMs) continue
    if (finishedOn === undefined && isPendingIteration(job)) continue
    removeWithParent(job)
    if (removed.push(id) >= limit) break
  }
  return removed
}

export function reportCleaned(queue: Queue, { count }: { count: number }): void {
  emit(queue, 'cleaned', 'count', String(count))
}

/** Returns 1 until nothing is left. */
export function obliterate(
  queue: Queue,
  { force, count }: { force: boolean; count: number },
): number {
  if (!queue.isPaused) throw new Error('Cannot obliterate non-paused queue')
  if (!force && queue.count('active') > 0)
    throw new Error('Cannot obliterate queue with active jobs')
  const state = STATES.find((each) => queue.count(each) > 0)
  if (state !== undefined) {
    for (const job of queue.jobsAt(queue.index(state, stepOf(count))))
      if (job.exists) removeWithParent(job)
    return 1
  }
  for (const table of OTHER_TABLES.map((kind) => queue.table(kind))) {
    const rows = queue.draft.scan(table, { limit: STEP_JOBS_MAX })
    for (const [key] of rows) queue.draft.delete(table, key)
    if (rows.length === STEP_JOBS_MAX) return 1
  }
  queue.erase()
  return 0
}

/** Children precede their parents. The walk does not go below a job that a worker holds. */
function descendantsOf(
  job: Job,
  kinds: readonly ChildKind[],
  seen = new Set([job.qualifiedId]),
): Job[] {
  return kinds
    .flatMap((kind) => job.children(kind))
    .flatMap(({ queue, id }) => {
      const child = job.queue.sibling(queue).job(id)
      if (child === undefined || seen.has(child.qualifiedId)) return []
      seen.add(child.qualifiedId)
      return child.isLocked ? child : [...descendantsOf(child, kinds, seen), child]
    })
}

function removeWithEvent(job: Job): void {
  emit(job.queue, 'removed', 'jobId', job.id, 'prev', job.record.state!)
  remove(job)
}

/** A parent that loses its last child goes too if it is in the same queue, and otherwise runs next. */
function removeWithParent(job: Job): void {
  const { parent } = job
  remove(job)
  if (parent?.exists !== true || !parent.maybeDropChild('unprocessed', job)) return
  if (!isDone(parent)) return
  if (parent.queue.name === job.queue.name) removeWithParent(parent)
  else parent.move('wait', { isFirst: true })
}

function remove(job: Job): void {
  const { deduplicationId: id } = job.record
  if (id !== undefined) removeClaim(job.queue, { id, jobId: job.id })
  job.erase()
}
