// The removal of old jobs is part of a completion's one write, which must stay small.

import { Queue, Worker } from 'bullmq'
import { expect, onTestFinished, test } from 'vitest'
import { createBackend } from '../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { startTestCluster } from '../../../member/src/sdk/testing/testing.ts'

test('old jobs with long logs are removed over several completions', async () => {
  const cluster = await startTestCluster()
  onTestFinished(() => cluster.close())
  const backend = createBackend(cluster)
  const queue = new Queue('logs', { connection: {} }, backend)
  const worker = new Worker('logs', null, { connection: {} }, backend)
  onTestFinished(async () => {
    await Promise.all([queue.close(), worker.close()])
  })
  const complete = async (lines: number, removeOnComplete: number | false) => {
    await queue.add('job', {}, { removeOnComplete })
    const job = await worker.getNextJob('token')
    await Promise.all(Array.from({ length: lines }, () => job.log('line')))
    await job.moveToCompleted(null, 'token', false)
    return queue.getCompletedCount()
  }
  for (const lines of [2600, 2600, 0]) await complete(lines, false)
  expect([await complete(0, 1), await complete(0, 1)]).toEqual([2, 1])
})
