// The storage for @nestjs/throttler. As in its Redis counterpart, a client has a counter of a fixed
// window, and a second key for as long as it is blocked.

import { checkAdapterArguments, type ClusterSource } from '../adapter-options.ts'
import { checkVersion } from '../versions.ts'
import {
  Counters,
  counterKey,
  ifUnavailable,
  RATE_LIMIT_VALIDATORS,
  type RateLimitOptions,
  refusalFor,
} from './counters.ts'

/** The times are in seconds. */
export interface NestHits {
  totalHits: number
  timeToExpire: number
  isBlocked: boolean
  timeToBlockExpire: number
}

/**
 * The `storage` of a ThrottlerModule.
 * @example
 * import { NestThrottlerStorage } from 'raftbase/rate-limit'
 *
 * // Pass these options to ThrottlerModule.forRoot.
 * const options = {
 *   throttlers: [{ ttl: 60_000, limit: 100 }],
 *   storage: new NestThrottlerStorage(cluster),
 * }
 */
export class NestThrottlerStorage {
  readonly #counters: Counters
  readonly #options: RateLimitOptions

  constructor(cluster: ClusterSource, options: RateLimitOptions = {}) {
    checkAdapterArguments('NestThrottlerStorage', cluster, options, RATE_LIMIT_VALIDATORS)
    checkVersion('NestThrottlerStorage', ['@nestjs/throttler'], options)
    this.#counters = new Counters(cluster, options)
    this.#options = options
  }

  /**
   * Version 5 passes only the first two arguments, and compares the hits with the limit itself.
   * @example
   * import { NestThrottlerStorage } from 'raftbase/rate-limit'
   *
   * const { totalHits } = await new NestThrottlerStorage(cluster).increment('ada', 60_000)
   */
  async increment(
    key: string,
    windowMs: number,
    limit: number = Infinity,
    blockMs = 0,
    throttler = 'default',
  ): Promise<NestHits> {
    const counters = this.#counters
    const keyOf = (kind: string) => counterKey(counters.prefixOf(['nest', throttler, kind]), key)
    try {
      const [{ value, remainingMs }, block] = await Promise.all([
        counters.add(keyOf('hits'), 1, windowMs),
        blockMs > 0 ? counters.read(keyOf('blocked')) : undefined,
      ])
      // A key that has just expired may still be read.
      const blockedMs = block?.remainingMs ?? 0
      if (blockedMs > 0) return hitsOf(value, remainingMs, blockedMs)
      if (value <= limit) return hitsOf(value, remainingMs)
      // The hit is over the limit even if this write fails, so it must not be allowed as an outage.
      if (blockMs > 0) await counters.add(keyOf('blocked'), 1, blockMs).catch(ifUnavailable)
      return hitsOf(value, remainingMs, blockMs || remainingMs)
    } catch (error) {
      if (this.#options.whenUnavailable !== 'allow') throw refusalFor(error)
      return ifUnavailable(error) ?? hitsOf(0, windowMs)
    }
  }
}

function hitsOf(totalHits: number, remainingMs: number, blockedMs?: number): NestHits {
  return {
    totalHits,
    timeToExpire: Math.ceil(remainingMs / 1000),
    isBlocked: blockedMs !== undefined,
    timeToBlockExpire: Math.ceil((blockedMs ?? 0) / 1000),
  }
}
