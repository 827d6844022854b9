// The clients of a run. A probe write goes out every 10 ms, whether or not earlier ones have
// returned. Workers put, delete and read a few keys in rounds. All operations are recorded in one
// history.

import { SeededPrng } from '../../../../lib/prng.ts'
import {
  History,
  type Operation,
  type Request,
} from '../../../../member/src/simulator/checkers/history.ts'
import { RestClient } from './rest-client.ts'

export interface LoadOptions {
  /** Returns the APIs to use in rotation. It is called again for each operation. */
  readonly endpoints: () => readonly { readonly name: string; readonly api: string }[]
  /** The interval between probes, or 0 for none. */
  readonly probeEveryMs: number
  readonly workers: number
  readonly keys: number
  readonly valueBytes: number
  readonly timeoutMs: number
  /** One out of this many reads by the workers is serializable. 0 means none. */
  readonly serializableOneIn: number
  /**
   * Free workers begin their operations together at this interval. With 0, each begins as soon as
   * it is free.
   */
  readonly roundMs: number
}

export const DEFAULT_LOAD: Omit<LoadOptions, 'endpoints'> = {
  probeEveryMs: 10,
  workers: 6,
  keys: 5,
  valueBytes: 0,
  timeoutMs: 5000,
  serializableOneIn: 4,
  roundMs: 2,
}

const PROBE_PREFIX = 'probe-'
/** The pause after an operation that did not succeed. */
const BACK_OFF_MS = 20

export interface Gap {
  readonly ms: number
  readonly fromMs: number
  readonly toMs: number
}

export class Load {
  readonly history = new History()
  readonly client = new RestClient()
  /** The size of the values that are written from now on. */
  valueBytes: number
  readonly #options: LoadOptions
  readonly #prng = new SeededPrng(7)
  /** The end time of each acknowledged operation, in order. */
  readonly #acknowledgedMs: number[] = []
  #timer: NodeJS.Timeout | undefined
  #workers: Promise<void>[] = []
  #running = 0
  #number = 0
  #stopped = false

  constructor(options: LoadOptions) {
    this.#options = options
    this.valueBytes = options.valueBytes
  }

  start(): void {
    const { probeEveryMs, workers } = this.#options
    if (probeEveryMs > 0) this.#timer = setInterval(() => this.#probe(), probeEveryMs)
    this.#workers = Array.from({ length: workers }, (_, i) => this.#work(`worker${i}`))
  }

  /** The number of operations that definitely succeeded. */
  get acknowledged(): number {
    return this.#acknowledgedMs.length
  }

  /** The number of operations that were acknowledged in the last second. */
  get rate(): number {
    const sinceMs = performance.now() - 1000
    return this.acknowledged - 1 - this.#acknowledgedMs.findLastIndex((atMs) => atMs < sinceMs)
  }

  get probes(): Operation[] {
    return this.history.operations.filter(({ client }) => client === 'probe')
  }

  /**
   * Returns the longest time between two consecutive acknowledged probes, the first of which ended
   * after `sinceMs`. If fewer than two were acknowledged, it returns the whole period, so that a
   * lack of measurements does not look like a gap of zero.
   */
  gap(sinceMs: number, untilMs = Number.POSITIVE_INFINITY): Gap {
    const ends = this.probes
      .filter(({ outcome }) => outcome.type === 'done')
      .map(({ endedMs }) => endedMs!)
      .filter((endMs) => endMs >= sinceMs && endMs <= untilMs)
      .toSorted((a, b) => a - b)
    if (ends.length < 2) {
      const toMs = Math.min(untilMs, performance.now())
      return { ms: toMs - sinceMs, fromMs: sinceMs, toMs }
    }
    let gap: Gap = { ms: 0, fromMs: sinceMs, toMs: sinceMs }
    for (let i = 1; i < ends.length; i++) {
      const ms = ends[i]! - ends[i - 1]!
      if (ms > gap.ms) gap = { ms, fromMs: ends[i - 1]!, toMs: ends[i]! }
    }
    return gap
  }

  /** The slowest operation that ended after `sinceMs`. */
  slow(sinceMs: number): Gap & { readonly operation: Operation | undefined } {
    let slowest: Operation | undefined
    for (const operation of this.history.operations) {
      if (operation.endedMs === undefined || operation.endedMs < sinceMs) continue
      if (slowest === undefined || tookMs(operation) > tookMs(slowest)) slowest = operation
    }
    const fromMs = slowest?.startedMs ?? sinceMs
    const toMs = slowest?.endedMs ?? sinceMs
    return { ms: toMs - fromMs, fromMs, toMs, operation: slowest }
  }

  /** Returns the operations with this outcome that ended after `sinceMs`. */
  withOutcome(type: 'done' | 'failed' | 'unknown', sinceMs = 0): Operation[] {
    return this.history.operations.filter(
      ({ outcome, endedMs }) =>
        outcome.type === type && endedMs !== undefined && endedMs >= sinceMs,
    )
  }

  /** Runs one operation and records it in the history. */
  async run(options: {
    client: string
    via: { readonly name: string; readonly api: string }
    request: Request
    timeoutMs?: number
  }): Promise<Operation> {
    const { client, via, request } = options
    const id = this.history.invoke({ client, via: via.name, request, nowMs: performance.now() })
    this.#running++
    const timeoutMs = options.timeoutMs ?? this.#options.timeoutMs
    const outcome = await this.client.run(via.api, request, timeoutMs)
    this.#running--
    const nowMs = performance.now()
    this.history.end(id, outcome, nowMs)
    if (outcome.type === 'done') this.#acknowledgedMs.push(nowMs)
    return this.history.operations[id]!
  }

  /**
   * Reads the probes' keys through one member, a thousand per request, and records a read of each.
   * Returns the revision at which each key was seen, as far as the member responded. Call it only
   * after `stop`, because the reads are recorded after they have ended.
   */
  async readProbes(via: {
    readonly name: string
    readonly api: string
  }): Promise<Map<string, number>> {
    const seen = new Map<string, number>()
    let page = await this.client.list(via.api, { prefix: PROBE_PREFIX })
    while (page !== undefined) {
      const { revision, keys, next } = page
      const nowMs = performance.now()
      for (const { key, ...kv } of keys) {
        const request = { type: 'get', key } as const
        const id = this.history.invoke({ client: 'reader', via: via.name, request, nowMs })
        this.history.end(id, { type: 'done', response: { type: 'get', revision, kv } }, nowMs)
        seen.set(key, revision)
      }
      if (next === undefined) break
      page = await this.client.list(via.api, { prefix: PROBE_PREFIX, after: next })
    }
    return seen
  }

  /** Stops the probes and workers, and resolves when all operations have ended. */
  async stop(): Promise<void> {
    clearInterval(this.#timer)
    this.#stopped = true
    await Promise.all(this.#workers)
    while (this.#running > 0) await new Promise((resolve) => setTimeout(resolve, 5))
  }

  close(): void {
    this.client.close()
  }

  #value(): string {
    const name = `v${this.#number++}`
    return name.padEnd(this.valueBytes, '.')
  }

  #endpoint(): { readonly name: string; readonly api: string } | undefined {
    const endpoints = this.#options.endpoints()
    return endpoints[this.#number % endpoints.length]
  }

  #probe(): void {
    const via = this.#endpoint()
    if (via === undefined) return
    const value = this.#value()
    const request: Request = { type: 'put', key: PROBE_PREFIX + value.slice(0, 12), value }
    void this.run({ client: 'probe', via, request })
  }

  async #work(client: string): Promise<void> {
    const { keys, serializableOneIn, roundMs } = this.#options
    while (!this.#stopped) {
      const via = this.#endpoint()
      if (via === undefined) {
        await new Promise((resolve) => setTimeout(resolve, 5))
        continue
      }
      const key = `key-${this.#prng.next(keys)}`
      const choice = this.#prng.next(10)
      const serializable = serializableOneIn > 0 && this.#prng.next(serializableOneIn) === 0
      this.#number++
      const request: Request =
        choice < 4
          ? { type: 'put', key, value: this.#value() }
          : choice < 5
            ? { type: 'delete', key }
            : { type: 'get', key, serializable }
      const { outcome } = await this.run({ client, via, request })
      const untilRoundMs = roundMs === 0 ? 0 : roundMs - (performance.now() % roundMs)
      const waitMs = outcome.type === 'done' ? untilRoundMs : Math.max(untilRoundMs, BACK_OFF_MS)
      if (waitMs > 0) await new Promise((resolve) => setTimeout(resolve, waitMs))
    }
  }
}

function tookMs({ startedMs, endedMs }: Operation): number {
  return endedMs! - startedMs
}
