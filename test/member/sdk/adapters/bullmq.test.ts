// Tests the cases in which the limits of the store could fail a job or a call that Redis accepts.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { FlowProducer, Queue, Worker } from 'bullmq'
import { expect, onTestFinished, test } from 'vitest'
import {
  type BackendOptions,
  createBackend,
} from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { startTestCluster } from '../../../../member/src/sdk/testing/testing.ts'
import { useBundledThreads } from '../../../support/bundled-threads.ts'

useBundledThreads()

async function started(work: () => Promise<unknown>, options?: BackendOptions, quotaMib = 64) {
  const cluster = await startTestCluster({
    settings: { quotaBackendBytes: quotaMib * 1024 * 1024 },
  })
  const backend = createBackend(cluster, options)
  const queue = new Queue('q', { connection: {} }, backend)
  const worker = new Worker('q', work, { connection: {} }, backend)
  onTestFinished(async () => {
    await Promise.all([queue.close(), worker.close()])
    await cluster.close()
  })
  return { kv: cluster.kv, backend, queue, worker }
}

test('a job fails with the start of an error that is larger than a request', async () => {
  const { queue, worker } = await started(() => Promise.reject(new Error('x'.repeat(2_000_000))))
  await Promise.all([once(worker, 'failed'), queue.add('job', {})])
  expect((await queue.getJob('1'))?.failedReason).toBe('x'.repeat(65_536))
})

test('a worker starts each job of a backlog before it fetches the next one', async () => {
  const fetchedAtStart: number[] = []
  let fetchedCount = 0
  const allStarted = Promise.withResolvers<void>()
  const { queue, worker } = await started(() => {
    if (fetchedAtStart.push(fetchedCount) === 5) allStarted.resolve()
    return allStarted.promise
  })
  worker.on('active', () => fetchedCount++).concurrency = 5
  await queue.addBulk(Array.from({ length: 5 }, () => ({ name: 'job', data: {} })))
  await allStarted.promise
  expect(fetchedAtStart).toEqual([1, 2, 3, 4, 5])
})

test('a bulk with a job that is too large adds none', async () => {
  const { queue } = await started(async () => {})
  const jobs = [1, 2_000_000].map((length) => ({ name: 'job', data: 'x'.repeat(length) }))
  await expect(queue.addBulk(jobs)).rejects.toMatchObject({ code: 'REQUEST_TOO_LARGE' })
  expect(await queue.getJobCountByTypes()).toBe(0)
})

test('retryJobs retries each job once, although it fails again before the last step', async () => {
  const { queue } = await started(() => Promise.reject(new Error('failed')))
  const jobs = await queue.addBulk(Array.from({ length: 20 }, () => ({ name: 'job', data: {} })))
  const allFailed = () => expect.poll(() => queue.getFailedCount()).toBe(jobs.length)
  await allFailed()
  await queue.retryJobs({ count: 1 })
  await allFailed()
  const attempts = (await queue.getFailed()).map(({ attemptsMade }) => attemptsMade)
  expect(attempts).toEqual(jobs.map(() => 2))
})

test.each([
  ['retryJobs', 'failed', {}],
  ['promoteJobs', 'delayed', { delay: 3_600_000 }],
] as const)('%s queues the jobs by their priorities', async (call, state, options) => {
  const { queue, worker } = await started(() => Promise.reject(new Error('failed')))
  for (const priority of [2, 1]) await queue.add('job', {}, { ...options, priority })
  await expect.poll(() => queue.getJobCountByTypes(state)).toBe(2)
  await worker.close()
  await queue[call]()
  expect((await queue.getPrioritized()).map(({ priority }) => priority)).toEqual([1, 2])
})

test('a worker whose result does not fit warns, and completes the job once there is space', async () => {
  const warned = Promise.withResolvers<string>()
  const logger = { info() {}, warn: (_: object, message: string) => warned.resolve(message) }
  const { kv, queue, worker } = await started(async () => 'x'.repeat(1_200_000), { logger }, 8)
  for (let i = 0; i < 5; i++) await kv.put(`other/${i}`, new Uint8Array(1024 * 1024))
  const [[error]] = await Promise.all([once(worker, 'error'), queue.add('job', {})])
  expect(error).toMatchObject({ code: 'NO_SPACE' })
  expect(await warned.promise).toContain('the store is full')
  await Promise.all([once(worker, 'completed'), kv.delete({ prefix: 'other/' })])
  expect(await queue.getJob('1')).toMatchObject({ attemptsStarted: 1, attemptsMade: 1 })
})

test.each([
  ['doubles when it is escaped', (bytes: number) => '"'.repeat(bytes / 2)],
  [
    'does not compress',
    (bytes: number) =>
      randomBytes(bytes)
        .map((n) => 35 + (n % 92))
        .toString()
        .replaceAll('\\', '!'),
  ],
])('data and results of the stated sizes fit, even if their text %s', async (_, textOf) => {
  const [data, result] = [textOf(650 * 1024), textOf(450 * 1024)]
  const { backend, queue, worker } = await started(async () => result)
  const flows = new FlowProducer({ connection: {} }, backend)
  onTestFinished(() => flows.close())
  const children = [{ name: 'child', queueName: 'q', data }]
  const [, { job }] = await Promise.all([
    once(worker, 'completed'),
    flows.add({ name: 'parent', queueName: 'other', children }),
  ])
  expect(Object.values(await job.getChildrenValues())[0] === result).toBe(true)
  await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' }, { data })
})

test('a job whose result is too large fails without running again', async () => {
  const { queue, worker } = await started(async () => 'x'.repeat(2_000_000))
  worker.on('error', () => {})
  const job = await queue.add('job', {}, { attempts: 3 })
  await expect.poll(() => job.getState()).toBe('failed')
  expect(await queue.getJob('1')).toMatchObject({
    attemptsStarted: 1,
    failedReason: expect.stringContaining('450 KiB'),
  })
})
