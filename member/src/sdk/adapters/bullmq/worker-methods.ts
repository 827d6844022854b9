// The methods of BullMQ's backend with which a worker takes jobs and ends its attempts.

import type { IQueueBackend, KeepJobs, MinimalJob, WorkerOptions } from 'bullmq'
import { failureOf, finite, nextJobOf, retentionOf } from './convert.ts'
import type { QueueClient } from './queue-client.ts'
import { type Fetch, idleMsOf } from './rules/fetching.ts'
import type { Finished, Texts } from './rules/records.ts'
import { pause } from './store/host.ts'

/** A worker repeats a failed fetch at once, so the failure is held back for this long. */
const FAILED_FETCH_MS = 1000
/** A worker that awaits a delayed job reads the wall clock at this interval, since that may jump. */
const CLOCK_CHECK_MS = 250

export function workerMethods(client: QueueClient, options: Partial<WorkerOptions>) {
  const { connection } = client
  const fetchOf = (token: string, workerName = options.name): Fetch => {
    const { lockDuration, limiter } = options
    return { token, workerName, limiter, lockMs: finite(lockDuration) ?? 30_000 }
  }
  const finish = async (
    { id = '', opts }: Pick<MinimalJob, 'id' | 'opts'>,
    {
      keep,
      fetchNext,
      ...rest
    }: {
      state: Finished
      texts: Texts
      token: string
      keep: boolean | number | KeepJobs | undefined
      fetchNext: boolean
    },
  ) => {
    const done = await client.run('finishJob', {
      id,
      retention: retentionOf(
        keep ?? options[rest.state === 'failed' ? 'removeOnFail' : 'removeOnComplete'],
      ),
      attempts: finite(opts.attempts) ?? 0,
      pointsMax: finite(options.metrics?.maxDataPoints),
      next: fetchNext ? fetchOf(rest.token) : undefined,
      ...rest,
    })
    const hasNews = (done.job ?? done.limitedMs ?? done.dueMs) !== undefined
    return { finishedOn: done.finishedOn, result: hasNews ? nextJobOf(done) : [] }
  }
  return {
    async waitForJob(seconds) {
      const found = await client.waitFor((queue) => {
        const idleMs = idleMsOf(queue)
        if (idleMs <= 0) return { member: '0', score: 0 }
        return idleMs === Infinity ? idleMs : Math.min(idleMs, CLOCK_CHECK_MS)
      }, seconds * 1000)
      // This score keeps a worker that is closing from taking one more job.
      return connection.blocking.aborted ? { member: '0', score: Infinity } : (found ?? null)
    },
    async moveToActive(token, name) {
      try {
        const fetched = await client.run('fetchJob', fetchOf(token, name))
        // An `add` of the same batch returns to its caller before the worker starts that job.
        await new Promise((resolve) => process.nextTick(resolve))
        return nextJobOf(fetched)
      } catch (error) {
        await pause(FAILED_FETCH_MS, connection.blocking)
        throw error
      }
    },
    async moveToCompleted(job, value, keep, token, fetchNext) {
      const texts = { returnvalue: JSON.stringify(value) ?? 'null' }
      return finish(job, { state: 'completed', texts, keep, token, fetchNext })
    },
    moveToFailed(job, failedReason, keep, token, fetchNext, fields) {
      return finish(job, {
        state: 'failed',
        texts: failureOf({ ...fields, failedReason }),
        keep,
        token,
        fetchNext,
      })
    },
    async moveToDelayed(
      id,
      fromMs,
      delay,
      token = '0',
      { skipAttempt, fieldsToUpdate, fetchNext } = {},
    ) {
      const next = fetchNext === true ? fetchOf(token) : undefined
      const attempt = { isAttempt: skipAttempt !== true, texts: failureOf(fieldsToUpdate) }
      const fetched = await client.run('delayJob', {
        id,
        token,
        fromMs,
        delay: finite(delay) ?? 0,
        next,
        ...attempt,
      })
      return fetched.job === undefined ? [] : nextJobOf(fetched)
    },
    moveToWaitingChildren: (id, token, opts) =>
      client.run('awaitChildren', { id, token, child: opts?.child }),
    moveJobFromActiveToWait: (id, token = '0') => client.run('returnJob', { id, token }),
    retryJob: (id, lifo, token = '0', opts = {}) =>
      client.run('retryJob', { id, token, lifo, texts: failureOf(opts.fieldsToUpdate) }),
    moveStalledJobsToWait: () =>
      client.run('recoverStalled', {
        intervalMs: finite(options.stalledInterval) ?? 0,
        countMax: finite(options.maxStalledCount) ?? 1,
      }),
    async extendLock(id, token, duration) {
      return (
        1 -
        (await client.run('extendLocks', { locks: [{ id, token }], lockMs: finite(duration) ?? 0 }))
          .length
      )
    },
    extendLocks: (ids, tokens, duration) =>
      client.run('extendLocks', {
        locks: ids.map((id, i) => ({ id, token: tokens[i]! })),
        lockMs: finite(duration) ?? 0,
      }),
  } satisfies Partial<IQueueBackend>
}
