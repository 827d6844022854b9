// A program that works on the queue of job-ledger.ts until SIGTERM, and prints each completion. It
// is a client of ENDPOINTS, or else embeds the member that its flags describe.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Job, Worker } from 'bullmq'
import { createBackend } from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { connect, startMember } from '../../../../member/src/sdk/index.ts'
import { optionsFromFlags } from '../../faults/support/member-options.ts'

const released = once(process, 'message')

async function work(job: Job): Promise<string> {
  await (job.name === 'held' ? released : sleep(50))
  if (job.name === 'flaky' && job.attemptsMade === 0) throw new Error('the first attempt fails')
  if (job.name === 'parent' && Object.keys(await job.getChildrenValues()).length !== 2) {
    console.log(`premature ${job.id}`)
  }
  return randomUUID()
}

const stopping = once(process, 'SIGTERM')
const { ENDPOINTS, LOCK_MS = '2000' } = process.env
await using cluster = ENDPOINTS
  ? connect({ endpoints: ENDPOINTS.split(',') })
  : await startMember(optionsFromFlags())
const options = {
  connection: {},
  concurrency: 8,
  lockDuration: Number(LOCK_MS),
  stalledInterval: 500,
  maxStalledCount: 1000,
}
const worker = new Worker('ledger', work, options, createBackend(cluster))
worker.on('active', (job) => console.log(`started ${job.id}`))
worker.on('completed', (job, run) => console.log(`completed ${job.id} ${run}`))
worker.on('error', (error) => console.log(`error ${error.message}`))
await stopping
await worker.close()
process.channel?.unref()
