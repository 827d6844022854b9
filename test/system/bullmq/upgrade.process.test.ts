// A rolling deploy and its rollback, with the backend of a release beside today's.

import { dirname, join } from 'node:path'
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq'
import { expect, onTestFinished, test } from 'vitest'
import * as current from '../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { startTestCluster } from '../../../member/src/sdk/testing/testing.ts'
import { eventually } from '../../support/eventually.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { checkOutRelease } from '../../support/released.ts'

const OPTIONS = { connection: {} }
const VERSIONS = ['0.5.0', '0.6.0', '0.7.0'] as const

function own<T extends { close(): Promise<void> }>(object: T): T {
  onTestFinished(() => object.close())
  return object
}

test.for(IS_NIGHTLY ? VERSIONS : VERSIONS.slice(-1))(
  'programs of %s and of today complete each job of one queue once',
  async (version, { skip }) => {
    const release = (await checkOutRelease(version)) ?? skip()
    onTestFinished(() => release.remove())
    const old: typeof current = await import(
      join(dirname(release.library), 'adapters/bullmq/bullmq.ts')
    )
    const cluster = await startTestCluster()
    onTestFinished(() => cluster.close())
    const added: unknown[] = []
    const completed: unknown[] = []
    const errors: Error[] = []
    // Each backend acts as a program of its own.
    const produce = async ({ createBackend }: typeof current) => {
      const backend = createBackend(cluster)
      const [queue, flows] = [new Queue('q', OPTIONS, backend), new FlowProducer(OPTIONS, backend)]
      const node = { name: 'job', queueName: 'q', data: 'a "line"\n'.repeat(50) }
      for (let i = 0; i < 10; i++) {
        const jobs = await queue.addBulk(
          Array.from({ length: 20 }, (_, n) => ({
            ...node,
            opts: { priority: n % 3, delay: n % 2 },
          })),
        )
        const { job, children } = await flows.add({ ...node, children: [node] })
        added.push(...[...jobs, job, children![0]!.job].map(({ id }) => id))
      }
      await Promise.all([queue.close(), flows.close()])
    }
    const work = ({ createBackend }: typeof current, name: string) =>
      own(
        new Worker(
          'q',
          async (job) => job.data,
          { ...OPTIONS, name, concurrency: 10 },
          createBackend(cluster),
        ),
      )
        .on('completed', ({ id }) => completed.push(id))
        .on('error', (error) => errors.push(error))
    const heard = [old, current].map(({ createBackend }) => {
      const ids: unknown[] = []
      own(new QueueEvents('q', { ...OPTIONS, lastEventId: '0-0' }, createBackend(cluster))).on(
        'completed',
        ({ jobId }) => ids.push(jobId),
      )
      return ids
    })
    const allDone = () =>
      eventually('all jobs to complete', () =>
        [completed, ...heard].every(({ length }) => length >= added.length),
      )
    const checkpointed = () =>
      eventually(
        'a checkpoint',
        async () =>
          (await cluster.kv.list({ prefix: 'machine/bullmq/journal/entry/' }).next()).done,
      )

    await produce(old)
    const oldQueue = own(new Queue('q', OPTIONS, old.createBackend(cluster)))
    await oldQueue.resume().then(checkpointed)
    const workers = [work(current, 'new'), work(old, 'old'), work(current, 'other')]
    await Promise.all([produce(old), produce(current)]).then(allDone)
    await Promise.all(workers.map((worker) => worker.close()))
    await produce(current)
    work(old, 'rollback')
    await allDone()

    expect(errors).toEqual([])
    for (const ids of [completed, ...heard])
      expect(ids.map(String).toSorted()).toEqual(added.map(String).toSorted())
    const jobs = await oldQueue.getCompleted()
    expect(jobs.filter((job) => job.returnvalue === job.data)).toHaveLength(added.length)
    expect(new Set(jobs.map((job) => job.processedBy))).toEqual(
      new Set(['new', 'old', 'other', 'rollback']),
    )
  },
)
