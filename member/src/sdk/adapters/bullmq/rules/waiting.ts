// Puts jobs into the states in which they wait for a worker, and moves them between those.

import { emit } from './events.ts'
import type { Job, Queue } from './queue.ts'
import { REFUSE } from './refusals.ts'

/** A command moves or removes at most this many jobs of its own choice, so that its entry is small. */
export const STEP_JOBS_MAX = 200
/** Delayed jobs compete by their priorities only if they are promoted together. */
const PROMOTED_JOBS_MAX = 500

/** `prev` is the earlier state that the event names. */
export function makeReady(
  job: Job,
  {
    prev,
    isFirst = false,
    priority = job.record.priority ?? 0,
  }: { prev?: string; isFirst?: boolean; priority?: number },
): void {
  job.move(priority > 0 ? 'prioritized' : 'wait', { rank: priority, isFirst })
  emit(job.queue, 'waiting', 'jobId', job.id, ...(prev === undefined ? [] : ['prev', prev]))
}

/** The option `lifo` has no effect on a job with a priority. */
export function goesFirst(job: Job, lifo: boolean | undefined): boolean {
  return lifo === true && (job.record.priority ?? 0) === 0
}

export function makeDelayed(job: Job, { fromMs, delay }: { fromMs: number; delay: number }): void {
  const dueMs = fromMs + Math.max(0, delay)
  job.move('delayed', { rank: dueMs }, { delay })
  emit(job.queue, 'delayed', 'jobId', job.id, 'delay', String(dueMs))
}

export function promoteDue(queue: Queue): void {
  if (queue.count('delayed') === 0) return
  queue.draft.takeBacklog(PROMOTED_JOBS_MAX, (count) => {
    for (const job of queue.jobsAt(queue.indexUntil('delayed', queue.nowMs, count))) endDelay(job)
  })
}

export function promote(queue: Queue, { id }: { id: string }): void {
  const job = queue.job(id)
  if (job?.record.state !== 'delayed') throw REFUSE.wrongState(id, 'promote', 'delayed')
  endDelay(job)
}

/** Returns 1 if delayed jobs remain. */
export function promoteJobs(queue: Queue, { count }: { count: number }): number {
  for (const job of queue.jobsAt(queue.index('delayed', stepOf(count))))
    makeReady(job, { prev: 'delayed' })
  return Math.sign(queue.count('delayed'))
}

export function changeDelay(queue: Queue, { id, delay }: { id: string; delay: number }): void {
  makeDelayed(queue.mustJob(id, 'changeDelay', 'delayed'), { fromMs: queue.nowMs, delay })
}

export function changePriority(
  queue: Queue,
  { id, priority, lifo }: { id: string; priority: number; lifo: boolean },
): void {
  const job = queue.mustJob(id, 'changePriority')
  job.update({ priority })
  if (job.record.state !== 'wait' && job.record.state !== 'prioritized') return
  job.move(priority > 0 ? 'prioritized' : 'wait', { rank: priority, isFirst: lifo })
}

export function stepOf(count: number): number {
  return count > 0 ? Math.min(count, STEP_JOBS_MAX) : STEP_JOBS_MAX
}

function endDelay(job: Job): void {
  job.update({ delay: 0 })
  makeReady(job, { prev: 'delayed' })
}
