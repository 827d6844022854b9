// Generates calls of the session store, Keyv and the rate limiters, and returns their results. The
// scripts avoid only the cases of docs/library/adapters/replacing-redis.md.

import { setImmediate } from 'node:timers/promises'
import { defined } from '../../../../../lib/defined.ts'
import type { Prng } from '../../../../../lib/prng.ts'
import type { Side } from './sides.ts'

export type Script = (side: Side, prng: Prng) => Promise<unknown[]>
type Calls = Record<string, (key: string, step: number) => Promise<unknown>>

export const HOUR_MS = 3_600_000
const STEPS = 150
const IN_FLIGHT_MAX = 8
const KEYS = ['a', 'a/b', 'é *']

export function pick<T>(prng: Prng, items: readonly T[]): T {
  return items[prng.next(items.length)]!
}

export function cookieFor(ms: number) {
  return { cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) } }
}

/** Times are compared in hours, so that the speed of the machine does not matter. */
export function hours(ms: number): number {
  return ms < 0 ? ms : Math.round(ms / HOUR_MS)
}

/** The calls of `alone` overlap no others, because they take several commands on Redis. */
async function play(prng: Prng, calls: Calls, alone: Calls = {}): Promise<unknown[]> {
  const results: Promise<unknown>[] = []
  const all = { ...calls, ...alone }
  for (let step = 0; step < STEPS; step++) {
    const name = pick(prng, Object.keys(prng.next(3) === 0 ? all : calls))
    const key = pick(prng, KEYS)
    if (name in alone || step % IN_FLIGHT_MAX === 0) await Promise.all(results)
    results.push(all[name]!(key, step).then((result) => ({ step, name, key, result })))
    // The libraries take different numbers of microtasks to reach their stores.
    await (name in alone || prng.next(5) === 0 ? results.at(-1) : setImmediate())
  }
  return Promise.all(results)
}

function undated(found: unknown): string {
  return JSON.stringify(found, (name, value: unknown) => (name === 'expires' ? undefined : value))
}

function sessions(options: Parameters<Side['sessions']>[0]): Script {
  return (side, prng) => {
    const store = side.sessions(options)
    const session = (step: number) => {
      const ms = pick(prng, [1, 2, 3, 0, -1]) * HOUR_MS
      return { step, at: new Date(step), ...(ms === 0 ? { cookie: {} } : cookieFor(ms)) }
    }
    const calls: Calls = {
      get: (id) => store.get(id).then(undated),
      getWithCallback: (id) =>
        new Promise((resolve) => store.get(id, (...args) => resolve(undated(args)))),
      set: (id, step) => store.set(id, session(step)).then(Boolean),
      async setAndChange(id, step) {
        const given = session(step)
        const saved = store.set(id, given)
        given.step = -1
        await saved
      },
      touch: (id, step) => store.touch(id, session(step)).then(Boolean),
      destroy: (id) => store.destroy(id).then(Boolean),
      ids: async () => (await store.ids()).toSorted(),
      length: () => store.length(),
    }
    return play(prng, calls, {
      all: async () => (await store.all()).map(undated).toSorted(),
      clear: () => store.clear().then(Boolean),
      hours: () => Promise.all(KEYS.map((id) => side.sessionMs(id).then(hours))),
    })
  }
}

const keyv: Script = async (side, prng) => {
  const cache = await side.keyv()
  const value = (step: number) => pick(prng, [step, '', null, false, { step }, Buffer.of(step)])
  // Keyv itself turns a TTL of 0 into deletes that overlap with later calls.
  const ttl = () => pick(prng, [undefined, HOUR_MS])
  const many = Array.from({ length: 300 }, (_, i) => `other${i}`)
  const some = (key: string) => [...(prng.next(10) === 0 ? many : []), pick(prng, KEYS), key]
  const calls: Calls = {
    get: (key) => cache.get(key),
    has: (key) => cache.has(key),
    set: (key, step) => cache.set(key, value(step), ttl()),
    delete: (key) => cache.delete(key),
    getMany: (key) => cache.getMany(some(key)),
    hasMany: (key) => cache.hasMany(some(key)),
    setMany: (last, step) =>
      cache.setMany(some(last).map((key) => defined({ key, value: value(step), ttl: ttl() }))),
    // @keyv/redis returns false for a key that is listed twice, although it has deleted it.
    deleteMany: (key) => cache.deleteMany([...new Set(some(key))]),
  }
  return play(prng, calls, {
    clear: () => cache.clear(),
    iterator: async () => Object.fromEntries(await Array.fromAsync(cache.iterator())),
  })
}

function hitsOf(found?: { totalHits: number; resetTime: Date }) {
  return found && [found.totalHits, hours(found.resetTime.getTime() - Date.now())]
}

const express: Script = async (side, prng) => {
  const store = await side.express(HOUR_MS)
  const hits = new Map<string, number>()
  const count = (key: string, by: number) => hits.set(key, (hits.get(key) ?? 0) + by)
  return play(prng, {
    increment: (key) => count(key, 1) && store.increment(key).then(hitsOf),
    decrement: async (key) => hits.get(key) && count(key, -1) && store.decrement(key),
    get: async (key) => hits.has(key) && store.get(key).then(hitsOf),
    resetKey: async (key) => [hits.delete(key), await store.resetKey(key)],
  })
}

function fastify(renewal?: 'continueExceeding' | 'exponentialBackoff'): Script {
  return (side, prng) => {
    const exponentialBackoff = renewal === 'exponentialBackoff'
    const store = side.fastify({
      continueExceeding: renewal === 'continueExceeding',
      exponentialBackoff,
    })
    const call = (method: 'incr' | 'decr' | 'read') => (key: string, step: number) =>
      new Promise((resolve, reject) => {
        const answer = (error: Error | null, hits?: { current: number; ttl: number }): void =>
          error === null ? resolve([hits!.current, hours(hits!.ttl)]) : reject(error)
        store[method](`${key}${Math.floor(step / 20)}`, answer, HOUR_MS, 2)
      })
    return play(prng, { incr: call('incr'), decr: call('decr'), read: call('read') })
  }
}

const flexible: Script = (side, prng) => {
  const limiter = side.flexible({ points: 4, duration: 3600 })
  const shown = (result: Awaited<ReturnType<typeof limiter.get>>) =>
    result && { ...result.toJSON(), msBeforeNext: hours(result.msBeforeNext) }
  const few = () => 1 + prng.next(3)
  return play(prng, {
    consume: (key) => limiter.consume(key, few()).then(shown, (refusal) => [shown(refusal)]),
    penalty: (key) => limiter.penalty(key, few()).then(shown),
    reward: (key) => limiter.reward(key, few()).then(shown),
    get: (key) => limiter.get(key).then(shown),
    set: (key) => limiter.set(key, few(), 3600 * few()).then(shown),
    block: (key) => limiter.block(key, 3600 * few()).then(shown),
    delete: (key) => limiter.delete(key),
  })
}

export const STORE_SCRIPTS: Record<string, Script> = {
  sessions: sessions({}),
  'sessions with disableTouch': sessions({ disableTouch: true, ttlSeconds: 5 * 3600 }),
  'sessions with a function for the TTL': sessions({
    ttlSeconds: ({ step }) => 3600 * (Number(step) % 5),
  }),
  Keyv: keyv,
  'express-rate-limit': express,
  '@fastify/rate-limit': fastify(),
  '@fastify/rate-limit with continueExceeding': fastify('continueExceeding'),
  '@fastify/rate-limit with exponentialBackoff': fastify('exponentialBackoff'),
  'rate-limiter-flexible': flexible,
}
