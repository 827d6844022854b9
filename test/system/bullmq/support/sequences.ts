// Generates sequences of BullMQ calls from a seed. A sequence is plain data that refers to jobs by
// their position, so it stays valid when steps or options are removed from it.

import type { JobType } from 'bullmq'
import { SeededPrng } from '../../../../lib/prng.ts'

export const QUEUES = ['a', 'b'] as const
export const STATES = [
  'waiting',
  'prioritized',
  'delayed',
  'active',
  'waiting-children',
  'completed',
  'failed',
] as const satisfies readonly JobType[]
export const DEDUPLICATION_IDS = ['d1', 'd2']

/** In the distant future, Redis orders delayed jobs imprecisely. */
export const START_MS = Date.UTC(2030, 0, 3, 0, 1)
/** Time advances by even multiples of this, and TTLs are odd ones, so no expiry is a close call. */
export const GRAIN_MS = 300_000

export interface Step {
  /** The receiver and its method, such as `job.promote`. */
  readonly call: string
  readonly queue: string
  /** The step's job is the nth of those in these states. The step is skipped if there is none. */
  readonly job?: readonly [states: string, nth: number] | undefined
  /** `$id` stands for the ID of the step's job, `$queue` for its queue, and `$error` for an Error. */
  readonly args: readonly unknown[]
}

export interface Sequence {
  readonly workerOptions: object
  readonly steps: readonly Step[]
}

/** Draws arguments. Each seed leaves some features out, so that the others meet more often. */
class Draw {
  readonly #prng: SeededPrng
  readonly #isEnabled = new Map<string, boolean>()
  /** Redis sorts the jobs of one millisecond by ID, which at equal width is their order of arrival. */
  #serial = 1000
  nowMs = START_MS

  constructor(seed: number) {
    this.#prng = new SeededPrng(seed)
  }

  below = (bound: number) => this.#prng.next(bound)
  oneOf = <T>(...values: readonly T[]) => values[this.below(values.length)]!
  some = <T>(max: number, make: () => T) => Array.from({ length: 1 + this.below(max) }, make)
  flag = () => this.below(2) === 0
  unique = (prefix: string) => `${prefix}${++this.#serial}`
  ttl = () => this.oneOf(1, 3, 5) * GRAIN_MS
  time = () => this.nowMs + this.oneOf(-3, -1, 1, 3) * GRAIN_MS
  token = () => (this.below(15) === 0 ? 'stranger' : 'owner')
  range = () => [this.oneOf(0, 0, 1, 2), this.oneOf(-1, -1, 0, 2, 50)]
  value = () => this.oneOf<unknown>({ n: this.below(99) }, [[], {}], 'é😀"', 0, 1.5, null, false)
  scheduler = () => this.oneOf('s1', 's2')
  deduplicationId = () => this.oneOf(...DEDUPLICATION_IDS)

  has(feature: string): boolean {
    if (!this.#isEnabled.has(feature)) this.#isEnabled.set(feature, this.below(3) > 0)
    return this.#isEnabled.get(feature)!
  }

  /** Keeps about one in `odds` of the fields that this seed uses. */
  subset(odds: number, fields: object): object {
    const kept = Object.entries(fields).filter(([name]) => this.has(name) && this.below(odds) === 0)
    return Object.fromEntries(kept)
  }

  retention(): object {
    const age = this.ttl() / 1000
    return this.oneOf<object>(
      { count: this.below(3) },
      { age },
      { age, count: 2 },
      // At a limit that is reached, Redis removes the newest of the old jobs, and raftbase the oldest.
      { age, limit: 50 },
    )
  }

  templateOptions(): object {
    return this.subset(3, {
      priority: this.oneOf(1, 2, 2 ** 21 - 1),
      lifo: true,
      attempts: this.oneOf(2, 3),
      backoff: { type: this.oneOf('fixed', 'exponential'), delay: GRAIN_MS },
      removeOnComplete: this.oneOf<unknown>(true, false, 1, this.retention()),
      removeOnFail: this.oneOf<unknown>(true, false, 1, this.retention()),
      keepLogs: 2,
      stackTraceLimit: 1,
    })
  }

  jobOptions(): object {
    return { ...this.templateOptions(), ...this.subset(3, { delay: this.ttl() }) }
  }

  loneOptions(): object {
    const modes = { extend: true, replace: true, reschedule: true, keepLastIfActive: true }
    const deduplication = {
      id: this.deduplicationId(),
      ...this.subset(2, { ttl: this.ttl(), ...modes }),
    }
    return {
      ...this.jobOptions(),
      ...this.subset(5, { jobId: this.oneOf('x', 'y/é', '__proto__') }),
      ...this.subset(2, { deduplication }),
    }
  }

  childOptions(): object {
    const onFailure = this.oneOf<object>(
      {},
      { failParentOnFailure: true },
      { continueParentOnFailure: true },
      { ignoreDependencyOnFailure: true },
      { removeDependencyOnFailure: true },
    )
    return { ...this.jobOptions(), ...onFailure }
  }

  flow(depthMax: number, depth = 0): object {
    const options = depth === 0 ? this.jobOptions() : this.childOptions()
    const hasChildren = depth === 0 || (depth < depthMax && this.below(3) === 0)
    return {
      name: 'node',
      queueName: this.oneOf('a', ...QUEUES),
      data: this.value(),
      opts: { ...options, jobId: this.unique('f') },
      ...(hasChildren && { children: this.some(2, () => this.flow(depthMax, depth + 1)) }),
    }
  }

  /** Each scheduler has its own second, because Redis would sort jobs of one time by their IDs. */
  schedule(): [id: string, repetition: object] {
    const second = this.oneOf(1, 2)
    const limits = this.subset(3, {
      limit: 2,
      startDate: this.time() - second,
      endDate: this.nowMs + this.ttl(),
    })
    const rule = this.flag()
      ? { every: this.ttl(), ...this.subset(3, { offset: 7000 * second }) }
      : {
          pattern: `${second}0 */20 * * * *`,
          ...this.subset(3, { tz: 'Asia/Kathmandu', immediately: true }),
        }
    return [`s${second}`, { ...rule, ...limits }]
  }

  advance(): number {
    const ms = this.oneOf(2, 2, 4) * GRAIN_MS
    this.nowMs += ms
    return ms
  }
}

type Row = readonly [weight: number, call: string, args?: (d: Draw) => unknown[], states?: string]

const ANY = STATES.join(' ')
const PARENT = { id: '$id', queue: '$queue' }
const PAGE = { cursor: 0, count: 100 }
const none = () => []
const finished = (d: Draw) => d.oneOf('completed', 'failed')

/** Every seed uses these calls. */
const BASIC: readonly Row[] = [
  [20, 'queue.add', (d) => ['job', d.value(), d.loneOptions()]],
  [30, 'worker.getNextJob', () => ['owner', { block: false }]],
  [15, 'job.moveToCompleted', (d) => [d.value(), d.token(), d.flag()], 'active'],
  [15, 'job.moveToFailed', (d) => ['$error', d.token(), d.flag()], 'active'],
  [6, 'test.advance', (d) => [d.advance()]],
  [3, 'program.restart'],
  [3, 'queue.resume'],
]

const OPTIONAL: readonly Row[] = [
  [
    3,
    'queue.addBulk',
    (d) => [d.some(3, () => ({ name: 'bulk', data: 1, opts: d.loneOptions() }))],
  ],
  [6, 'flows.add', (d) => [d.flow(2)]],
  [1, 'flows.addBulk', (d) => [d.some(2, () => d.flow(1))]],
  [
    4,
    'queue.add',
    (d) => ['child', {}, { ...d.childOptions(), parent: PARENT }],
    'active waiting-children',
  ],
  // A refused `add` would use up a job number only on Redis, and a refused `addBulk` does on both.
  [
    1,
    'queue.addBulk',
    (d) => [[{ name: 'adopted', opts: { ...d.childOptions(), jobId: 'x', parent: PARENT } }]],
    'waiting-children',
  ],
  [
    5,
    'queue.upsertJobScheduler',
    (d) => [
      ...d.schedule(),
      d.subset(1, { name: 'tick', data: d.value(), opts: d.templateOptions() }),
    ],
  ],
  [1, 'queue.removeJobScheduler', (d) => [d.scheduler()]],
  [1, 'queue.pause'],
  [1, 'queue.drain', (d) => [d.flag()]],
  [2, 'queue.clean', (d) => [d.oneOf(0, GRAIN_MS), 0, d.oneOf('paused', ...STATES)]],
  // In the other states, Redis' limit also counts the jobs that it keeps.
  [1, 'queue.clean', (d) => [d.oneOf(0, GRAIN_MS), 1 + d.below(2), finished(d)]],
  [1, 'program.obliterate', (d) => [{ force: d.flag(), count: d.oneOf(2, 1000) }]],
  [
    2,
    'queue.retryJobs',
    (d) => [d.subset(2, { state: finished(d), count: 2, timestamp: d.time() })],
  ],
  [1, 'queue.promoteJobs', (d) => [d.subset(2, { count: 2 })]],
  [4, 'queue.remove', (d) => ['$id', { removeChildren: d.flag() }], ANY],
  [1, 'queue.setGlobalConcurrency', (d) => [1 + d.below(3)]],
  [1, 'queue.removeGlobalConcurrency'],
  [1, 'queue.setGlobalRateLimit', (d) => [1 + d.below(4), d.ttl()]],
  [1, 'queue.removeGlobalRateLimit'],
  [1, 'queue.rateLimit', (d) => [d.ttl()]],
  [1, 'queue.removeRateLimitKey'],
  [1, 'queue.removeDeduplicationKey', (d) => [d.deduplicationId()]],
  [1, 'queue.removeDeprecatedPriorityKey'],
  // Redis trims approximately, so only a length that removes nothing has one right result.
  [1, 'queue.trimEvents', () => [100_000]],
  [2, 'job.moveToDelayed', (d) => [d.time(), d.token()], 'active'],
  [2, 'job.moveToWait', (d) => [d.token()], 'active'],
  [3, 'job.moveToWaitingChildren', (d) => [d.token()], 'active'],
  [1, 'job.extendLock', (d) => [d.token(), d.ttl()], 'active'],
  [1, 'worker.extendJobLocks', (d) => [['$id', 'none'], [d.token(), 'owner'], d.ttl()], 'active'],
  [2, 'job.promote', none, 'delayed'],
  [2, 'job.changeDelay', (d) => [d.oneOf(0, d.ttl())], 'delayed'],
  // With both options, Redis would sort the jobs by their IDs.
  [
    3,
    'job.changePriority',
    (d) => [d.flag() ? { priority: d.below(3) } : { lifo: true }],
    'waiting prioritized',
  ],
  [
    4,
    'job.retry',
    (d) => [finished(d), { resetAttemptsMade: d.flag(), resetAttemptsStarted: d.flag() }],
    'completed failed',
  ],
  [1, 'job.updateData', (d) => [d.value()], ANY],
  [1, 'job.updateProgress', (d) => [d.value()], ANY],
  [4, 'job.log', (d) => [d.unique('line ')], 'active'],
  [1, 'job.clearLogs', (d) => [d.below(2)], 'active'],
  [2, 'job.removeChildDependency', none, ANY],
  [1, 'job.removeUnprocessedChildren', none, 'waiting-children'],
  [1, 'job.removeDeduplicationKey', none, ANY],
  [1, 'job.getState', none, ANY],
  [1, 'job.getChildrenValues', none, ANY],
  [1, 'job.getIgnoredChildrenFailures', none, ANY],
  [1, 'job.getDependenciesCount', none, ANY],
  [
    1,
    'job.getDependencies',
    (d) => [d.subset(2, { processed: PAGE, unprocessed: PAGE, ignored: PAGE, failed: PAGE })],
    'waiting-children',
  ],
  [
    1,
    'queue.getDependencies',
    (d) => ['$id', d.oneOf('processed', 'pending'), 0, -1],
    'waiting-children',
  ],
  [1, 'flows.getFlow', () => [{ id: '$id', queueName: 'a' }], 'waiting-children'],
  [2, 'queue.getJobLogs', (d) => ['$id', ...d.range(), d.flag()], 'active'],
  [3, 'queue.getJobs', (d) => [d.some(2, () => d.oneOf(...STATES)), ...d.range(), d.flag()]],
  [1, 'queue.getJobCounts', (d) => d.oneOf([], ['wait', 'paused', 'repeat'])],
  [1, 'queue.getDelayedCount', (d) => [d.time()]],
  [1, 'queue.getCountsPerPriority', () => [[0, 1, 2]]],
  [2, 'queue.getMetrics', (d) => [finished(d), ...d.range()]],
  [1, 'queue.getMeta'],
  [1, 'queue.getGlobalConcurrency'],
  [1, 'queue.getGlobalRateLimit'],
  [2, 'queue.getRateLimitTtl', (d) => d.oneOf([], [1], [3])],
  [1, 'queue.getJobScheduler', (d) => [d.scheduler()]],
  [1, 'queue.getJobSchedulers', (d) => [...d.range(), d.flag()]],
  [1, 'queue.getJobSchedulersCount'],
  [1, 'queue.isPaused'],
  [1, 'queue.isMaxed'],
  [1, 'backend.isJobInState', (d) => [d.oneOf(...STATES), '$id'], ANY],
  [1, 'backend.isJobScheduler', (d) => [d.scheduler()]],
  [1, 'backend.isFinished', (d) => ['$id', d.flag()], 'completed failed'],
]

export function generate(seed: number, length: number): Sequence {
  const d = new Draw(seed)
  const rows = [...BASIC, ...OPTIONAL.filter(([, call]) => d.has(call))]
  const weighted = rows.flatMap((row) => Array.from({ length: row[0] }, () => row))
  const workerOptions = d.subset(2, {
    name: 'named',
    limiter: { max: 4, duration: GRAIN_MS },
    metrics: { maxDataPoints: d.oneOf(15, 100) },
    maxStalledCount: d.oneOf(0, 2),
    removeOnComplete: d.retention(),
    removeOnFail: d.retention(),
  })
  const steps = Array.from({ length }, (): Step => {
    const [, call, args = none, fitting] = d.oneOf(...weighted)
    // Some calls get a job in the wrong state, or one that has been removed.
    const states = d.below(6) === 0 ? d.oneOf(ANY, ANY, 'removed') : fitting
    const job = fitting === undefined ? undefined : ([states!, d.below(60)] as const)
    return { call, queue: d.oneOf('a', 'a', ...QUEUES), job, args: args(d) }
  })
  return { workerOptions, steps }
}
