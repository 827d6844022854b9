// Gives the next job to a worker, within the queue's rate limit and concurrency.

import { numberOf } from '../store/table.ts'
import { emit } from './events.ts'
import type { Queue } from './queue.ts'
import type { WholeJob } from './records.ts'
import { countTaken, joinLine, leaveLine, type Taker } from './sharing.ts'
import { promoteDue } from './waiting.ts'

/** A fetch that has to load its job also loads this many of the following ones. */
const READ_AHEAD_JOBS = 128

export interface Fetch {
  readonly token: string
  readonly lockMs: number
  readonly workerName?: string | undefined
  readonly limiter?: { readonly max: number; readonly duration: number } | undefined
  readonly taker?: Taker | undefined
}

export interface Fetched {
  readonly job?: WholeJob | undefined
  /** The time that is left of the rate limit. */
  readonly limitedMs?: number
  /** The time at which the next delayed job is due. */
  readonly dueMs?: number | undefined
  /** The worker is this many jobs ahead of another one with free slots. */
  readonly leadCount?: number
}

export function fetchJob(queue: Queue, fetch: Fetch): Fetched {
  const fetched = takeJob(queue, fetch)
  const { taker } = fetch
  if (taker === undefined) return fetched
  if (fetched.job === undefined) joinLine(queue, taker)
  else leaveLine(queue, taker)
  return fetched
}

/** A fetch that does not replace a finished job. */
export function fillSlot(queue: Queue, fetch: Fetch): Fetched {
  const fetched = fetchJob(queue, fetch)
  if (fetched.job === undefined || fetch.taker === undefined) return fetched
  return { job: fetched.job, leadCount: countTaken(queue, fetch.taker) }
}

/** Counts the jobs that the rate limit allows now. It looks at no more than `dueMax` delayed ones. */
export function availableCountOf(queue: Queue, limiter: Fetch['limiter'], dueMax: number): number {
  const usedCount = limitedMsOf(queue, 0) > 0 ? queue.record.limiter!.count : 0
  const count = queue.readyCount + queue.indexUntil('delayed', queue.nowMs, dueMax).length
  return Math.max(0, Math.min(count, rateMaxOf(queue, limiter) - usedCount))
}

function rateMaxOf({ record }: Queue, limiter: Fetch['limiter']): number {
  return Number(record.meta['max'] ?? limiter?.max ?? Infinity)
}

function takeJob(queue: Queue, { token, lockMs, workerName, limiter }: Fetch): Fetched {
  promoteDue(queue)
  const {
    nowMs,
    record: { meta },
  } = queue
  const max = rateMaxOf(queue, limiter)
  const limitedMs = limitedMsOf(queue, max)
  if (limitedMs > 0) return { limitedMs }
  if (queue.isPaused || queue.isMaxed) return {}
  if (queue.readyCount === 0) return { dueMs: nextDueMs(queue) }
  const state = queue.count('wait') > 0 ? 'wait' : 'prioritized'
  const missCount = queue.draft.misses.size
  const [job] = queue.jobsAt(queue.index(state, 1))
  if (job === undefined) {
    if (queue.draft.misses.size > missCount) queue.jobsAt(queue.index(state, READ_AHEAD_JOBS))
    return {}
  }
  // A job that the worker only has to fail does not count.
  if (max !== Infinity && job.record.deferredFailure === undefined)
    countAgainstLimit(queue, Number(meta['duration'] ?? limiter?.duration))
  const { attemptsStarted = 0, processedBy } = job.record
  job.move(
    'active',
    {},
    {
      lock: { token, sinceMs: nowMs, untilMs: nowMs + lockMs },
      processedOn: nowMs,
      processedBy: workerName ?? processedBy,
      attemptsStarted: attemptsStarted + 1,
    },
  )
  emit(queue, 'active', 'jobId', job.id, 'prev', 'waiting')
  return { job: job.whole() }
}

/** Returns the time until a fetch may find or promote a job, if no command changes the queue. */
export function idleMsOf(queue: Queue): number {
  if (queue.readyCount > 0 && !queue.isPaused && !queue.isMaxed) return 0
  return (nextDueMs(queue) ?? Infinity) - queue.nowMs
}

/** Returns the time that is left of the limiter's window, if it has counted `max` jobs. */
export function limitedMsOf({ record: { limiter }, nowMs }: Queue, max: number): number {
  return limiter !== undefined && limiter.count >= max ? Math.max(0, limiter.untilMs - nowMs) : 0
}

export function setRateLimit(queue: Queue, { durationMs }: { durationMs: number }): void {
  queue.edit().limiter = { count: Number.MAX_SAFE_INTEGER, untilMs: queue.nowMs + durationMs }
}

export function removeRateLimit(queue: Queue): number {
  if (limitedMsOf(queue, 0) === 0) return 0
  queue.edit().limiter = undefined
  return 1
}

function countAgainstLimit(queue: Queue, durationMs: number): void {
  const open = limitedMsOf(queue, 0) > 0 ? queue.record.limiter : undefined
  const { count = 0, untilMs = queue.nowMs + Math.floor(Math.abs(durationMs)) } = open ?? {}
  queue.edit().limiter = { count: count + 1, untilMs }
}

function nextDueMs(queue: Queue): number | undefined {
  const [next] = queue.index('delayed', 1)
  return next && numberOf(next[0])
}
