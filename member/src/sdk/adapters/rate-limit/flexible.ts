// The limiter for rate-limiter-flexible. It extends that library's base class for stores, which
// implements blocking and insurance. The library is loaded by the first call, because the users of
// the other two rate limiters do not have it.

/** @ts-ignore The published declarations must also compile where this optional peer is missing. */
import type * as Flexible from 'rate-limiter-flexible'
import { TTL_SECONDS_MAX } from '../../expiry.ts'
import { checkArgument, type Validator } from '../../options.ts'
import { checkAdapterArguments, type ClusterSource } from '../adapter-options.ts'
import { loadFlexible } from '../optional-peers.ts'
import { checkVersion } from '../versions.ts'
import {
  type Count,
  Counters,
  counterKey,
  ifUnavailable,
  RATE_LIMIT_VALIDATORS,
  type RateLimitOptions,
} from './counters.ts'

/** The options of rate-limiter-flexible's limiters, beside those of the adapter. */
export interface FlexibleRateLimitOptions extends RateLimitOptions {
  readonly points: number
  readonly duration: number
  /** Limiters with the same one share their counters. By default, those with equal settings do. */
  readonly keyPrefix?: string
  readonly blockDuration?: number
  readonly blockOnConsumed?: number
  readonly execEvenly?: boolean
  readonly execEvenlyMinDelayMs?: number
  readonly inMemoryBlockDuration?: number
  readonly inMemoryBlockOnConsumed?: number
  /** This limiter takes over while the cluster is unavailable. */
  readonly insuranceLimiter?: Flexible.RateLimiterLike
}

interface Library {
  readonly Base: new (options: object) => Flexible.RateLimiterStoreAbstract
  readonly Result: typeof Flexible.RateLimiterRes
}

const CALL = 'flexibleRateLimiter'
/** This stands for the duration 0. A key without a TTL would get one from the next increment. */
const FOREVER_MS = 1000 * TTL_SECONDS_MAX
/** A longer duration is cut to this, so that it is not mistaken for one without an end. */
const FINITE_MS_MAX = FOREVER_MS / 2
const CHECKED_BY_LIBRARY: Validator = {
  accepted: 'what rate-limiter-flexible says',
  isValid: () => true,
}
const SECONDS: Validator = {
  accepted: 'a number of seconds, 0 or more',
  isValid: (value) => typeof value === 'number' && value >= 0,
}
const POINTS: Validator = { accepted: 'a whole number', isValid: Number.isSafeInteger }
const VALIDATORS = {
  points: POINTS,
  duration: SECONDS,
  keyPrefix: CHECKED_BY_LIBRARY,
  blockDuration: SECONDS,
  blockOnConsumed: POINTS,
  execEvenly: CHECKED_BY_LIBRARY,
  execEvenlyMinDelayMs: CHECKED_BY_LIBRARY,
  inMemoryBlockDuration: SECONDS,
  inMemoryBlockOnConsumed: POINTS,
  insuranceLimiter: CHECKED_BY_LIBRARY,
  ...RATE_LIMIT_VALIDATORS,
} satisfies Record<keyof FlexibleRateLimitOptions, Validator>

/**
 * Returns a limiter of rate-limiter-flexible, which must be installed.
 * @example
 * import { flexibleRateLimiter } from 'raftbase/rate-limit'
 *
 * const logins = flexibleRateLimiter(cluster, { points: 5, duration: 60 })
 * await logins.consume('ada')
 */
export function flexibleRateLimiter(
  cluster: ClusterSource,
  options: FlexibleRateLimitOptions,
): Flexible.RateLimiterStoreAbstract {
  checkAdapterArguments(CALL, cluster, options, VALIDATORS)
  checkVersion(CALL, ['rate-limiter-flexible'], options)
  const { Base, Result } = loadFlexible() as Library
  const { points, duration, blockDuration = 0, keyPrefix, whenUnavailable } = options
  const counters = new Counters(cluster, options)
  // The library puts `keyPrefix` into each key.
  const traits = keyPrefix === undefined ? [duration, points, blockDuration] : []
  const prefix = counters.prefixOf(['flexible', ...traits])

  class RateLimiterRaftbase extends Base {
    override async consume(...parameters: Parameters<Flexible.RateLimiterAbstract['consume']>) {
      try {
        return await super.consume(...parameters)
      } catch (error) {
        if (whenUnavailable !== 'allow') throw error
        return ifUnavailable(error) ?? new Result(this.points, 0, 0, false)
      }
    }

    async _upsert(key: string, given: unknown, windowMs: number, isReplaced = false) {
      // The library's other stores accept digits as text.
      const amount = typeof given === 'string' ? Number(given) : given
      checkArgument(CALL, 'points', amount, POINTS)
      checkArgument(CALL, 'duration', windowMs, SECONDS)
      const write = isReplaced ? 'set' : 'add'
      const storedMs = Math.min(windowMs, FINITE_MS_MAX) || FOREVER_MS
      return counters[write](counterKey(prefix, key), amount as number, storedMs)
    }

    async _get(key: string): Promise<Count | null> {
      return (await counters.read(counterKey(prefix, key))) ?? null
    }

    _delete(key: string): Promise<boolean> {
      return counters.delete(counterKey(prefix, key))
    }

    _getRateLimiterRes(_key: string, change: unknown, { value, remainingMs }: Count) {
      // A lease, or a follower's clock, may report a little more time than was stored.
      const msBeforeNext = remainingMs > (FINITE_MS_MAX + FOREVER_MS) / 2 ? -1 : remainingMs
      const isFirst = value === Number(change)
      return new Result(Math.max(this.points - value, 0), msBeforeNext, value, isFirst)
    }
  }
  return new RateLimiterRaftbase(options)
}
