// Plays the steps of a sequence on one backend through BullMQ's classes, and reports everything that
// a program could see afterwards. The caller owns the clock.

import type * as Bullmq from 'bullmq'
import { DEFINED_PART, definedEvents, type Lists, mustSkip, roundTtl } from './known-differences.ts'
import { DEDUPLICATION_IDS, GRAIN_MS, QUEUES, STATES, type Step } from './sequences.ts'

export interface Store {
  readonly bullmq: typeof Bullmq
  /** Returns the backend of one more program. */
  newFactory(): Bullmq.BackendFactory
  /** Tells a store with a clock of its own that `Date` has jumped. */
  advance?(ms: number): Promise<void>
  close(): Promise<void>
}

const RETURN_THE_NEXT_JOB = ['job.moveToCompleted', 'job.moveToFailed', 'worker.getNextJob']

const idOf = (item: { id?: string; job?: { id: string } }) =>
  JSON.stringify(item?.job?.id ?? item?.id ?? item)

/** Returns the value as JSON data, in which Redis' unordered sets are sorted. */
function plain(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value ?? null), (key, field) =>
    ['unprocessed', 'failed', 'items', 'jobs', 'children'].includes(key) && Array.isArray(field)
      ? field.toSorted((left, right) => idOf(left).localeCompare(idOf(right)))
      : field,
  )
}

const OPTIONS = { connection: {} }

function startProgram(store: Store, name: string, workerOptions: object) {
  const { Queue, Worker, FlowProducer } = store.bullmq
  const factory = store.newFactory()
  const manual = { ...OPTIONS, lockDuration: 3 * GRAIN_MS, stalledInterval: 1, ...workerOptions }
  return {
    queue: new Queue(name, OPTIONS, factory),
    worker: new Worker(name, null, manual, factory),
    flows: new FlowProducer(OPTIONS, factory),
  }
}

/** One program makes the calls, and another observes, so that it does not fill the first's cache. */
class QueuePlayer {
  readonly #start: () => ReturnType<typeof startProgram>
  readonly #observer: ReturnType<typeof startProgram>['queue']
  readonly #jobs = new Map<string, { state: string; json: Bullmq.JobJson }>()
  #program: ReturnType<typeof startProgram>
  #lastEventId = '0-0'
  /** These jobs have been given children outside of a flow. */
  readonly #parentIds = new Set<unknown>()
  #lists: Lists = {}
  #marks = 0

  constructor(store: Store, name: string, workerOptions: object) {
    this.#start = () => startProgram(store, name, workerOptions)
    this.#program = this.#start()
    this.#observer = new store.bullmq.Queue(
      name,
      { ...OPTIONS, skipMetasUpdate: true },
      store.newFactory(),
    )
  }

  async ready(): Promise<void> {
    const parts = [this.#observer, ...Object.values(this.#program)]
    await Promise.all(parts.map((each) => each.waitUntilReady()))
    await this.#program.queue.getVersion()
  }

  async restart(): Promise<void> {
    await Promise.all(Object.values(this.#program).map((each) => each.close()))
    this.#program = this.#start()
    await this.ready()
  }

  /** Redis recovers several stalled jobs in no defined order, so only one is left to stall. */
  async renewLocksButOne(ms: number): Promise<void> {
    const ids = await this.#observer.getRanges(['active'], 1, -1, true)
    if (ids.length > 0)
      await this.#program.worker.extendJobLocks(
        ids,
        ids.map(() => 'owner'),
        ms,
      )
  }

  async obliterate(options: Bullmq.ObliterateOpts): Promise<void> {
    const { queue } = this.#program
    await queue.obliterate(options)
    this.#lastEventId = '0-0'
    // Redis leaves these behind.
    await queue.removeRateLimitKey()
    for (const id of DEDUPLICATION_IDS) await queue.removeDeduplicationKey(id)
  }

  get isCorrupt(): boolean {
    const ids = Object.values(this.#lists).flat()
    return new Set(ids).size < ids.length
  }

  /** Returns the call as text, and its result or error. */
  async play(step: Step): Promise<{ text: string; result: unknown } | undefined> {
    const job = step.job && this.#pick(...step.job)
    if (step.job !== undefined && job === undefined) return undefined
    if (mustSkip(step, job?.id, this.#lists)) return undefined
    const error = Object.assign(new Error('no luck'), { stack: 'a stack' })
    const placeholders = new Map<unknown, unknown>([
      ['$id', job?.id],
      ['$queue', this.#observer.qualifiedName],
      ['$error', error],
    ])
    const json = JSON.stringify(step.args)
    const args = JSON.parse(json, (_, value) => placeholders.get(value) ?? value)
    const text = `${step.queue}: ${step.call}(${json.slice(1, -1)})${job ? ` with job ${job.id}` : ''}`
    if (step.call.startsWith('queue.add')) this.#parentIds.add(job?.id)
    const result = await this.#call(step.call, job, args).catch(({ name, message, code }) => ({
      error: { name, message, code },
    }))
    return { text, result: plain(result) }
  }

  #pick(states: string, nth: number): Bullmq.Job | undefined {
    const fitting = [...this.#jobs.values()].filter(({ state }) =>
      states.split(' ').includes(state),
    )
    const picked = fitting[nth % fitting.length]
    return picked && this.#jobOf(picked.json)
  }

  /** The job belongs to the worker, whose options apply when it finishes. */
  #jobOf(json: Bullmq.JobJson): Bullmq.Job {
    return this.#program.worker['createJob'](json, json.id)
  }

  async #call(call: string, job: Bullmq.Job | undefined, args: unknown[]): Promise<unknown> {
    const { worker } = this.#program
    const [name, method] = call.split('.') as [string, string]
    const receiver = { ...this.#program, job, program: this, backend: worker.getBackend() }[name]!
    // `getNextJob` would hide the backend's advice on how long to wait.
    const result =
      call === 'worker.getNextJob'
        ? await worker.getBackend().moveToActive('owner', worker.opts.name)
        : await Reflect.apply(Reflect.get(receiver, method), receiver, args)
    if (!RETURN_THE_NEXT_JOB.includes(call)) return DEFINED_PART[call]?.(result as never) ?? result
    const [data, id, limitedMs, dueMs] = Array.isArray(result) ? result : []
    const next = await worker['nextJobFromJobData'](data, id, 'owner')
    // After a failure with a backoff, Redis leaves that advice to the next fetch.
    if (call === 'job.moveToFailed') return { next }
    return { next, limitedMs: roundTtl(limitedMs ?? 0), dueMs: dueMs ?? 0 }
  }

  async observe(lastCall = ''): Promise<unknown> {
    const queue = this.#observer
    for (const known of this.#jobs.values()) known.state = 'removed'
    const [lists, schedulers, holders, events] = await Promise.all([
      Promise.all(STATES.map((state) => queue.getRanges([state], 0, -1, true))),
      queue.getJobSchedulers(),
      Promise.all(DEDUPLICATION_IDS.map((id) => queue.getDeduplicationJobId(id))),
      this.#newEvents(),
    ])
    this.#lists = Object.fromEntries(STATES.map((state, index) => [state, lists[index]!]))
    const found = await Promise.all(
      lists.flatMap((ids, index) => ids.map((id) => this.#read(id, STATES[index]!))),
    )
    for (const { id, state, json } of found) if (json) this.#jobs.set(id, { state, json })
    return plain({
      states: Object.fromEntries(STATES.map((state, index) => [state, lists[index]!.join(' ')])),
      ...Object.fromEntries(
        found.map(({ id, json, children }) => [
          `job ${id}`,
          json && { ...this.#jobOf(json).toJSON(), children },
        ]),
      ),
      schedulers,
      holders,
      events: definedEvents(events, lastCall).join('; '),
    })
  }

  async #read(id: string, state: string) {
    const backend = this.#observer.getBackend()
    const [json, children] = await Promise.all([
      backend.getJobData(id),
      id.startsWith('f') || this.#parentIds.has(id) ? backend.getDependencies(id, {}) : undefined,
    ])
    return { id, state, json: json && { ...json, id }, children }
  }

  /** Publishes a mark and reads up to it, so that it never has to wait for more events. */
  async #newEvents(): Promise<string[]> {
    const backend = this.#observer.getBackend()
    const mark = `mark${++this.#marks}`
    await this.#program.queue.getBackend().publishEvent({ event: mark }, 100_000)
    const events: string[] = []
    for (;;) {
      const read = await backend.readEvents(this.#lastEventId, 20_000)
      if (!read) throw new Error(`the event ${mark} did not arrive`)
      for (const [id, fields] of read[0]![1]) {
        this.#lastEventId = id
        if (fields.includes(mark)) return events
        const pairs = fields.flatMap((name, i) => (i % 2 === 0 ? `${name}=${fields[i + 1]}` : []))
        events.push(pairs.toSorted().join(' '))
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#observer, ...Object.values(this.#program)].map((each) => each.close()))
  }
}

export class Player {
  readonly store: Store
  readonly #queues: ReadonlyMap<string, QueuePlayer>

  constructor(store: Store, workerOptions: object) {
    this.store = store
    this.#queues = new Map(
      QUEUES.map((name) => [name, new QueuePlayer(store, name, workerOptions)]),
    )
  }

  async ready(): Promise<void> {
    for (const queue of this.#queues.values()) await queue.ready()
  }

  /** Returns true if a job was in two states at the last observation. */
  get isCorrupt(): boolean {
    return [...this.#queues.values()].some((queue) => queue.isCorrupt)
  }

  play(step: Step): ReturnType<QueuePlayer['play']> {
    return this.#queues.get(step.queue)!.play(step)
  }

  async observe(lastCall = ''): Promise<object> {
    const views = [...this.#queues].map(async ([name, queue]) => [
      name,
      await queue.observe(lastCall),
    ])
    return Object.fromEntries(await Promise.all(views))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#queues.values()].map((queue) => queue.close()))
    await this.store.close()
  }
}
