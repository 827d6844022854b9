// Tests the three rate limiters with their libraries, on an in-memory member whose time the test moves.

import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { fastifyRateLimit, type RateLimitPluginOptions } from '@fastify/rate-limit'
import express from 'express'
import { type Options, rateLimit } from 'express-rate-limit'
import { fastify, type FastifyInstance } from 'fastify'
import { RateLimiterMemory, RateLimiterRes, RateLimiterUnion } from 'rate-limiter-flexible'
import { describe, expect, onTestFinished, test } from 'vitest'
import { MEMBER_REMOVED } from '../../../../member/src/client/etcd-messages.ts'
import { status } from '../../../../member/src/net/grpc/status.ts'
import {
  type ExpressRateLimitOptions,
  ExpressRateLimitStore,
  fastifyRateLimitStore,
  flexibleRateLimiter,
  type FlexibleRateLimitOptions,
  type RateLimitOptions,
} from '../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { collectWarnings, FailingProgram } from './support/failing-program.ts'

async function inTurn<T>(items: readonly string[], work: (item: string) => Promise<T>) {
  const results: T[] = []
  for (const item of items) results.push(await work(item))
  return results
}

/** Serves each limiter under its name, and returns a function that requests paths in turn. */
async function serve(
  program: FailingProgram,
  limiters: Record<string, Partial<Options> & { readonly ours?: ExpressRateLimitOptions }>,
) {
  const app = express().set('env', 'test')
  for (const [name, { ours, ...settings }] of Object.entries(limiters)) {
    const store = new ExpressRateLimitStore(program.cluster, { ...program.options, ...ours })
    const limiter = rateLimit({ windowMs: 2000, limit: 1, store, ...settings })
    app.get(`/${name}`, limiter, (request, response) => {
      response.sendStatus('fail' in request.query ? 401 : 200)
    })
  }
  const server = app.listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  return (...paths: string[]) => inTurn(paths, async (path) => (await fetch(url + path)).status)
}

function storeOf(program: FailingProgram, windowMs = 2000): ExpressRateLimitStore {
  const store = new ExpressRateLimitStore(program.cluster, program.options)
  store.init({ windowMs, limit: 5 })
  return store
}

async function appOf(
  program: FailingProgram,
  settings: RateLimitPluginOptions = {},
  ours: RateLimitOptions = {},
): Promise<FastifyInstance> {
  const app = fastify()
  onTestFinished(() => app.close())
  const store = fastifyRateLimitStore(program.cluster, { ...program.options, ...ours })
  await app.register(fastifyRateLimit, { max: 1, timeWindow: 2000, store, ...settings })
  return app.get('/', async () => '')
}

function statuses(app: FastifyInstance, ...paths: string[]): Promise<number[]> {
  return inTurn(paths, async (path) => (await app.inject(path)).statusCode)
}

function limiterOf(program: FailingProgram, options: Partial<FlexibleRateLimitOptions> = {}) {
  const settings = { points: 3, duration: 2, ...program.options, ...options }
  return flexibleRateLimiter(program.cluster, settings)
}

/** Returns the consumed points, the remaining points and the time that is left. */
function figuresOf(result: RateLimiterRes | null): string {
  return `${result?.consumedPoints} ${result?.remainingPoints} ${result?.msBeforeNext}`
}

async function outcome(promise: Promise<RateLimiterRes | null>): Promise<string> {
  return promise.then(figuresOf, (error: unknown) => {
    if (!(error instanceof RateLimiterRes)) throw error
    return `refused ${figuresOf(error)}`
  })
}

describe('express-rate-limit', () => {
  test('a new cluster that still waits for a member counts as unavailable', async () => {
    const limiters = { allow: { ours: { whenUnavailable: 'allow' } }, refuse: {} } as const
    const get = await serve(new FailingProgram(0), limiters)
    expect(await get('allow', 'refuse')).toEqual([200, 503])
  })

  test('a removed member counts as unavailable', async () => {
    const program = new FailingProgram()
    const get = await serve(program, { allow: { ours: { whenUnavailable: 'allow' } }, refuse: {} })
    program.intercept = async () => ({ status: status('failedPrecondition', MEMBER_REMOVED) })
    expect(await get('allow', 'refuse')).toEqual([200, 503])
  })

  test('a refund that is refused is reported, and does not reject', async () => {
    const program = new FailingProgram()
    const warned: string[] = []
    const logger = { info() {}, warn: (_fields: object, line: string) => void warned.push(line) }
    const store = new ExpressRateLimitStore(program.cluster, { logger })
    store.init({ windowMs: 2000, limit: 5 })
    await store.increment('ada')
    program.intercept = async () => ({ status: status('permissionDenied', 'permission denied') })
    await store.decrement('ada')
    expect(warned).toEqual(['a call to the cluster failed'])
  })

  test('hits do not extend the window, and the next one starts at zero', async () => {
    const program = new FailingProgram()
    const get = await serve(program, { a: { limit: 2 } })
    expect(await get('a', 'a', 'a')).toEqual([200, 200, 429])
    await program.pass(1900)
    expect(await get('a')).toEqual([429])
    await program.pass(100)
    expect(await get('a', 'a', 'a')).toEqual([200, 200, 429])
  })

  test('limiters share counters only if they have equal settings or the same name', async () => {
    const limiters = {
      plain: {},
      window: { windowMs: 3000 },
      function: { limit: () => 1 },
      otherFunction: { limit: async () => 1 },
      skipping: { skipFailedRequests: true },
      named: { ours: { name: 'login' } },
      prefixed: { ours: { prefix: 'other/' } },
    }
    const sharing = { same: {}, sameName: { windowMs: 9000, ours: { name: 'login' } } }
    const get = await serve(new FailingProgram(), { ...limiters, ...sharing, limit: { limit: 2 } })
    expect(new Set(await get(...Object.keys(limiters), 'limit', 'limit'))).toEqual(new Set([200]))
    expect(await get('same', 'sameName')).toEqual([429, 429])
  })

  test.each([3, 2])('a refund never creates credit or a lasting key at level %i', async (level) => {
    const program = new FailingProgram(level)
    const store = storeOf(program)
    await store.decrement('a')
    expect(await program.keys()).toEqual([])
    await store.increment('a')
    await store.increment('a')
    await store.decrement('a')
    expect(await store.get('a')).toMatchObject({ totalHits: 1, resetTime: expect.any(Date) })
    await inTurn(['a', 'a'], (key) => store.decrement(key))
    expect(await store.increment('a')).toMatchObject({ totalHits: 1 })
  })

  test('concurrent refunds of one hit leave zero', async () => {
    const store = storeOf(new FailingProgram())
    await store.increment('a')
    await Promise.all([1, 2, 3].map(() => store.decrement('a')))
    expect(await store.get('a')).toMatchObject({ totalHits: 0 })
  })

  test('resetKey and resetAll keep to their limiter, and a long key is shortened', async () => {
    const program = new FailingProgram()
    const [store, other] = [storeOf(program), storeOf(program, 20_000)]
    for (const one of [store, other]) await inTurn(['a', 'x'.repeat(9000)], (k) => one.increment(k))
    await store.resetKey('a')
    expect(await store.get('a')).toBeUndefined()
    await store.resetAll()
    expect(await program.keys()).toEqual([
      expect.stringMatching(/^rate-limit\/express,20000,5\/#[\w-]{43}$/),
      'rate-limit/express,20000,5/a',
    ])
  })

  test('an outage refuses with 503 unless either option allows', async () => {
    const program = new FailingProgram()
    const get = await serve(program, {
      plain: {},
      ours: { ours: { whenUnavailable: 'allow' } },
      theirs: { passOnStoreError: true },
    })
    program.isDown = true
    expect(await get('plain', 'ours', 'ours', 'theirs')).toEqual([503, 200, 200, 200])
  })

  test('a store that two limiters use fails, and a window with a fraction warns', async () => {
    const warnings = collectWarnings()
    const store = storeOf(new FailingProgram(), 1500)
    await store.increment('a')
    await expect.poll(() => warnings).toContainEqual(expect.stringMatching(/1500 ms lasts 2 s/))
    store.init({ windowMs: 1000, limit: 5 })
    await expect(store.increment('a')).rejects.toThrow(/exactly one limiter/)
  })
})

describe('@fastify/rate-limit', () => {
  test('a route with settings counts alone or with its group, and the others together', async () => {
    const app = await appOf(new FailingProgram())
    app.get('/global', async () => '')
    const routes = { a: {}, b: {}, send: { groupId: 'otp' }, resend: { groupId: 'otp' } }
    for (const [name, rateLimit] of Object.entries(routes)) {
      app.get(`/${name}`, { config: { rateLimit } }, async () => '')
    }
    expect(await statuses(app, '/', '/a', '/b', '/send')).toEqual([200, 200, 200, 200])
    expect(await statuses(app, '/global', '/a', '/resend')).toEqual([429, 429, 429])
  })

  test.each([
    { settings: {}, seconds: [2, 1, 1, 1], after: 200 },
    { settings: { continueExceeding: true }, seconds: [2, 2, 2, 2], after: 429 },
    { settings: { exponentialBackoff: true }, seconds: [2, 2, 4, 8], after: 429 },
  ])('with $settings, the window has $seconds s left', async ({ settings, seconds, after }) => {
    const program = new FailingProgram()
    const app = await appOf(program, settings)
    const left = async () => Number((await app.inject('/')).headers['x-ratelimit-reset'])
    const first = await left()
    await program.pass(1000)
    expect([first, await left(), await left(), await left()]).toEqual(seconds)
    await program.pass(1000 * seconds.at(-1)! - (after === 200 ? 0 : 100))
    expect(await statuses(app, '/')).toEqual([after])
  })

  test('a backoff beyond the longest TTL still refuses with 429', async () => {
    const app = await appOf(new FailingProgram(), { exponentialBackoff: true })
    const all = await statuses(app, ...Array.from({ length: 70 }, () => '/'))
    expect(new Set(all.slice(1))).toEqual(new Set([429]))
  })

  test('a hit over the limit is refused even if an outage prevents the renewal', async () => {
    const program = new FailingProgram()
    const app = await appOf(program, { continueExceeding: true }, { whenUnavailable: 'allow' })
    await app.inject('/')
    program.once('Increment', (send) => send().finally(() => (program.isDown = true)))
    expect(await statuses(app, '/', '/')).toEqual([429, 200])
  })

  test('a manual limiter can look without counting, and refund', async () => {
    const app = await appOf(new FailingProgram(), { global: false })
    const [check, other] = [app.createRateLimit({ max: 3 }), app.createRateLimit({ max: 4 })]
    app.get('/manual', async (request) => [
      await check(request, { increment: false }),
      await check(request),
      await other(request),
      await check(request, { increment: false }),
      await check(request, { refund: true }),
    ])
    const results = (await app.inject('/manual')).json<{ remaining: number }[]>()
    expect(results.map(({ remaining }) => remaining)).toEqual([3, 2, 3, 2, 3])
  })

  test('an outage refuses with 503 unless either option allows', async () => {
    const program = new FailingProgram()
    const apps = [
      await appOf(program),
      await appOf(program, {}, { whenUnavailable: 'allow' }),
      await appOf(program, { skipOnError: true }),
    ]
    program.isDown = true
    expect(await Promise.all(apps.map((app) => statuses(app, '/')))).toEqual([[503], [200], [200]])
  })
})

describe('rate-limiter-flexible', () => {
  test('consume, penalty, reward, get, set, block and delete keep their contracts', async () => {
    const program = new FailingProgram()
    const limiter = limiterOf(program)
    expect(await limiter.get('a')).toBeNull()
    expect(await limiter.consume('a', 2)).toMatchObject({ isFirstInDuration: true })
    await program.pass(500)
    expect(await outcome(limiter.penalty('a', 2))).toBe('4 0 1500')
    expect(await outcome(limiter.consume('a'))).toBe('refused 5 0 1500')
    expect(await outcome(limiter.reward('a', 3))).toBe('2 1 1500')
    expect(await limiter.consume('a')).toMatchObject({ isFirstInDuration: false })
    await limiter.set('a', 1, 9)
    expect(await outcome(limiter.get('a'))).toBe('1 2 9000')
    await limiter.block('a', 1e10)
    expect(await outcome(limiter.consume('a'))).toBe('refused 5 0 4500000000000')
    await limiter.block('a', 0)
    expect(await outcome(limiter.consume('a'))).toBe('refused 5 0 -1')
    expect([await limiter.delete('a'), await limiter.delete('a')]).toEqual([true, false])
    expect(await outcome(limiter.consume(7, 1, { customDuration: 5 }))).toBe('1 2 5000')
    expect(await outcome(limiterOf(program, { duration: 0 }).consume('a'))).toBe('1 2 -1')
    await expect(limiter.consume('a', 0.5)).rejects.toThrow(/points .* a whole number/)
  })

  test('blockDuration outlasts the window, and later hits do not extend it', async () => {
    const program = new FailingProgram()
    const limiter = limiterOf(program, { points: 1, blockDuration: 5 })
    await limiter.consume('a')
    expect(await outcome(limiter.consume('a'))).toBe('refused 2 0 5000')
    await program.pass(3000)
    expect(await outcome(limiter.consume('a'))).toBe('refused 3 0 2000')
    await program.pass(2000)
    expect(await outcome(limiter.consume('a'))).toBe('1 0 2000')
  })

  test('limiters share counters only if they have equal settings or the same keyPrefix', async () => {
    const program = new FailingProgram()
    const all = [
      {},
      { points: 4 },
      { duration: 3 },
      { keyPrefix: 'x' },
      { keyPrefix: 'x', points: 9 },
    ]
    const limiters = all.map((options) => limiterOf(program, options))
    const counts = await Promise.all(limiters.map((limiter) => limiter.consume('a')))
    expect(counts.map(({ consumedPoints }) => consumedPoints)).toEqual([1, 1, 1, 1, 2])
    const union = new RateLimiterUnion(limiters[0]!, limiters[3]!)
    expect(await union.consume('b')).toMatchObject({ x: { consumedPoints: 1 } })
  })

  test('an outage rejects with an error, unless insurance takes over or the option allows', async () => {
    const program = new FailingProgram()
    const insuranceLimiter = new RateLimiterMemory({ points: 1, duration: 2 })
    const insured = limiterOf(program, { insuranceLimiter, whenUnavailable: 'allow' })
    program.isDown = true
    await expect(limiterOf(program).consume('a')).rejects.toMatchObject({ code: 'NO_LEADER' })
    expect(await outcome(limiterOf(program, { whenUnavailable: 'allow' }).consume('a'))).toBe(
      '0 3 0',
    )
    expect(await outcome(insured.consume('a'))).toMatch(/^1 0/)
    expect(await outcome(insured.consume('a'))).toMatch(/^refused 2 0/)
  })
})
