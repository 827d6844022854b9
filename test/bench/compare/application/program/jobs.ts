// Adds BullMQ jobs while three workers complete them. A run ends when its last job is completed.

import { randomUUID } from 'node:crypto'
import { type ConnectionOptions, Queue, Worker } from 'bullmq'
import { messageOf, SpoiledRun, WrongResult } from '../../errors.ts'
import { closedLoop, type Load } from '../closed-loop.ts'
import { IN_FLIGHT, VALUE_BYTES } from '../protocol.ts'

const WORKERS = 3
const CONCURRENCY = 32
/** Each lane may be this many jobs ahead of the workers, so they stay busy and are not outrun. */
const BACKLOG_PER_LANE = 16

export async function jobs(connection: ConnectionOptions): Promise<Load> {
  const name = randomUUID()
  const pending = new Map<string, () => void>()
  const lanes = Array.from({ length: IN_FLIGHT }, (): Promise<void>[] => [])
  let failure: Error | undefined
  const fail = (error: unknown) => {
    failure ??= error instanceof WrongResult ? error : new SpoiledRun(messageOf(error))
    for (const resolve of pending.values()) resolve()
  }
  const completed = (text: string) => {
    pending.get(text)?.()
    if (!pending.delete(text))
      fail(new WrongResult(`job ${text} is unknown or was completed twice`))
  }
  const queue = new Queue<string>(name, { connection }).on('error', fail)
  const workers = Array.from({ length: WORKERS }, () =>
    new Worker<string>(name, async () => {}, { connection, concurrency: CONCURRENCY })
      .on('completed', ({ data }) => completed(data))
      .on('failed', (_job, error) => fail(error))
      .on('error', fail),
  )
  await Promise.all([queue, ...workers].map((each) => each.waitUntilReady()))
  const call: Load['call'] = async (lane, step) => {
    await lanes[lane]![step % BACKLOG_PER_LANE]
    if (failure !== undefined) throw failure
    const text = `${lane} ${step}`.padEnd(VALUE_BYTES, '.')
    lanes[lane]![step % BACKLOG_PER_LANE] = new Promise((resolve) => pending.set(text, resolve))
    await queue.add('job', text, { removeOnComplete: true })
  }
  return {
    call,
    async run(seconds) {
      const startMs = performance.now()
      const { calls } = await closedLoop(call, { seconds })
      await Promise.all(lanes.flat())
      return { calls, seconds: (performance.now() - startMs) / 1000 }
    },
    async check() {
      if (failure !== undefined) throw failure
      const left = await queue.getJobCountByTypes()
      if (left !== 0) throw new WrongResult(`${left} jobs are left in the queue`)
    },
    close: async () => {
      await Promise.all([...workers, queue].map((each) => each.close()))
    },
  }
}
