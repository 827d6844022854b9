// A work queue with client-go's semantics. A key is queued once, however often it is added. A key
// that is added while being processed is requeued when that ends, so it is never processed
// concurrently. Failures are retried with backoff. The number of keys bounds the size, because each
// collection holds a key at most once.

import { invariant } from '../../../lib/assert.ts'
import type { Clock, TimerHandle, Timers } from '../../../lib/clock.ts'
import type { Prng } from '../../../lib/prng.ts'
import { backoffMs } from '../../../lib/backoff.ts'

const BASE_MS_DEFAULT = 5
/** Reconciles renew a cluster's status every minute, even while they are failing. */
const MAX_MS_DEFAULT = 60_000
/**
 * Limits the retries of all keys together, so that a burst of failures does not become a burst of
 * work.
 */
const RETRIES_PER_SECOND = 10
const RETRY_BURST = 100

interface WorkQueueOptions {
  readonly clock: Clock
  readonly timers: Timers
  readonly prng: Prng
  readonly baseMs?: number
  readonly maxMs?: number
  readonly observer?: WorkQueueObserver | undefined
}

export interface WorkQueueObserver {
  /** Reports how long a key waited before a worker got it. */
  waited(durationMs: number): void
  retried(): void
}

export class WorkQueue {
  readonly #options: WorkQueueOptions
  /** The ready keys, oldest first, with the time at which each became ready. */
  readonly #ready = new Map<string, number>()
  /** Invariant: no key is both ready and processing. */
  readonly #processing = new Set<string>()
  /** The keys that were added while being processed. */
  readonly #again = new Set<string>()
  readonly #delayed = new Map<string, { readonly dueMs: number; readonly timer: TimerHandle }>()
  readonly #failures = new Map<string, number>()
  readonly #waiters: ((key: string | undefined) => void)[] = []
  readonly #retryBucket: RetryBucket
  #drained = Promise.withResolvers<void>()
  #isShutDown = false

  constructor(options: WorkQueueOptions) {
    this.#options = options
    this.#retryBucket = new RetryBucket(options.clock)
  }

  /** The number of ready keys. */
  get depth(): number {
    return this.#ready.size
  }

  /** The number of keys that become ready later. */
  get delayedCount(): number {
    return this.#delayed.size
  }

  get processingCount(): number {
    return this.#processing.size
  }

  /** Queues `key` for the next free worker, cancelling any delay. */
  add(key: string): void {
    if (this.#isShutDown) return
    this.#cancelDelay(key)
    if (this.#processing.has(key)) {
      this.#again.add(key)
      return
    }
    if (this.#ready.has(key)) return
    this.#ready.set(key, this.#options.clock.monotonicMs())
    this.#handOut()
  }

  /** Like {@link add}, after `delayMs`. If a key has several delays, the shortest applies. */
  addAfter(key: string, delayMs: number): void {
    if (this.#isShutDown) return
    if (delayMs <= 0) {
      this.add(key)
      return
    }
    if (this.#ready.has(key)) return
    const dueMs = this.#options.clock.monotonicMs() + delayMs
    const known = this.#delayed.get(key)
    if (known !== undefined && known.dueMs <= dueMs) return
    known?.timer.cancel()
    const timer = this.#options.timers.after(delayMs, () => {
      this.#delayed.delete(key)
      this.add(key)
    })
    this.#delayed.set(key, { dueMs, timer })
  }

  /**
   * Like {@link addAfter}, with a delay that grows with each consecutive failure of `key`. Returns
   * the delay.
   */
  addRateLimited(key: string, minDelayMs = 0): number {
    const { prng, baseMs = BASE_MS_DEFAULT, maxMs = MAX_MS_DEFAULT, observer } = this.#options
    const attempt = (this.#failures.get(key) ?? 0) + 1
    this.#failures.set(key, attempt)
    observer?.retried()
    const ownMs = backoffMs(attempt, { baseMs, maxMs, prng })
    const delayMs = Math.max(ownMs, this.#retryBucket.takeMs(), minDelayMs)
    this.addAfter(key, delayMs)
    return delayMs
  }

  /** Resets the failure count of a key that has succeeded or is gone. */
  forget(key: string): void {
    this.#failures.delete(key)
  }

  failureCount(key: string): number {
    return this.#failures.get(key) ?? 0
  }

  /**
   * Resolves with the next key, or with undefined after shutdown. A worker that gets a key must
   * call {@link done}.
   */
  get(): Promise<string | undefined> {
    return new Promise((resolve) => {
      this.#waiters.push(resolve)
      this.#handOut()
    })
  }

  /** Marks the processing of `key` as ended, whether or not it succeeded. */
  done(key: string): void {
    invariant(this.#processing.delete(key), 'key was not being processed', { key })
    if (this.#again.delete(key)) this.add(key)
    if (this.#isShutDown && this.#processing.size === 0) this.#drained.resolve()
  }

  /** Stops handing out keys, and resolves once none is being processed. This is idempotent. */
  shutDown(): Promise<void> {
    this.#isShutDown = true
    for (const key of this.#delayed.keys()) this.#cancelDelay(key)
    this.#ready.clear()
    this.#again.clear()
    for (const waiter of this.#waiters.splice(0)) waiter(undefined)
    if (this.#processing.size === 0) this.#drained.resolve()
    return this.#drained.promise
  }

  #handOut(): void {
    if (this.#isShutDown) {
      for (const waiter of this.#waiters.splice(0)) waiter(undefined)
      return
    }
    while (this.#waiters.length > 0 && this.#ready.size > 0) {
      const [key, sinceMs] = this.#ready.entries().next().value!
      this.#ready.delete(key)
      this.#processing.add(key)
      this.#options.observer?.waited(this.#options.clock.monotonicMs() - sinceMs)
      this.#waiters.shift()!(key)
    }
  }

  #cancelDelay(key: string): void {
    this.#delayed.get(key)?.timer.cancel()
    this.#delayed.delete(key)
  }
}

/** A token bucket that never refuses, but returns how long a retry must wait for its token. */
class RetryBucket {
  readonly #clock: Clock
  /** Negative while waiting retries have reserved future tokens. */
  #tokens = RETRY_BURST
  #refilledAtMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#refilledAtMs = clock.monotonicMs()
  }

  takeMs(): number {
    const nowMs = this.#clock.monotonicMs()
    const grown = this.#tokens + ((nowMs - this.#refilledAtMs) / 1000) * RETRIES_PER_SECOND
    this.#tokens = Math.min(RETRY_BURST, grown) - 1
    this.#refilledAtMs = nowMs
    return this.#tokens >= 0 ? 0 : (-this.#tokens / RETRIES_PER_SECOND) * 1000
  }
}
