// A worker claims one job at a time, runs it and reports the outcome.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Job, Queue } from './queue.ts'

const LEASE_MS = Number(process.env['LEASE_MS'] ?? 10_000)
const IDLE_MS = 200

/** Your work goes here. This one takes `ms` milliseconds and fails its first `failures` attempts. */
async function perform({ payload, attempts }: Job, signal: AbortSignal): Promise<void> {
  const { ms = 0, failures = 0 } = payload as { ms?: number; failures?: number }
  await sleep(ms, undefined, { signal })
  if (attempts <= failures) throw new Error(`attempt ${attempts} failed`)
}

/** Returns once `stopping` has aborted and the current job is finished. */
export async function runWorker(queue: Queue, stopping: AbortSignal): Promise<void> {
  while (!stopping.aborted) {
    try {
      // Reading first keeps idle workers from writing to the log.
      if (await queue.read(({ lists }) => lists.ready.size > 0)) await runNextJob(queue)
      else await sleep(IDLE_MS)
    } catch (error) {
      // Nothing is lost: a job that this worker may have claimed returns when its lease expires.
      console.error(`the queue is unavailable: ${String(error)}`)
      await sleep(IDLE_MS)
    }
  }
}

async function runNextJob(queue: Queue): Promise<void> {
  const job = await queue.propose({ type: 'claim', leaseMs: LEASE_MS })
  if (job === undefined) return
  const outcome = await perform(job, AbortSignal.timeout(LEASE_MS)).then(
    () => ({}),
    (error: unknown) => ({ error: String(error).slice(0, 200) }),
  )
  const { id, token } = job
  const finished = await queue.propose({ type: 'finish', id, token, ...outcome })
  console.log(`job ${id}, token ${token}: ${finished?.status ?? 'too late'}`)
}
