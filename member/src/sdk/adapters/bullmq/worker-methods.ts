// The methods of BullMQ's backend with which a worker takes jobs and ends its attempts.

import type { IQueueBackend, KeepJobs, MinimalJob, WorkerOptions } from 'bullmq'
import { failureOf, finite, nextJobOf, retentionOf } from './convert.ts'
import { Fetcher } from './fetcher.ts'
import type { QueueClient } from './queue-client.ts'
import type { Finished, Texts } from './rules/records.ts'
import { codeOf } from './store/host.ts'

interface Ending {
  readonly state: Finished
  readonly texts: Texts
  readonly token: string
  readonly keep: boolean | number | KeepJobs | undefined
  readonly fetchNext: boolean
}

export function workerMethods(client: QueueClient, options: Partial<WorkerOptions>) {
  const fetcher = new Fetcher(client, options)
  const { running } = client
  const finish = async (
    { id = '', opts }: Pick<MinimalJob, 'id' | 'opts'>,
    { keep, fetchNext, ...rest }: Ending,
  ) => {
    if (rest.state === 'failed') running.mustNotBeAbandoned(id)
    const command = client.run('finishJob', {
      id,
      retention: retentionOf(
        keep ?? options[rest.state === 'failed' ? 'removeOnFail' : 'removeOnComplete'],
      ),
      attempts: finite(opts.attempts) ?? 0,
      pointsMax: finite(options.metrics?.maxDataPoints),
      next: fetcher.nextOf(rest.token, fetchNext),
      ...rest,
    })
    const done = await fetcher.starting(rest.token, running.ending(id, command))
    fetcher.noteFetched(done)
    const hasNews = (done.job ?? done.limitedMs ?? done.dueMs) !== undefined
    return { finishedOn: done.finishedOn, result: hasNews ? nextJobOf(done) : [] }
  }
  return {
    waitForJob: (seconds) => fetcher.waitForJob(seconds * 1000),
    moveToActive: async (token) => nextJobOf(await fetcher.fetch(token)),
    async moveToCompleted(job, value, keep, token, fetchNext) {
      const texts = { returnvalue: JSON.stringify(value) ?? 'null' }
      return finish(job, { state: 'completed', texts, keep, token, fetchNext }).catch(withoutRetry)
    },
    moveToFailed(job, failedReason, keep, token, fetchNext, fields) {
      const texts = failureOf({ ...fields, failedReason })
      return finish(job, { state: 'failed', texts, keep, token, fetchNext })
    },
    async moveToDelayed(
      id,
      fromMs,
      delay,
      token = '0',
      { skipAttempt, fieldsToUpdate, fetchNext } = {},
    ) {
      const next = fetcher.nextOf(token, fetchNext)
      const attempt = { isAttempt: skipAttempt !== true, texts: failureOf(fieldsToUpdate) }
      const command = client.run('delayJob', {
        id,
        token,
        fromMs,
        delay: finite(delay) ?? 0,
        next,
        ...attempt,
      })
      const fetched = await fetcher.starting(token, running.ending(id, command))
      fetcher.noteFetched(fetched)
      return fetched.job === undefined ? [] : nextJobOf(fetched)
    },
    moveToWaitingChildren: (id, token, opts) =>
      running.ending(id, client.run('awaitChildren', { id, token, child: opts?.child })),
    moveJobFromActiveToWait: (id, token = '0') =>
      running.ending(id, client.run('returnJob', { id, token })),
    retryJob: (id, lifo, token = '0', opts = {}) =>
      running.ending(
        id,
        client.run('retryJob', { id, token, lifo, texts: failureOf(opts.fieldsToUpdate) }),
      ),
  } satisfies Partial<IQueueBackend>
}

export function lockMethods(client: QueueClient, options: Partial<WorkerOptions>) {
  return {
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

/** A job whose result is too large has done its work. This name keeps BullMQ from running it again. */
function withoutRetry(error: Error): never {
  if (codeOf(error) === 'REQUEST_TOO_LARGE') error.name = 'UnrecoverableError'
  throw error
}
