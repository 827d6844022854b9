// A short-lived producer. It prints the milliseconds from connecting until its one job is added and
// everything is closed.

import { Queue } from 'bullmq'
import { createBackend } from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { connect } from '../../../../member/src/sdk/index.ts'

const startMs = performance.now()
const cluster = connect({ endpoints: process.argv.slice(2) })
const queue = new Queue('bounds', { connection: {} }, createBackend(cluster))
await queue.add('job', {})
await queue.close()
await cluster.close()
process.once('exit', () => console.log(`${Math.round(performance.now() - startMs)}`))
