// The store for @fastify/rate-limit. The plugin constructs it with the global settings, and asks it
// for a child for each route that has settings of its own.

import { callbackify } from 'node:util'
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

export type FastifyHitsCallback = (
  error: Error | null,
  hits?: { current: number; ttl: number },
) => void

/** The methods that @fastify/rate-limit calls. */
export interface FastifyLimiterStore {
  incr(key: string, callback: FastifyHitsCallback, timeWindow: number, max: number): void
  read(key: string, callback: FastifyHitsCallback): void
  decr(key: string, callback: FastifyHitsCallback, timeWindow: number): void
  child(settings: object): FastifyLimiterStore
}

interface Settings {
  readonly timeWindow?: unknown
  readonly max?: unknown
  readonly continueExceeding?: boolean
  readonly exponentialBackoff?: boolean
  readonly groupId?: string
  readonly routeInfo?: { readonly method?: unknown; readonly url?: string }
}

/**
 * Returns the class to pass as the `store` of `@fastify/rate-limit`. A route with its own settings
 * or `groupId` has its own counters. Use `prefix` to separate two registrations.
 * @example
 * import rateLimit from '@fastify/rate-limit'
 * import Fastify from 'fastify'
 * import { fastifyRateLimitStore } from 'raftbase/rate-limit'
 *
 * const app = Fastify()
 * const store = fastifyRateLimitStore(cluster)
 * await app.register(rateLimit, { timeWindow: 60_000, max: 100, store })
 */
export function fastifyRateLimitStore(
  cluster: ClusterSource,
  options: RateLimitOptions = {},
): new (
  settings: object,
) => FastifyLimiterStore {
  checkAdapterArguments('fastifyRateLimitStore', cluster, options, RATE_LIMIT_VALIDATORS)
  checkVersion('fastifyRateLimitStore', ['@fastify/rate-limit'], options)
  const counters = new Counters(cluster, options)
  return class extends RouteStore {
    constructor(settings: Settings) {
      super(counters, options, settings)
    }
  }
}

class RouteStore implements FastifyLimiterStore {
  readonly #counters: Counters
  readonly #options: RateLimitOptions
  readonly #settings: Settings
  readonly #prefix: string

  constructor(counters: Counters, options: RateLimitOptions, settings: Settings) {
    this.#counters = counters
    this.#options = options
    this.#settings = settings
    const renewals = (['continueExceeding', 'exponentialBackoff'] as const).filter(
      (name) => settings[name],
    )
    const { timeWindow, max } = settings
    this.#prefix = counters.prefixOf([
      'fastify',
      timeWindow,
      max,
      ...renewals,
      ...scopeOf(settings),
    ])
  }

  incr(key: string, callback: FastifyHitsCallback, third: number, fourth?: number): void {
    const { timeWindow, max } = limitOf(this.#settings, third, fourth)
    const renewalMs = (value: number): number | undefined => {
      if (value <= max) return undefined
      if (this.#settings.continueExceeding === true) return timeWindow
      if (this.#settings.exponentialBackoff === true) return timeWindow * 2 ** (value - max - 1)
      return undefined
    }
    const counted = this.#counters.addAndRenew(counterKey(this.#prefix, key), timeWindow, renewalMs)
    this.#answer(counted, callback)
  }

  read(key: string, callback: FastifyHitsCallback): void {
    this.#answer(this.#counters.read(counterKey(this.#prefix, key)), callback)
  }

  decr(key: string, callback: FastifyHitsCallback, timeWindow: number): void {
    this.#answer(this.#counters.refund(counterKey(this.#prefix, key), timeWindow), callback)
  }

  child(settings: Settings): FastifyLimiterStore {
    return new RouteStore(this.#counters, this.#options, settings)
  }

  /** The plugin applies `skipOnError` itself, to any error. */
  #answer(result: Promise<Count | undefined>, callback: FastifyHitsCallback): void {
    const decided = this.#options.whenUnavailable === 'allow' ? result.catch(ifUnavailable) : result
    const hits = decided.then(
      (count) => ({ current: count?.value ?? 0, ttl: count?.remainingMs ?? 0 }),
      (error: unknown) => Promise.reject(refusalFor(error)),
    )
    callbackify(() => hits)(callback)
  }
}

/**
 * From version 10 on, `incr` gets the window and the maximum. Earlier versions pass the maximum and
 * perhaps `ban`, and their window is always the number in the settings. A bundled program has no
 * version to look up, so the arguments decide.
 */
function limitOf({ timeWindow, max }: Settings, third: number, fourth = third) {
  const isMaxThird = typeof timeWindow === 'number' && (third !== timeWindow || third === max)
  return isMaxThird ? { timeWindow, max: third } : { timeWindow: third, max: fourth }
}

/** The routes of a group share their counters, and a limiter from `createRateLimit` has no route. */
function scopeOf({ groupId, routeInfo }: Settings): readonly unknown[] {
  if (routeInfo === undefined) return []
  if (groupId !== undefined) return ['group', groupId]
  return routeInfo.url === undefined ? ['manual'] : [routeInfo.method, routeInfo.url]
}
