// Tests what becomes of a running job when its cluster closes before its worker.

import { once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { Queue, Worker } from 'bullmq'
import { expect, onTestFinished, test } from 'vitest'
import { status } from '../../../../member/src/net/grpc/status.ts'
import { createBackend } from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { Program } from '../program.ts'

/** Returns once a worker runs the first of two jobs. The queue belongs to another program. */
async function running(work: (program: Program) => Promise<unknown>, attempts = 1) {
  const program = new Program()
  const options = { connection: {} }
  const queue = new Queue('q', options, createBackend(new Program(program.member).cluster))
  const jobs = await queue.addBulk(
    [1, 2].map((data) => ({ name: 'job', data, opts: { attempts } })),
  )
  const warnings: unknown[] = []
  const logger = { info() {}, warn: (...line: unknown[]) => void warnings.push(line) }
  const backend = createBackend(program.cluster, { logger })
  const worker = new Worker('q', () => work(program), options, backend)
  onTestFinished(async () => {
    await Promise.all([queue.close(), worker.close(true)])
  })
  await once(worker, 'active')
  const states = () => Promise.all(jobs.map((job) => job.getState()))
  return { program, worker, warnings, states }
}

const ABANDONED = [{ code: 'RAFTBASE_JOBS_ABANDONED' }, expect.stringContaining('bull:q (1)')]

test.each([
  ['completed', 'resolve', 1],
  ['failed', 'reject', 1],
  ['waiting', 'reject', 2],
] as const)(
  'close() waits until a job is %s, and no other starts',
  async (state, end, attempts) => {
    const work = Promise.withResolvers<unknown>()
    const { program, warnings, states } = await running(() => work.promise, attempts)
    const closed = Promise.all([program.cluster.close(), program.cluster.close()])
    await setImmediate()
    work[end](new Error('ended'))
    await closed
    expect([await states(), warnings]).toEqual([[state, 'waiting'], []])
  },
)

test('close() gives up a job that awaits it, and says so once', async () => {
  const { worker, warnings, states } = await running(({ cluster }) => cluster.close())
  await worker.close()
  expect([await states(), warnings]).toEqual([['active', 'waiting'], [ABANDONED]])
})

test('a job does not fail for good because close() takes its lock', async () => {
  const { program, worker, warnings, states } = await running(({ cluster }) =>
    cluster.lock('a', ({ signal }) => once(signal, 'abort').then(() => signal.throwIfAborted())),
  )
  const closed = worker.close()
  // Calls still work while the cluster closes, as they do during a handover.
  program.once('LeaseRevoke', (send) => closed.then(send))
  await Promise.all([program.cluster.close(), closed])
  expect([await states(), warnings]).toEqual([['active', 'waiting'], [ABANDONED]])
})

test('a closing worker reports a result that it could not store', async () => {
  const work = Promise.withResolvers<void>()
  const { program, worker, warnings } = await running(() => work.promise)
  const closed = worker.close()
  program.intercept = async () => ({ status: status('permissionDenied', 'refused') })
  work.resolve()
  await closed
  expect(warnings).toContainEqual(ABANDONED)
})

test('nothing waits for the jobs of a worker that was closed by force', async () => {
  const { program, worker, warnings } = await running(() => new Promise(() => {}))
  await worker.close(true)
  await program.cluster.close()
  expect(warnings).toEqual([])
})
