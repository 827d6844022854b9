// Ends the attempt at an active job, for good or until a later attempt, and retries finished jobs.

import type { Row } from '../store/table.ts'
import { createJob } from './adding.ts'
import { deduplicate, finishClaim } from './deduplication.ts'
import { emit } from './events.ts'
import { type Fetch, type Fetched, fetchJob, limitedMsOf } from './fetching.ts'
import { childCompleted, childFailed, childRetried, maybeDetach } from './flows.ts'
import { type Held, mustHold } from './locks.ts'
import { countFinished } from './metrics.ts'
import { Job, type Queue } from './queue.ts'
import type { Finished, NewJob, Texts } from './records.ts'
import { REFUSE } from './refusals.ts'
import { goesFirst, makeDelayed, makeReady, promoteDue, STEP_JOBS_MAX, stepOf } from './waiting.ts'

/** Each log line of an old job is a write. Beyond this many, later completions remove the rest. */
const RETENTION_WRITES_MAX = 5000

export interface Retention {
  /** With -1, any number of jobs is kept. */
  readonly count?: number | undefined
  /** This is in seconds. */
  readonly age?: number | undefined
  readonly limit?: number | undefined
}

interface Finish extends Held {
  readonly state: Finished
  readonly texts: Texts
  readonly retention: Retention
  readonly attempts: number
  readonly pointsMax: number | undefined
  readonly next: Fetch | undefined
}

export function finishJob(queue: Queue, args: Finish): Fetched & { finishedOn: number } {
  const { id, state, texts, retention, pointsMax = 0, next } = args
  const job = queue.mustJob(id, 'moveToFinished')
  if (state === 'completed') {
    if (job.childCount('unprocessed') > 0) throw REFUSE.pendingChildren(id, 'moveToFinished')
    if (job.childCount('failed') > 0) throw REFUSE.failedChildren(id, 'moveToFinished')
  }
  mustHold(queue, args, 'moveToFinished')
  const finishedOn = queue.nowMs
  const attemptsMade = (job.record.attemptsMade ?? 0) + 1
  const successor = finishClaim(job)
  if (successor !== undefined) addSuccessor(queue, successor)
  if (state === 'completed') childCompleted(job, texts.returnvalue)
  else childFailed(job, texts.failedReason)
  if (retention.count === 0) discard(job)
  else {
    job.setTexts(texts)
    if (state === 'failed') job.update({ deferredFailure: undefined })
    job.move(state, { rank: finishedOn }, { finishedOn, attemptsMade })
    applyRetention(queue, state, retention)
  }
  const field = state === 'completed' ? 'returnvalue' : 'failedReason'
  emit(queue, state, 'jobId', id, field, texts[field] ?? '', 'prev', 'active')
  if (state === 'failed' && attemptsMade >= args.attempts) {
    emit(queue, 'retries-exhausted', 'jobId', id, 'attemptsMade', String(attemptsMade))
  }
  if (pointsMax > 0) countFinished(queue, state, pointsMax)
  const fetched = next && fetchJob(queue, next)
  const isHeldBack =
    fetched !== undefined && (queue.isPaused || (fetched.limitedMs ?? fetched.dueMs) !== undefined)
  if (!isHeldBack && queue.readyCount + queue.count('active') === 0) emit(queue, 'drained')
  return { finishedOn, ...fetched }
}

/** Returns true if the retention removes an older job when this one finishes. */
export function displacesJob(queue: Queue, { state, retention }: Finish): boolean {
  const { age, count = -1 } = retention
  if (count > 0 && queue.count(state) >= count) return true
  return age !== undefined && queue.indexUntil(state, queue.nowMs - age * 1000, 1).length > 0
}

export function delayJob(
  queue: Queue,
  args: Held & {
    fromMs: number
    delay: number
    isAttempt: boolean
    texts: Texts
    next: Fetch | undefined
  },
): Fetched {
  const job = mustHold(queue, args, 'moveToDelayed')
  job.setTexts(args.texts)
  if (args.isAttempt) countAttempt(job)
  makeDelayed(job, args)
  return args.next === undefined ? {} : fetchJob(queue, args.next)
}

export function retryJob(queue: Queue, args: Held & { lifo: boolean; texts: Texts }): void {
  promoteDue(queue)
  const job = mustHold(queue, args, 'retryJob')
  job.setTexts(args.texts)
  countAttempt(job)
  makeReady(job, { prev: 'active', isFirst: goesFirst(job, args.lifo) })
}

/** Gives a job back without counting an attempt. Returns the time that is left of the rate limit. */
export function returnJob(queue: Queue, held: Held): number {
  makeReady(mustHold(queue, held, 'moveJobFromActiveToWait'), { prev: 'active', isFirst: true })
  return limitedMsOf(queue, 0)
}

/** Returns false, and leaves the job active, if it has nothing to wait for. */
export function awaitChildren(
  queue: Queue,
  args: Held & { child: { id: string; queue: string } | undefined },
): boolean {
  const { id, child } = args
  const job = queue.mustJob(id, 'moveToWaitingChildren')
  if (job.childCount('failed') > 0) throw REFUSE.failedChildren(id, 'moveToWaitingChildren')
  if (job.childCount('unprocessed') === 0) return false
  if (child && !job.hasChild('unprocessed', new Job(queue.sibling(child.queue), child.id)))
    return false
  mustHold(queue, args, 'moveToWaitingChildren').move('waiting-children', { rank: queue.nowMs })
  emit(queue, 'waiting-children', 'jobId', id, 'prev', 'active')
  return true
}

export function retryFinished(
  queue: Queue,
  args: {
    id: string
    state: Finished
    lifo: boolean
    resetAttemptsMade?: boolean
    resetAttemptsStarted?: boolean
  },
): void {
  const job = queue.mustJob(args.id, 'reprocessJob', args.state)
  if (args.resetAttemptsMade === true) job.update({ attemptsMade: undefined })
  if (args.resetAttemptsStarted === true) job.update({ attemptsStarted: undefined })
  reopen(job, args.state, { isFirst: goesFirst(job, args.lifo) })
}

/** Returns 1 if more jobs may have finished by `untilMs`. */
export function retryAllFinished(
  queue: Queue,
  { state, count, untilMs }: { state: Finished; count: number; untilMs: number },
): number {
  const jobs = queue.jobsAt(queue.indexUntil(state, untilMs, stepOf(count)))
  for (const job of jobs) reopen(job, state, { isFirst: false })
  return Number(jobs.length === stepOf(count))
}

function reopen(job: Job, state: Finished, { isFirst }: { isFirst: boolean }): void {
  childRetried(job)
  job.setTexts(state === 'failed' ? { failedReason: undefined } : { returnvalue: undefined })
  job.update({ finishedOn: undefined, processedOn: undefined })
  makeReady(job, { prev: state, isFirst })
}

function countAttempt(job: Job): void {
  job.update({ attemptsMade: (job.record.attemptsMade ?? 0) + 1 })
}

function addSuccessor(queue: Queue, successor: NewJob): void {
  const added = { ...successor, job: { ...successor.job, timestamp: queue.nowMs } }
  const { id } = added.job
  queue.edit().lastJobId++
  if (queue.job(id) === undefined && deduplicate(queue, added, id) === undefined)
    createJob(queue, added, id)
}

function applyRetention(
  queue: Queue,
  state: Finished,
  { age, count = -1, limit = 0 }: Retention,
): void {
  const writesMax = queue.draft.savepoint + RETENTION_WRITES_MAX
  const discardAt = (rows: readonly Row<string>[]): void => {
    for (const job of queue.jobsAt(rows)) if (queue.draft.savepoint < writesMax) discard(job)
  }
  queue.draft.takeBacklog(STEP_JOBS_MAX, (step) => {
    if (age !== undefined)
      discardAt(queue.indexUntil(state, queue.nowMs - age * 1000, Math.min(step, stepOf(limit))))
    const excess = count > 0 ? queue.count(state) - count : 0
    if (excess > 0) discardAt(queue.index(state, Math.min(step, excess)))
  })
}

function discard(job: Job): void {
  maybeDetach(job)
  job.erase()
}
