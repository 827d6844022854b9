// One producer or worker process of main.ts. It loads raftbase's bundle, as applications do.

import { Queue, Worker } from 'bullmq'
import { openQueues, type Target } from './stores.ts'

const IN_FLIGHT = 64
const DATA = '.'.repeat(200)

export interface Settings {
  readonly target: Target
  readonly names: readonly string[]
  /** A program without this setting is the producer. */
  readonly concurrency?: number
}

export interface Report {
  /** The number of jobs that the program has added or completed. */
  readonly count: number
  readonly cpuUs: number
}

const { target, names, concurrency } = JSON.parse(process.argv[2]!) as Settings
const connection = await openQueues(target)
let count = 0
let allowedCount = 0
let allowed = Promise.withResolvers<void>()

function fail(error: unknown): never {
  console.error(error)
  process.exit(1)
}

async function produce(queues: readonly Queue[]): Promise<void> {
  for (;;) {
    if (count >= allowedCount) await allowed.promise
    else await queues[count++ % queues.length]!.add('job', DATA, { removeOnComplete: true })
  }
}

if (concurrency === undefined) {
  const queues = names.map((name) => new Queue(name, { connection }))
  for (let i = 0; i < IN_FLIGHT; i++) produce(queues).catch(fail)
} else {
  const workers = names.map((name) =>
    new Worker(name, async () => {}, { connection, concurrency })
      .on('completed', () => count++)
      .on('error', fail),
  )
  await Promise.all(workers.map((worker) => worker.waitUntilReady()))
}
for (const event of ['disconnect', 'SIGTERM']) process.once(event, () => process.exit())
process.on('message', (total: number) => {
  allowedCount = total
  allowed.resolve()
  allowed = Promise.withResolvers()
  const { user, system } = process.cpuUsage()
  process.send!({ count, cpuUs: user + system } satisfies Report)
})
console.log('ready')
