// Runs a load as a closed or an open loop. A closed loop sends a call whenever one ends, and finds
// a system's peak throughput. An open loop sends at planned times and measures each latency from
// the planned time, so a system that stalls cannot hide the calls that it delayed.

import { WrongResult } from '../errors.ts'
import { Histogram, type Percentiles } from '../statistics.ts'
import { type Channel, OK, type Receiver, RESOURCE_EXHAUSTED } from './channel.ts'
import type { Workload } from './workloads.ts'

/**
 * If no call ends for this long, the connections are closed and the open calls count as unknown.
 */
const SILENCE_MS_MAX = 30_000
/**
 * Timers are accurate to a millisecond, and a sleeping thread to about this. The rest of a wait is
 * spent spinning.
 */
const SPIN_MS = 0.25
/** Both systems shed load with this message. Such a call is retried, and its latency keeps running. */
const OVERLOADED = 'etcdserver: too many requests'
const RETRY_DELAY_MS = 10
const RETRYING_MS_MAX = 30_000

export interface LoadOptions {
  readonly channels: readonly Channel[]
  readonly workload: Workload
  /** The number of calls in flight over all channels. */
  readonly inFlight: number
  /** Sending ends when the first of these three conditions is met. */
  readonly seconds?: number
  readonly calls?: number
  readonly until?: () => boolean
  /** Both times are values of `performance.now()`. */
  readonly onAcknowledged?: (plannedMs: number, nowMs: number) => void
  /** Makes the loop open. A call that is due while `inFlight` calls are outstanding waits. */
  readonly perSecond?: number
}

export interface LoadResult {
  /** The time from the first call to the end of the last. */
  readonly seconds: number
  readonly acknowledged: number
  /** How often a call was sent again after the server had shed it. */
  readonly retries: number
  /** Calls that definitely had no effect. */
  readonly refused: number
  /** Calls that failed in any other way. */
  readonly unknown: number
  readonly firstFailure?: string | undefined
  /** The latencies of all calls that were sent, whatever their outcome. */
  readonly latencyMs: Percentiles
  /**
   * The p99 of how long after its planned time a call was sent. The latencies include this delay.
   */
  readonly sentLateMs?: number
  readonly generatorCpuUsPerCall: number
}

/**
 * Runs the load. Rejects with WrongResult if the workload rejects a response. Failed calls are only
 * counted.
 */
export function runLoad(options: LoadOptions): Promise<LoadResult> {
  return new Load(options).run()
}

interface Slot {
  readonly channel: Channel
  tag: number
  plannedMs: number
  isAnswered: boolean
}

class Load implements Receiver {
  readonly #options: LoadOptions
  readonly #slots: readonly Slot[]
  /** A ring of the free slots, so that calls go to all channels in turn. */
  readonly #free: Uint32Array
  readonly #latency = new Histogram()
  readonly #lateness = new Histogram()
  readonly #done = Promise.withResolvers<void>()
  readonly #sleeper = new Int32Array(new SharedArrayBuffer(4))
  readonly #startMs = performance.now()
  #sent = 0
  #ended = 0
  #acknowledged = 0
  #retries = 0
  #refused = 0
  #firstFailure: string | undefined
  #error: Error | undefined
  #isOver = false
  #hasTimer = false

  constructor(options: LoadOptions) {
    const { channels, inFlight } = options
    this.#options = options
    this.#slots = Array.from({ length: inFlight }, (_, i) => {
      return { channel: channels[i % channels.length]!, tag: 0, plannedMs: 0, isAnswered: false }
    })
    this.#free = Uint32Array.from(this.#slots.keys())
  }

  async run(): Promise<LoadResult> {
    const cpuBefore = process.cpuUsage()
    let endedBefore = -1
    const watchdog = setInterval(() => {
      if (this.#ended === endedBefore && this.#sent > this.#ended) {
        this.#isOver = true
        this.#firstFailure ??= `no answer for ${SILENCE_MS_MAX} ms`
        for (const channel of this.#options.channels) channel.close()
      }
      endedBefore = this.#ended
    }, SILENCE_MS_MAX)
    this.#advance(this.#startMs)
    await this.#done.promise
    clearInterval(watchdog)
    if (this.#error !== undefined) throw this.#error
    const { user, system } = process.cpuUsage(cpuBefore)
    return {
      seconds: (performance.now() - this.#startMs) / 1000,
      acknowledged: this.#acknowledged,
      retries: this.#retries,
      refused: this.#refused,
      unknown: this.#ended - this.#acknowledged - this.#refused,
      firstFailure: this.#firstFailure,
      latencyMs: this.#latency.percentiles(),
      sentLateMs: this.#lateness.percentiles().p99,
      generatorCpuUsPerCall: (user + system) / Math.max(1, this.#sent),
    }
  }

  onMessage(index: number, bytes: Buffer, start: number, end: number): void {
    const slot = this.#slots[index]!
    slot.isAnswered = true
    try {
      this.#options.workload.check(slot.tag, bytes, start, end)
    } catch (error) {
      this.#abort(error as Error)
    }
  }

  onEnd(index: number, status: number, message: string): void {
    const slot = this.#slots[index]!
    const nowMs = performance.now()
    if (message === OVERLOADED && nowMs - slot.plannedMs < RETRYING_MS_MAX) {
      this.#retryLater(index)
      return
    }
    this.#free[this.#ended++ % this.#free.length] = index
    this.#latency.add(nowMs - slot.plannedMs)
    if (status === OK) {
      if (!slot.isAnswered) this.#abort(new WrongResult('a call succeeded without an answer'))
      this.#acknowledged++
      this.#options.onAcknowledged?.(slot.plannedMs, nowMs)
    } else {
      const { writes = [] } = this.#options.workload
      if (status === RESOURCE_EXHAUSTED) this.#refused++
      else for (const keys of writes) keys.mayBeNewer = true
      this.#firstFailure ??= `status ${status}: ${message}`
    }
    this.#advance(nowMs)
  }

  #retryLater(index: number): void {
    const { workload } = this.#options
    const { channel, tag } = this.#slots[index]!
    this.#retries++
    setTimeout(() => {
      workload.next(tag)
      channel.call(workload.path, workload.request, this, index)
    }, RETRY_DELAY_MS)
  }

  #abort(error: Error): void {
    this.#error ??= error
    this.#isOver = true
  }

  /** Sends the calls that are due. */
  #advance(nowMs: number): void {
    const options = this.#options
    while (!this.#isOver) {
      const plannedMs =
        options.perSecond === undefined
          ? nowMs
          : this.#startMs + (this.#sent * 1000) / options.perSecond
      this.#isOver =
        plannedMs >= this.#startMs + (options.seconds ?? Infinity) * 1000 ||
        this.#sent === options.calls ||
        options.until?.() === true
      if (this.#isOver) break
      if (plannedMs > nowMs) {
        this.#wake(plannedMs, nowMs)
        return
      }
      if (this.#sent - this.#ended < options.inFlight) this.#send(plannedMs, nowMs)
      else return
    }
    if (this.#sent === this.#ended) this.#done.resolve()
  }

  #send(plannedMs: number, nowMs: number): void {
    const { workload } = this.#options
    const index = this.#free[this.#sent % this.#free.length]!
    const slot = this.#slots[index]!
    try {
      slot.tag = workload.next()
    } catch (error) {
      this.#abort(error as Error)
      return
    }
    slot.plannedMs = plannedMs
    slot.isAnswered = false
    this.#sent++
    this.#lateness.add(nowMs - plannedMs)
    slot.channel.call(workload.path, workload.request, this, index)
  }

  /**
   * Wakes the loop at the planned time. A late timer would dominate a short latency. With one call
   * at a time no response can arrive meanwhile, so the thread can sleep instead.
   */
  #wake(plannedMs: number, nowMs: number): void {
    const isExact = this.#options.inFlight === 1
    if (this.#hasTimer || (isExact && this.#sent > this.#ended)) return
    this.#hasTimer = true
    const onTime = () => {
      this.#hasTimer = false
      this.#advance(performance.now())
    }
    if (!isExact) {
      setTimeout(onTime, plannedMs - nowMs)
      return
    }
    setImmediate(() => {
      Atomics.wait(this.#sleeper, 0, 0, Math.max(0, plannedMs - performance.now() - SPIN_MS))
      while (performance.now() < plannedMs) continue
      onTime()
    })
  }
}
