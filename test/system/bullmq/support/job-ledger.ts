// Adds jobs of several kinds during a fault, and afterwards compares three accounts of them: what
// `add` acknowledged, what the workers reported, and what the queue holds.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { FlowProducer, Queue, QueueEvents } from 'bullmq'
import { createBackend } from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { connect, RaftbaseError } from '../../../../member/src/sdk/index.ts'
import { eventually } from '../../../support/eventually.ts'
import type { ProcessCluster } from '../../../support/process-cluster.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { endpointsOf } from './members.ts'

export const WORKER_PROGRAM = join(import.meta.dirname, 'worker-program.ts')

function repeated(values: readonly unknown[]): unknown[] {
  const seen = new Set()
  return values.filter((value) => seen.size === seen.add(value).size)
}

export class JobLedger {
  readonly queue
  readonly workers: TestProcess[] = []
  /** The codes of the additions that failed, by their tag. */
  readonly failures = new Map<string, string>()
  readonly #cluster: ProcessCluster
  readonly #client
  readonly #flows
  readonly #events
  readonly #acknowledged: string[] = []
  readonly #announced: string[] = []
  #producers: Promise<unknown> | undefined
  #isProducing = false

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster
    this.#client = connect({ endpoints: endpointsOf(cluster) })
    const backend = createBackend(this.#client)
    const options = { connection: {} }
    this.queue = new Queue('ledger', options, backend)
    this.#flows = new FlowProducer(options, backend)
    this.#events = new QueueEvents('ledger', { ...options, lastEventId: '0-0' }, backend)
    this.#events.on('completed', ({ jobId }) => this.#announced.push(jobId))
  }

  startWorker(): TestProcess {
    const env = { ...process.env, ENDPOINTS: endpointsOf(this.#cluster).join() }
    const worker = TestProcess.fork([WORKER_PROGRAM], { env })
    this.workers.push(worker)
    return worker
  }

  startProducing(): void {
    this.#isProducing = true
    let count = 0
    const produce = async () => {
      while (this.#isProducing) await Promise.all([this.#add(count++), sleep(100)])
    }
    this.#producers = Promise.all([produce(), produce(), produce()])
  }

  async #add(n: number): Promise<void> {
    const tag = `${n}`
    // A parent reads its children's results, which can fail during a fault.
    const node = (name: string) => ({
      name,
      queueName: 'ledger',
      data: { tag: name === 'parent' ? tag : `${tag} ${name}` },
      opts: { attempts: name === 'parent' ? 100 : 1 },
    })
    const kinds = [
      () => this.queue.add('plain', { tag }),
      () => this.queue.add('delayed', { tag }, { delay: 300 }),
      () => this.queue.add('prioritized', { tag }, { priority: 1 + (n % 3) }),
      () => this.queue.add('flaky', { tag }, { attempts: 2, backoff: 100 }),
      () => this.#flows.add({ ...node('parent'), children: [node('left'), node('right')] }),
    ]
    try {
      await kinds[n % kinds.length]!()
      this.#acknowledged.push(tag)
    } catch (error) {
      if (!(error instanceof RaftbaseError)) throw error
      this.failures.set(tag, error.code)
    }
  }

  get acknowledged(): readonly string[] {
    return [...this.#acknowledged]
  }

  get output(): string {
    return [...this.#cluster.members, ...this.workers].map(({ output }) => output).join('')
  }

  /** Resolves once each of the workers has completed more jobs. */
  async progress(workers: readonly { output: string }[]): Promise<void> {
    const counts = () => workers.map(({ output }) => output.split('\ncompleted ').length)
    const before = counts()
    await eventually(
      'each worker to complete jobs',
      () => counts().every((count, i) => count > before[i]! + 5),
      {
        explain: () => workers.map(({ output }) => output.slice(-1000)).join('\n---\n'),
      },
    )
  }

  /** Stops adding, waits until the queue is empty, and returns every violation. */
  async audit(acknowledged: readonly string[] = this.#acknowledged): Promise<string[]> {
    this.#isProducing = false
    await this.#producers
    let counts = {}
    const isDone = async () => {
      const { completed, failed, ...open } = await this.queue.getJobCounts()
      counts = { completed, failed, ...open, announced: this.#announced.length }
      return (
        Object.values(open).every((count) => count === 0) && this.#announced.length >= completed!
      )
    }
    await eventually('all jobs to finish', isDone, { explain: () => JSON.stringify(counts) })
    const jobs = await this.queue.getCompleted()
    const tags: string[] = jobs.map(({ data }) => data.tag)
    const stored = new Set(jobs.map(({ id, returnvalue }) => `completed ${id} ${returnvalue}`))
    const reported = this.output.match(/^(completed|premature) .*(?=\n)/gm) ?? []
    const violations = {
      lost: acknowledged.filter((tag) => !tags.includes(tag)),
      'added twice': repeated(tags),
      'added although refused': tags.filter(
        (tag) => (this.failures.get(tag) ?? 'OUTCOME_UNKNOWN') !== 'OUTCOME_UNKNOWN',
      ),
      // Each run has its own result, so a second completion is a report that the queue lacks.
      'reported but not stored': reported.filter((line) => !stored.has(line)),
      'announced twice': repeated(this.#announced),
      failed: (await this.queue.getFailed()).map(({ id, failedReason }) => `${id} ${failedReason}`),
    }
    return Object.entries(violations).flatMap(([what, items]) =>
      items.map((item) => `${what}: ${String(item)}`),
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.workers) child.kill('SIGKILL')
    this.#isProducing = false
    await this.#producers
    await Promise.all([this.queue.close(), this.#flows.close(), this.#events.close()])
    await this.#client.close()
  }
}
