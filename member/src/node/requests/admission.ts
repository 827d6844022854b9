// Which requests of clients begin, which wait for others to end, and which are refused before anything of them is read
// (docs/decisions/network.md#0026). So many are carried out at a time; the others wait in line. A burst may wait longer than a line that does
// not go away: then what waits would only make what comes later wait as well. How many are carried out follows from how long a
// linearizable read of nothing takes at the moment, in which everything has its part but the disk: event loops that turn
// slowly, here, on the leader or on a majority, and what has to be applied first. A slow disk makes requests wait without
// being any work, and fewer of them would not make it faster. Each confined user waits in a line of its own, and
// the lines take turns, so that one user's flood neither delays the others nor gets them refused.

import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'
import type { AdmissionLimits } from '../../config/limits.ts'

/** How often those that wait are looked at. */
const SWEEP_MS = 20
/** Between measurements, while there is anything to measure. */
const MEASURE_MS = 100
/** Longer than this is overload whatever it is in the end. */
const MEASURE_TIMEOUT_MS = 10_000
/** Of the time, what refusing may take, however many have waited too long: it serves nobody. */
const REFUSING_SHARE = 0.05
/** Of the line, what is used in overload: enough to fill all places at once. */
const OVERLOADED_QUEUE_SHARE = 1 / 8
/** How long there has to be little to do before it counts as quiet: an overload has its lulls. */
const QUIET_MS = 1000
/** What one measurement may make of the number carried out. */
const SHRINK_MAX = 0.1
const GROW = 1.25

interface AdmissionOptions {
  readonly limits: AdmissionLimits
  readonly clock: Clock
  readonly timers: Timers
  /** One linearizable read of next to nothing, which is admitted without asking. */
  readonly read: (timeoutMs: number) => Promise<unknown>
}

/** Why a request was not begun; it never will be. */
export type NotBegun =
  /** It waited too long, or too many wait. */
  | 'overloaded'
  /** Its own time was over first. */
  | 'timeout'

/** A request in line. Exactly one of the two callbacks is called, once, or none if nobody waits for it any more. */
export interface Waiter {
  readonly confinedUser?: string | undefined
  /** Of the request's own patience, when it began to wait. */
  readonly timeoutMs: number
  /** Whether its client has gone. */
  readonly isAborted: boolean
  /** It has a place now, which `leave` gives back. */
  begin(waitedMs: number): void
  refuse(reason: NotBegun): void
}

interface QueuedRequest {
  readonly waiter: Waiter
  readonly sinceMs: number
}

interface Queue {
  requests: QueuedRequest[]
  /** Nobody before this place waits any more. */
  next: number
  /** There has always been somebody in this line since then. */
  readonly standingSinceMs: number
  /** Whether it has refused a request for want of room. */
  hasRefused: boolean
}

export class Admission {
  readonly #options: AdmissionOptions
  #running = 0
  #runningMax: number
  /** Somebody found no place since the last measurement: more would be carried out if they were let. */
  #wasFull = false
  /** By confined user, in the order of their turns. All other clients share one. None is empty. */
  readonly #queues = new Map<string | undefined, Queue>()
  #waiting = 0
  #refused = 0
  #timer: TimerHandle | undefined
  #isMeasuring = false
  #measuredAtMs = Number.NEGATIVE_INFINITY
  #sweptAtMs = Number.NEGATIVE_INFINITY
  /** Since when there has been little to do; undefined while there is much. */
  #quietSinceMs: number | undefined

  constructor(options: AdmissionOptions) {
    this.#options = options
    this.#runningMax = options.limits.runningStart
  }

  /** Of the clock that waits are measured by. */
  nowMs(): number {
    return this.#options.clock.monotonicMs()
  }

  get running(): number {
    return this.#running
  }

  /** How many may be carried out at a time, as things are. */
  get runningMax(): number {
    return this.#runningMax
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Refused since the start, for having waited too long or for the length of the line. */
  get refused(): number {
    return this.#refused
  }

  /** Takes a place, which `leave` gives back; false when there is none and the request has to `wait`. */
  maybeEnter(): boolean {
    if (!this.#hasFreeSlot) return false
    this.#enter()
    return true
  }

  /**
   * Refuses a request that would find neither a place nor room in the line, before anything is spent on it. A line that has turned
   * requests away is kept short until it has gone: those that wait outlive the young generation, and are dear to collect.
   */
  maybeRefuse(waiter: Waiter): boolean {
    if (this.#hasFreeSlot) return false
    const queue = this.#queues.get(waiter.confinedUser)
    const shortLength = OVERLOADED_QUEUE_SHARE * this.#options.limits.waitingMax
    const isKeptShort = queue?.hasRefused === true && lengthOf(queue) >= shortLength
    if (!isKeptShort && this.#canQueue(waiter)) return false
    this.#refuseAtOnce(waiter)
    return true
  }

  /** Waits for a place, when there was none. May refuse at once. */
  wait(waiter: Waiter): void {
    if (!this.#canQueue(waiter)) return this.#refuseAtOnce(waiter)
    this.#wasFull = true
    this.#startSweeping()
    const sinceMs = this.nowMs()
    let queue = this.#queues.get(waiter.confinedUser)
    if (queue === undefined) {
      queue = { requests: [], next: 0, standingSinceMs: sinceMs, hasRefused: false }
      this.#queues.set(waiter.confinedUser, queue)
    }
    queue.requests.push({ waiter, sinceMs })
    this.#waiting++
  }

  leave(): void {
    this.#running--
    this.#admit()
  }

  get #hasFreeSlot(): boolean {
    return this.#running < this.#runningMax && this.waiting === 0
  }

  /** A confined user's line grows no longer than the room that it leaves. */
  #canQueue({ confinedUser }: Waiter): boolean {
    const queue = confinedUser === undefined ? undefined : this.#queues.get(confinedUser)
    return (
      this.#waiting + (queue === undefined ? 0 : lengthOf(queue)) < this.#options.limits.waitingMax
    )
  }

  #refuseAtOnce(waiter: Waiter): void {
    const queue = this.#queues.get(waiter.confinedUser)
    if (queue !== undefined) queue.hasRefused = true
    this.#wasFull = true
    this.#refused++
    waiter.refuse('overloaded')
  }

  #enter(): void {
    this.#running++
    if (this.#running >= this.#options.limits.runningMin) this.#startSweeping()
  }

  /** Those at the front of the line take what places there are. */
  #admit(): void {
    if (this.waiting === 0) return
    const nowMs = this.nowMs()
    while (this.#running < this.#runningMax && this.#waiting > 0) {
      const { waiter, sinceMs } = this.#takeNext()
      if (waiter.isAborted) continue
      this.#enter()
      waiter.begin(nowMs - sinceMs)
    }
  }

  #takeNext(): QueuedRequest {
    const queue = this.#queues.values().next().value!
    const queued = queue.requests[queue.next++]!
    const user = queued.waiter.confinedUser
    this.#waiting--
    if (lengthOf(queue) === 0) this.#queues.delete(user)
    else if (this.#queues.size > 1) {
      this.#queues.delete(user)
      this.#queues.set(user, queue)
    }
    return queued
  }

  #startSweeping(): void {
    this.#timer ??= this.#options.timers.every(SWEEP_MS, () => this.#sweep())
  }

  #sweep(): void {
    const nowMs = this.nowMs()
    const passedMs = Math.min(nowMs - this.#sweptAtMs, MEASURE_MS)
    this.#sweptAtMs = nowMs
    if (this.waiting > 0) this.#refuseLate(nowMs, REFUSING_SHARE * passedMs)
    const isBusy = this.#running >= this.#options.limits.runningMin
    if (isBusy && nowMs - this.#measuredAtMs >= MEASURE_MS && !this.#isMeasuring) {
      void this.#measure(nowMs)
    }
    if (isBusy || this.waiting > 0) this.#quietSinceMs = undefined
    else this.#maybeStopSweeping(nowMs)
  }

  #maybeStopSweeping(nowMs: number): void {
    this.#quietSinceMs ??= nowMs
    if (nowMs - this.#quietSinceMs < QUIET_MS) return
    this.#quietSinceMs = undefined
    this.#timer?.cancel()
    this.#timer = undefined
    // What was found out holds for a while only.
    this.#runningMax = this.#options.limits.runningStart
  }

  #refuseLate(nowMs: number, holdMs: number): void {
    const { waitMsMax, waitMsStanding } = this.#options.limits
    let hasTime = true
    for (const [user, queue] of this.#queues) {
      const waitMs = nowMs - queue.standingSinceMs > waitMsMax ? waitMsStanding : waitMsMax
      const kept: QueuedRequest[] = []
      for (const queued of queue.requests.slice(queue.next)) {
        const { waiter, sinceMs } = queued
        if (waiter.isAborted) continue
        if (!hasTime || nowMs - sinceMs < Math.min(waiter.timeoutMs, waitMs)) {
          kept.push(queued)
          continue
        }
        this.#refused++
        waiter.refuse(waiter.timeoutMs < waitMs ? 'timeout' : 'overloaded')
        hasTime = this.nowMs() - nowMs < holdMs
      }
      this.#waiting -= lengthOf(queue) - kept.length
      queue.requests = kept
      queue.next = 0
      if (kept.length === 0) this.#queues.delete(user)
    }
  }

  async #measure(nowMs: number): Promise<void> {
    const { read } = this.#options
    this.#isMeasuring = true
    this.#measuredAtMs = nowMs
    try {
      await read(MEASURE_TIMEOUT_MS)
      this.#adjustLimit(this.nowMs() - nowMs)
    } catch {
      // No leader, or a stop: says nothing about how much work there is.
    }
    this.#isMeasuring = false
  }

  #adjustLimit(readMs: number): void {
    // It has become quiet meanwhile.
    if (this.#timer === undefined) return
    const { runningMin, runningMax, readMsMax } = this.#options.limits
    const wasFull = this.#wasFull
    this.#wasFull = this.waiting > 0
    if (readMs > readMsMax) {
      const factor = Math.max(SHRINK_MAX, readMsMax / readMs)
      const busy = Math.min(this.#runningMax, Math.max(this.#running, runningMin))
      this.#runningMax = Math.max(runningMin, Math.floor(busy * factor))
    } else if (wasFull && readMs < readMsMax / 2) {
      this.#runningMax = Math.min(runningMax, Math.ceil(this.#runningMax * GROW))
      this.#admit()
    }
  }
}

function lengthOf({ requests, next }: Queue): number {
  return requests.length - next
}
