// Runs real workers in real time, which the generated sequences leave out. An idle worker here
// does not poll, so it completes a job only if the backend wakes it.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { DEADLINE_MS, eventually } from '../../../support/eventually.ts'
import type { Store } from './player.ts'

const HOUR_MS = 3_600_000

/** Returns the results that the program saw. */
export async function runLive(store: Store): Promise<unknown[]> {
  const { bullmq } = store
  const options = { connection: {} }
  const idle = { ...options, drainDelay: 3600, stalledInterval: 100, name: 'idle' }
  // Each object acts as a program of its own.
  bullmq.setDefaultBackendFactory((...args) => store.newFactory()(...args))
  const queue = new bullmq.Queue('live', options)
  const events = new bullmq.QueueEvents('live', { ...options, lastEventId: '0-0' })
  const flows = new bullmq.FlowProducer(options)
  const worker = new bullmq.Worker('live', async (job) => [job.name, job.stalledCounter], idle)
  const manual = new bullmq.Worker('live', null, { ...options, lockDuration: 100 })
  const helper = new bullmq.Worker('other', null, options)
  bullmq.setDefaultBackendFactory()

  const seen: unknown[] = []
  const wakes = async (action: () => Promise<unknown>) => {
    await sleep(30)
    const signal = AbortSignal.timeout(DEADLINE_MS)
    const [[event]] = await Promise.all([once(events, 'completed', { signal }), action()]).catch(
      (cause) => {
        throw new Error(`no job completed after ${action.toString()}`, { cause })
      },
    )
    seen.push(event)
  }
  const addLate = (name: string) => queue.add(name, {}, { delay: HOUR_MS })
  const addParent = async (jobId: string) => {
    const children = [{ name: 'child', queueName: 'other' }]
    return (await flows.add({ name: jobId, queueName: 'live', opts: { jobId }, children }))
      .children![0]!.job
  }
  try {
    await wakes(() => queue.add('plain', {}))
    await wakes(() => queue.add('prioritized', {}, { priority: 1 }))
    await wakes(() => queue.add('delayed', {}, { delay: 50 }))
    await wakes(async () => (await addLate('promoted')).promote())
    await wakes(async () => (await addLate('brought forward')).changeDelay(20))
    await wakes(async () => (await queue.getJob('1'))!.retry('completed'))
    await wakes(async () => (await addParent('orphaned')).remove())
    await addLate('promoted with all')
    await wakes(() => queue.promoteJobs())
    await addParent('parent')
    await wakes(async () => (await helper.getNextJob('own')).moveToCompleted(1, 'own', false))
    await queue.rateLimit(100)
    await wakes(() => queue.add('limited', {}))
    await queue.pause()
    await queue.add('resumed', {})
    await wakes(() => queue.resume())
    await worker.pause()
    const abandoned = await queue.add('abandoned', {})
    await manual.getNextJob('own')
    await wakes(async () => worker.resume())
    seen.push(await abandoned.waitUntilFinished(events))
    const isListed = async () =>
      (await queue.getWorkers()).some((each) => each['rawname']!.endsWith(':w:idle'))
    await eventually('the worker to be listed', isListed)
    await worker.close()
    await eventually('the worker to leave the list', async () => !(await isListed()))
    return [...seen, await queue.removeOrphanedJobs()]
  } finally {
    await Promise.all([worker, manual, helper, events, flows, queue].map((each) => each.close()))
  }
}
