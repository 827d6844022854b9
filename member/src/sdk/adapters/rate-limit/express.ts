// The store for express-rate-limit.

import { systemClock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { type Validators, NAME } from '../../options.ts'
import { checkAdapterArguments, type ClusterSource } from '../adapter-options.ts'
import { checkVersion } from '../versions.ts'
import {
  type Count,
  Counters,
  counterKey,
  ifUnavailable,
  RATE_LIMIT_VALIDATORS,
  type RateLimitOptions,
  refusalFor,
} from './counters.ts'

export interface ExpressRateLimitOptions extends RateLimitOptions {
  /** Limiters with the same name share their counters. By default, those with equal settings do. */
  readonly name?: string | undefined
}

/** The options of express-rate-limit that its store uses. */
export interface ExpressLimiterSettings {
  readonly windowMs: number
  readonly limit?: unknown
  /** This is the name of `limit` in version 6. */
  readonly max?: unknown
  readonly identifier?: unknown
  readonly skipFailedRequests?: boolean
  readonly skipSuccessfulRequests?: boolean
  readonly passOnStoreError?: boolean
}

export interface ExpressHits {
  totalHits: number
  resetTime: Date
}

const VALIDATORS: Validators<ExpressRateLimitOptions> = { name: NAME, ...RATE_LIMIT_VALIDATORS }

/**
 * The `store` of one limiter of express-rate-limit.
 * @example
 * import { rateLimit } from 'express-rate-limit'
 * import { ExpressRateLimitStore } from 'raftbase/rate-limit'
 *
 * const limits = new ExpressRateLimitStore(cluster)
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: limits }))
 */
export class ExpressRateLimitStore {
  /** The prefix of this limiter's keys, which is known once the limiter has been created. */
  prefix = ''
  readonly #counters: Counters
  readonly #options: ExpressRateLimitOptions
  #settings: ExpressLimiterSettings | undefined
  #isReused = false

  constructor(cluster: ClusterSource, options: ExpressRateLimitOptions = {}) {
    checkAdapterArguments('ExpressRateLimitStore', cluster, options, VALIDATORS)
    checkVersion('ExpressRateLimitStore', ['express-rate-limit'], options)
    this.#counters = new Counters(cluster, options)
    this.#options = options
  }

  /**
   * Takes the limiter's settings. `rateLimit` calls it, so you need it only without a limiter.
   * @example
   * limits.init({ windowMs: 60_000, limit: 100 })
   */
  init(settings: ExpressLimiterSettings): void {
    const { name } = this.#options
    const prefix = this.#counters.prefixOf(
      name === undefined ? ['express', ...traitsOf(settings)] : ['express', name],
    )
    // The library only logs an error of `init`, so each request has to fail instead.
    this.#isReused ||= this.#settings !== undefined && prefix !== this.prefix
    this.prefix = prefix
    this.#settings = settings
  }

  /**
   * Counts one hit of a client.
   * @example
   * const { totalHits, resetTime } = await limits.increment('203.0.113.7')
   */
  async increment(key: string): Promise<ExpressHits> {
    const { windowMs, passOnStoreError } = this.#mustHaveSettings()
    try {
      const count = await this.#counters.add(this.#key(key), 1, windowMs)
      return hitsOf({ ...count, value: Math.max(1, count.value) })
    } catch (error) {
      const { whenUnavailable = passOnStoreError === true ? 'allow' : 'refuse' } = this.#options
      if (whenUnavailable === 'refuse') throw refusalFor(error)
      return ifUnavailable(error) ?? hitsOf({ value: 1, remainingMs: windowMs })
    }
  }

  /**
   * The response has been sent by now, so after a failure the hit stays counted. The circuit
   * breaker reports it. Older versions of the library would leave a rejection unhandled.
   * @example
   * await limits.decrement('203.0.113.7')
   */
  async decrement(key: string): Promise<void> {
    const { windowMs } = this.#mustHaveSettings()
    await this.#counters.refund(this.#key(key), windowMs).catch((error: unknown) => {
      if (!(error instanceof RaftbaseError)) throw error
    })
  }

  /**
   * Reads a client's hits without counting one.
   * @example
   * const hits = (await limits.get('203.0.113.7'))?.totalHits ?? 0
   */
  async get(key: string): Promise<ExpressHits | undefined> {
    const count = await this.#counters.read(this.#key(key))
    return count && hitsOf(count)
  }

  /**
   * Deletes the counter of one client.
   * @example
   * await limits.resetKey('203.0.113.7')
   */
  async resetKey(key: string): Promise<void> {
    await this.#counters.delete(this.#key(key))
  }

  /**
   * Deletes all counters of this limiter.
   * @example
   * await limits.resetAll()
   */
  async resetAll(): Promise<void> {
    this.#mustHaveSettings()
    await this.#counters.delete({ prefix: this.prefix })
  }

  #key(key: string): string {
    this.#mustHaveSettings()
    return counterKey(this.prefix, key)
  }

  #mustHaveSettings(): ExpressLimiterSettings {
    if (this.#settings !== undefined && !this.#isReused) return this.#settings
    const message =
      'an ExpressRateLimitStore must be the store of exactly one limiter: create one for each call of rateLimit'
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'store' } })
  }
}

function traitsOf(settings: ExpressLimiterSettings): readonly unknown[] {
  const { windowMs, limit = settings.max, identifier } = settings
  const skips = (['skipFailedRequests', 'skipSuccessfulRequests'] as const).filter(
    (name) => settings[name],
  )
  return [windowMs, limit, ...skips, ...(typeof identifier === 'string' ? [identifier] : [])]
}

/** The library compares the time with the local clock, which may differ from the cluster's. */
function hitsOf({ value, remainingMs }: Count): ExpressHits {
  return { totalHits: value, resetTime: new Date(systemClock.wallMs() + remainingMs) }
}
