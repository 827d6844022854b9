// The counters of fixed windows that all three rate limiters use. A counter is a disposable key,
// and its window is that key's time to live.

import { hasCode, RaftbaseError } from '../../../../../lib/errors.ts'
import type { CallOptions } from '../../../client/channel.ts'
import type { Cluster } from '../../cluster.ts'
import { TTL_SECONDS_MAX } from '../../expiry.ts'
import type { Validators } from '../../options.ts'
import { warnProcess } from '../../warnings.ts'
import { ADAPTER_VALIDATORS, type AdapterOptions, type ClusterSource } from '../adapter-options.ts'
import { boundedKey, digestOf, keySegment } from '../bounded-key.ts'
import { CircuitBreaker, isOutage } from '../circuit-breaker.ts'
import { type Access, ALL_KEYS } from '../operation-order.ts'

/** Limiters count in fixed windows. Windows and blocks are rounded up to whole seconds. */
export interface RateLimitOptions extends AdapterOptions {
  /**
   * Decides about a request that cannot be counted because the cluster is unavailable. The default
   * is to refuse it, unless the library has been told to pass on errors of its store. A refusal has
   * status 503, or makes `consume` reject with a RaftbaseError. With 'allow', the request passes
   * uncounted. An `insuranceLimiter` takes precedence over both.
   */
  readonly whenUnavailable?: 'allow' | 'refuse' | undefined
}

export const RATE_LIMIT_VALIDATORS: Validators<RateLimitOptions> = {
  whenUnavailable: {
    accepted: "'allow' or 'refuse'",
    isValid: (value) => value === 'allow' || value === 'refuse',
  },
  ...ADAPTER_VALIDATORS,
}

export interface Count {
  readonly value: number
  /** The time until the window ends. */
  readonly remainingMs: number
}

const ADAPTER = 'raftbase/rate-limit'

export class Counters {
  readonly #prefix: string
  readonly #breaker: CircuitBreaker
  #hasWarned = false

  constructor(cluster: ClusterSource, given: RateLimitOptions) {
    const { prefix = 'rate-limit/', timeoutMs, logger, whenUnavailable } = given
    this.#prefix = prefix
    const consequence =
      whenUnavailable === 'allow'
        ? 'requests are not counted'
        : 'requests are refused, unless the limiter has a fallback for errors of its store'
    const options = { adapter: ADAPTER, consequence, prefix, timeoutMs, logger }
    this.#breaker = new CircuitBreaker(cluster, options)
  }

  /** Returns the prefix of a limiter's keys. Only limiters with equal `traits` share it. */
  prefixOf(traits: readonly unknown[]): string {
    return `${this.#prefix}${keySegment(traits.map(traitText).join(','))}/`
  }

  /** Starts a window of `windowMs` if none is running. */
  add(key: string, by: number, windowMs: number): Promise<Count> {
    return this.#run(key, (call) => this.#add(key, by, windowMs, call))
  }

  /**
   * Counts a hit, and restarts the window if `renewalMs` returns a time for the new count. If it does
   * so for any count, it must for Infinity.
   */
  addAndRenew(
    key: string,
    windowMs: number,
    renewalMs: (value: number) => number | undefined,
  ): Promise<Count> {
    if (renewalMs(Infinity) === undefined) return this.add(key, 1, windowMs)
    return this.#runSteps(key, async (call) => {
      const count = await this.#add(key, 1, windowMs, call)
      const renewedMs = renewalMs(count.value)
      if (renewedMs === undefined) return count
      const ttlSeconds = this.#seconds(renewedMs)
      // The hit is over the limit even if the renewal fails, so it must not be allowed as an outage.
      const renewed = await this.#kv.touch(key, { ttlSeconds, ...call() }).catch(ifUnavailable)
      return { value: count.value, remainingMs: renewed?.remainingMs ?? count.remainingMs }
    })
  }

  /** Takes a hit back. A refund that comes after its window does not raise the next one's limit. */
  refund(key: string, windowMs: number): Promise<Count | undefined> {
    return this.#runSteps(key, async (call) => {
      const before = await this.#read(key, call)
      if (before === undefined || before.value <= 0) return before
      const after = await this.#add(key, -1, windowMs, call)
      // Another refund or the end of the window came between the read and the write.
      return after.value < 0 ? this.#add(key, 1, windowMs, call) : after
    })
  }

  read(key: string): Promise<Count | undefined> {
    return this.#run(key, (call) => this.#read(key, call))
  }

  async set(key: string, value: number, windowMs: number): Promise<Count> {
    const ttlSeconds = this.#seconds(windowMs)
    await this.#run(key, (call) =>
      this.#kv.put(key, value, { ttlSeconds, disposable: 'counter', ...call() }),
    )
    return { value, remainingMs: 1000 * ttlSeconds }
  }

  /** Resolves with true if a counter existed. */
  async delete(key: string | { readonly prefix: string }): Promise<boolean> {
    const covered = typeof key === 'string' ? key : ALL_KEYS
    return (await this.#run(covered, (call) => this.#kv.delete(key, call()))).count > 0
  }

  /** Only a call that the circuit breaker runs may read this. */
  get #kv(): Cluster['kv'] {
    return this.#breaker.handle.cluster.kv
  }

  async #add(key: string, by: number, windowMs: number, call: () => CallOptions): Promise<Count> {
    const options = { by, ttlSeconds: this.#seconds(windowMs), disposable: 'counter' } as const
    const { value, expiry } = await this.#kv.increment(key, { ...options, ...call() })
    return { value, remainingMs: expiry?.remainingMs ?? 0 }
  }

  async #read(key: string, call: () => CallOptions): Promise<Count | undefined> {
    const [{ value }, expiry] = await Promise.all([
      this.#kv.get(key, call()),
      this.#kv.expiry(key, call()),
    ])
    if (value === undefined || expiry === undefined) return undefined
    return { value: Number(value), remainingMs: expiry.remainingMs }
  }

  #run<T>(key: Access['key'], work: (call: () => CallOptions) => Promise<T>): Promise<T> {
    return this.#breaker.runInOrder({ key, hasSteps: false }, work)
  }

  #runSteps<T>(key: string, work: (call: () => CallOptions) => Promise<T>): Promise<T> {
    return this.#breaker.runInOrder({ key, hasSteps: true, isPerRequest: true }, work)
  }

  #seconds(ms: number): number {
    const seconds = Math.min(Math.max(1, Math.ceil(ms / 1000)), TTL_SECONDS_MAX)
    if (1000 * seconds > ms && !this.#hasWarned) {
      this.#hasWarned = true
      const message = `${ADAPTER}: a window of ${ms} ms lasts ${seconds} s, because keys expire in whole seconds: give whole seconds, and scale the limit`
      warnProcess('roundedWindow', message)
    }
    return seconds
  }
}

/** `client` is usually text, but a key generator may return anything. */
export function counterKey(prefix: string, client: unknown): string {
  return prefix + boundedKey(String(client))
}

/** Returns undefined for an outage, which the circuit breaker reports, and throws other errors. */
export function ifUnavailable(error: unknown): undefined {
  if (!isUnavailable(error)) throw error
  return undefined
}

/** Error handlers respond with an error's `status` or `statusCode`, and may show its message. */
export function refusalFor(cause: unknown): unknown {
  if (!isUnavailable(cause)) return cause
  const message = 'the request was refused, because the store of the rate limiter is unavailable'
  return Object.assign(new RaftbaseError(cause.code, message, { cause }), {
    status: 503,
    statusCode: 503,
  })
}

/** A full store cannot count either, nor can a new cluster until all its members have started. */
function isUnavailable(error: unknown): error is RaftbaseError {
  return isOutage(error) || hasCode(error, 'NO_SPACE') || hasCode(error, 'LEVEL_UNSUPPORTED')
}

/** A function is known by its source, which is the same in all instances of a program. */
function traitText(trait: unknown): string {
  if (typeof trait === 'function') return digestOf(String(trait)).slice(0, 12)
  return String(trait).replaceAll('\\', '\\\\').replaceAll(',', '\\,')
}
