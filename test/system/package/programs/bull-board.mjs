// A NestJS application with a queue, a flow and a processor, and Bull Board for its queue. It
// applies the decorators by hand, because Node.js cannot run them.

import { once } from 'node:events'
import { createBullBoard } from '@bull-board/api'
import { BullMQAdapter } from '@bull-board/api/bullMQAdapter'
import { ExpressAdapter } from '@bull-board/express'
import {
  BullModule,
  getFlowProducerToken,
  getQueueToken,
  OnQueueEvent,
  Processor,
  QueueEventsHost,
  QueueEventsListener,
  WorkerHost,
} from '@nestjs/bullmq'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { setDefaultBackendFactory } from 'bullmq'
import express from 'express'
import { createBackend } from 'raftbase/bullmq'
import { startTestCluster } from 'raftbase/testing'

const cluster = startTestCluster()
setDefaultBackendFactory(createBackend(cluster))

class Mailer extends WorkerHost {
  async process(job) {
    await job.log(`attempt ${job.attemptsStarted}`)
    if (job.name === 'bounce' && job.attemptsStarted === 1) throw new Error('the mailbox is full')
    return job.name
  }
}
Processor('mail', { metrics: { maxDataPoints: 60 } })(Mailer)

class Listener extends QueueEventsHost {
  completed({ returnvalue }) {
    console.log(`completed ${returnvalue}`)
  }
}
QueueEventsListener('mail', { lastEventId: '0-0' })(Listener)
OnQueueEvent('completed')(
  Listener.prototype,
  'completed',
  Object.getOwnPropertyDescriptor(Listener.prototype, 'completed'),
)

class Application {
  onApplicationShutdown() {
    console.log('stopped')
  }
}
Module({
  imports: [
    BullModule.forRoot({ connection: { path: './no-redis.sock' } }),
    BullModule.registerQueue({ name: 'mail' }),
    BullModule.registerFlowProducer({ name: 'flows' }),
  ],
  providers: [Mailer, Listener],
})(Application)

const app = await NestFactory.createApplicationContext(Application, { logger: ['error'] })
const queue = app.get(getQueueToken('mail'))
await queue.add('bounce', { to: 'ada' })
await queue.upsertJobScheduler('digest', { every: 3_600_000, startDate: Date.now() + 3_600_000 })
await app.get(getFlowProducerToken('flows')).add({
  name: 'newsletter',
  queueName: 'mail',
  opts: { jobId: 'parent' },
  children: [{ name: 'render-pictures', queueName: 'mail' }],
})

const serverAdapter = new ExpressAdapter()
const options = { uiConfig: { hideRedisDetails: true } }
createBullBoard({ queues: [new BullMQAdapter(queue)], serverAdapter, options })
const server = express().use(serverAdapter.getRouter()).listen(Number(process.argv[2]), '127.0.0.1')
await once(server, 'listening')
console.log('listening')

await once(process, 'SIGTERM')
server.close()
await app.close()
await (await cluster).close()
