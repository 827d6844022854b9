// Calls BullMQ's methods on a long queue, each with an empty cache, after `make bundle`:
//
//   node test/bench/queues/long-queue.ts [JOBS] [SIDE] [PATTERN OF TITLES]
//
// It prints each call's time, the most CPU time between two turns of the event loop, and the slowest add
// of another process to another queue.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { FlowProducer, type JobsOptions, Queue, QueueEvents, Worker } from 'bullmq'
import { Servers } from './servers.ts'
import { openQueues, type Target } from './stores.ts'

const [first = '100000', second = '.', pattern = ''] = process.argv.slice(2)
const JOBS = Number(first)
const HOUR_MS = 3_600_000

async function addBulks(queue: Queue, count: number, opts: JobsOptions): Promise<void> {
  const bulk = Array.from({ length: 1000 }, () => ({ name: 'job', data: {}, opts }))
  for (let i = 0; i < count; i += bulk.length) await queue.addBulk(bulk)
}

async function work({ name, opts }: Queue): Promise<void> {
  const worker = new Worker(name, async () => {}, { connection: opts.connection, concurrency: 100 })
  let count = 0
  await new Promise<void>((resolve) =>
    worker.on('completed', () => ++count === JOBS / 10 && resolve()),
  )
  await worker.close()
}

async function replayEvents({ name, opts }: Queue): Promise<void> {
  const events = new QueueEvents(name, { connection: opts.connection, lastEventId: '0-0' })
  await once(events, 'completed')
  await events.close()
}

async function addFlow({ name: queueName, opts }: Queue, length: number): Promise<void> {
  const flows = new FlowProducer({ connection: opts.connection })
  const children = Array.from({ length }, () => ({ name: 'child', queueName }))
  await flows.add({ name: 'parent', queueName, opts: { jobId: `flow-${length}` }, children })
  await flows.close()
}

async function addSchedulers(queue: Queue): Promise<void> {
  let count = 0
  const add = async () => {
    while (count++ < JOBS) {
      const startDate = Date.now() + Math.round(HOUR_MS * (1 + Math.random()))
      await queue.upsertJobScheduler(`scheduler-${count}`, { every: HOUR_MS, startDate })
    }
  }
  await Promise.all(Array.from({ length: 100 }, add))
}

const CALLS: Record<string, (queue: Queue) => Promise<unknown>> = {
  'a burst of adds, for half of the jobs': (queue) =>
    Promise.all(Array.from({ length: JOBS / 2 }, () => queue.add('job', {}))),
  'addBulk, for the other half': (queue) => addBulks(queue, JOBS / 2, { delay: HOUR_MS }),
  promoteJobs: (queue) => queue.promoteJobs(),
  'counts and one job': (queue) =>
    Promise.all([
      queue.getJobCounts(),
      queue.getCountsPerPriority([0, 1]),
      queue.getJob('7'),
      queue.getJobState('8'),
    ]),
  'pause, resume and remove': (queue) =>
    Promise.all([queue.pause(), queue.resume(), queue.remove('9')]),
  'the first page': (queue) => queue.getJobs('waiting', 0, 9),
  'a middle page': (queue) => queue.getJobs('waiting', JOBS / 2, JOBS / 2 + 9),
  'the last page': (queue) => queue.getJobs('waiting', JOBS - 10, JOBS - 1),
  'clean, for ten jobs': (queue) => queue.clean(0, 10, 'wait'),
  'a worker, for a tenth': work,
  'all events': replayEvents,
  trimEvents: (queue) => queue.trimEvents(10),
  retryJobs: (queue) => queue.retryJobs({ state: 'completed' }),
  drain: (queue) => queue.drain(),
  'addBulk, for a tenth with a priority': (queue) => addBulks(queue, JOBS / 10, { priority: 1 }),
  obliterate: (queue) => queue.obliterate(),
  'add a flow of a hundredth': (queue) => addFlow(queue, JOBS / 100),
  'remove that flow': (queue) => queue.remove(`flow-${JOBS / 100}`),
  'add a flow of a tenth': (queue) => addFlow(queue, JOBS / 10),
  'all dependencies of that flow': async (queue) =>
    (await queue.getJob(`flow-${JOBS / 10}`))!.getDependencies(),
  'remove the larger flow': (queue) => queue.remove(`flow-${JOBS / 10}`),
  'add schedulers': addSchedulers,
  'count the schedulers': (queue) => queue.getJobSchedulersCount(),
  'a page of schedulers': (queue) => queue.getJobSchedulers(0, 9),
}

async function addBeside(target: Target): Promise<never> {
  const queue = new Queue('other', { connection: await openQueues(target) })
  for (; ; await sleep(50)) {
    const startMs = performance.now()
    await queue.add('job', {})
    console.log(`${Math.round(performance.now() - startMs)}`)
  }
}

async function measure(): Promise<void> {
  await using servers = new Servers()
  const targets = await servers.start(second)
  const other = servers.spawn([
    process.execPath,
    import.meta.filename,
    'beside',
    JSON.stringify(targets.at(-1)),
  ])
  const anAdd = (from = other.stdout) => other.until('an add', () => other.stdout !== from)
  await anAdd()
  let [lastUs, longestUs] = [0, 0]
  setInterval(() => {
    const { user, system } = process.threadCpuUsage()
    longestUs = Math.max(longestUs, user + system - lastUs)
    lastUs = user + system
  }, 1)
  for (const [title, call] of Object.entries(CALLS)) {
    if (!new RegExp(pattern).test(title)) continue
    const queue = new Queue('long', { connection: await openQueues(targets[0]!) })
    await anAdd()
    other.stdout = ''
    const startMs = performance.now()
    const ended = call(queue).then(() => Math.round(performance.now() - startMs))
    // The caller's own loop, which makes the calls of a burst, does not count.
    await new Promise((resolve) => process.nextTick(resolve))
    const { user, system } = process.threadCpuUsage()
    ;[lastUs, longestUs] = [user + system, 0]
    const tookMs = await ended
    await anAdd()
    const slowestMs = Math.max(...other.stdout.split('\n').map(Number))
    console.log(
      `${title}: ${tookMs} ms, event loop ${Math.round(longestUs / 1000)} ms, other queue ${slowestMs} ms`,
    )
    await queue.close()
  }
}

await (first === 'beside' ? addBeside(JSON.parse(second) as Target) : measure())
process.exit()
