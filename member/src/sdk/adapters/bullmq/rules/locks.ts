// The locks of active jobs. A lock belongs to its worker until a check for stalled jobs takes it away,
// even if its time is over. Clocks therefore decide when a job runs again, but never who finishes it.

import { expireClaims } from './deduplication.ts'
import { emit, expireEvents } from './events.ts'
import type { Job, Queue } from './queue.ts'
import { REFUSE } from './refusals.ts'
import { schedulerOf } from './schedulers.ts'
import { makeReady, STEP_JOBS_MAX } from './waiting.ts'

/** BullMQ passes this token to move an active job without the lock's own token. */
const ANY_TOKEN = '0'
const STALLED_JOBS_MAX = 2000

export interface Held {
  readonly id: string
  readonly token: string
}

/** Throws BullMQ's error for `call` unless the job is active under this token. */
export function mustHold(queue: Queue, { id, token }: Held, call: string): Job {
  const job = queue.mustJob(id, call, token === ANY_TOKEN ? 'active' : undefined)
  const { lock } = job.record
  if (lock === undefined) throw REFUSE.missingLock(id, call)
  if (token !== ANY_TOKEN && lock.token !== token) throw REFUSE.wrongLock(id, call)
  return job
}

/** Returns the IDs of the jobs whose locks are lost. */
export function extendLocks(
  queue: Queue,
  { locks, lockMs }: { locks: readonly Held[]; lockMs: number },
): string[] {
  return locks.flatMap(({ id, token }) => {
    const job = queue.job(id)
    if (job?.record.lock === undefined || job.record.lock.token !== token) return id
    job.update({ lock: { token, sinceMs: queue.nowMs, untilMs: queue.nowMs + lockMs } })
    return []
  })
}

/** A job has stalled if its lock is over, and has not been renewed since the previous check. */
export function recoverStalled(
  queue: Queue,
  { intervalMs, countMax }: { intervalMs: number; countMax: number },
): string[] {
  expireClaims(queue, STEP_JOBS_MAX)
  expireEvents(queue, STEP_JOBS_MAX)
  const { nowMs } = queue
  if (queue.count('active') === 0) return []
  const { stalledCheckMs: previousMs = -Infinity } = queue.record
  if (Math.abs(nowMs - previousMs) < intervalMs) return []
  queue.edit().stalledCheckMs = nowMs
  const stalled = queue
    .jobsAt(queue.index('active', Infinity))
    .filter((job) => !job.isLocked && job.record.lock!.sinceMs <= previousMs)
  return stalled.slice(0, STALLED_JOBS_MAX).map((job) => {
    const { stalledCounter = 0, repeatJobKey } = job.record
    job.update({ stalledCounter: stalledCounter + 1 })
    if (stalledCounter >= countMax && schedulerOf(queue, repeatJobKey) === undefined) {
      job.update({ deferredFailure: 'job stalled more than allowable limit' })
    }
    makeReady(job, { prev: 'active', isFirst: true, priority: 0 })
    emit(queue, 'stalled', 'jobId', job.id)
    return job.id
  })
}
