// Tests the session store under express-session and @fastify/session, on a member in memory.

import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { fastifyCookie } from '@fastify/cookie'
import fastifySession from '@fastify/session'
import express from 'express'
import expressSession from 'express-session'
import { fastify } from 'fastify'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { SessionStore } from '../../../../member/src/sdk/adapters/session/session.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, pass, Program } from '../program.ts'
import { Browser, expressRoutes, fastifyRoutes, SECRET } from './support/session-routes.ts'

const HOUR_MS = 3_600_000
const MARGIN_MS = HOUR_MS / 100
const PATIENT = { timeoutMs: 60_000 }
const Session = expressSession.Session as unknown as new (request: object) => object

function storeAt(level = 3) {
  const program = new Program(new ApplyingMember({ level }))
  const logger = { info() {}, warn() {} }
  const store = new SessionStore(program.cluster, { logger })
  const { kv } = program.cluster
  return {
    program,
    store,
    kv,
    entries: () => Array.fromAsync(kv.list({ prefix: 'session/' })),
    get: store.get.bind(store),
    set: store.set.bind(store),
    touch: store.touch.bind(store),
    destroy: store.destroy.bind(store),
  }
}

function cookieFor(ms: number) {
  return { cookie: { originalMaxAge: ms, expires: new Date(Date.now() + ms) } }
}

/** Starts an application whose routes /slow and /note wait until the test opens `gate`. */
async function serve(library: string, store: SessionStore, resave = false) {
  const [entered, gate] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const paused = { count: 0 }
  const pause = (): Promise<void> => {
    paused.count++
    entered.resolve()
    return gate.promise
  }
  const cookie = { maxAge: HOUR_MS, secure: false }
  const options = { store, secret: SECRET, cookie, rolling: true, saveUninitialized: false }
  let url: string
  if (library === 'express-session') {
    const app = express().use(expressSession({ ...options, resave }), expressRoutes(pause))
    const server = app.listen(0, '127.0.0.1')
    onTestFinished(() => server.close().closeAllConnections())
    await once(server, 'listening')
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  } else {
    const app = fastify({ forceCloseConnections: true })
    onTestFinished(() => app.close())
    await app.register(fastifyCookie).register(fastifySession, options)
    fastifyRoutes(app, pause)
    url = await app.listen({ port: 0, host: '127.0.0.1' })
  }
  const browser = new Browser()
  const visit = async (path: string) => (await browser.visit(url + path)).text
  return { url, browser, visit, paused, entered: entered.promise, open: gate.resolve }
}

describe.each([3, 2])('at feature level %i', (level) => {
  test('sessions are set, listed, counted, destroyed and cleared under their prefix', async () => {
    const { store, kv, get, set, destroy } = storeAt(level)
    await kv.put('sessions', 'not ours')
    const ada = { user: 'ada', at: new Date(0), nothing: undefined, half: '\uD800' }
    await set('a', ada)
    await destroy('a')
    await destroy('a')
    expect(await get('a')).toBeNull()
    await Promise.all([set('a', ada), set('a/*', { user: 'bob' })])
    expect(await store.all()).toEqual([
      { id: 'a', user: 'ada', at: '1970-01-01T00:00:00.000Z', half: '\uD800' },
      { id: 'a/*', user: 'bob' },
    ])
    expect(await store.length()).toBe(2)
    await store.clear()
    expect((await Array.fromAsync(kv.list())).map(({ key }) => key)).toEqual(['sessions'])
  })

  test('a touch of a session that is gone succeeds, and creates nothing', async () => {
    const { touch, entries } = storeAt(level)
    await touch('gone', cookieFor(HOUR_MS))
    expect(await entries()).toEqual([])
  })

  describe.each(['express-session', '@fastify/session'])('under %s', (library) => {
    test('a login lasts until the logout, and its old cookie is useless', async () => {
      const { store, entries } = storeAt(level)
      const { url, browser, visit } = await serve(library, store)
      await visit('/login/ada')
      const thief = new Browser(browser.cookie)
      await visit('/login/bob')
      expect([await visit('/user'), (await thief.visit(`${url}/user`)).text]).toEqual([
        'bob',
        'nobody',
      ])
      await visit('/logout')
      expect([await visit('/user'), await entries()]).toEqual(['nobody', []])
    })

    test('150 parallel requests through three instances save with a few writes', async () => {
      const { program, store } = storeAt(level)
      const programs = [0, 1, 2].map(() => new Program(program.member))
      const apps = await Promise.all(
        programs.map(({ cluster }) => serve(library, new SessionStore(cluster, PATIENT))),
      )
      await apps[0]!.visit('/login/ada')
      const visits = Array.from({ length: 150 }, (_, i) =>
        new Browser(apps[0]!.browser.cookie).visit(`${apps[i % 3]!.url}/note/${i}`),
      )
      const counts = () => apps.map(({ paused }) => paused.count)
      await expect.poll(counts, { timeout: 20_000 }).toEqual([50, 50, 50])
      const before = program.member.store.revision
      for (const { open } of apps) open()
      expect(await Promise.all(visits)).toEqual(visits.map(() => ({ status: 200, text: 'done' })))
      expect(await store.all()).toMatchObject([{ user: 'ada', note: expect.any(String) }])
      expect(program.member.store.revision - before).toBeLessThanOrEqual(6)
    })

    test('a slow request that changes the session does not undo a logout', async () => {
      const { store, entries } = storeAt(level)
      const { visit, entered, open } = await serve(library, store)
      await visit('/login/ada')
      const slow = visit('/slow')
      await entered
      await visit('/logout')
      open()
      expect([await slow, await entries()]).toEqual(['done', []])
    })
  })
})

test.each([
  ['express-session', false],
  ['express-session', true],
  ['@fastify/session', false],
])('under %s with resave %s, a request moves only the deadline', async (library, resave) => {
  // express-session reads the clock twice, and takes a millisecond between them off originalMaxAge.
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now())
  onTestFinished(() => now.mockRestore())
  const { store, kv, entries } = storeAt()
  const { visit } = await serve(library, store, resave)
  await visit('/login/ada')
  const [{ key, value }] = (await entries()) as [Awaited<ReturnType<typeof entries>>[0]]
  // The stored date has passed, as it has once a session has rolled for longer than its maxAge.
  const old = value.replace(/"expires":"\d{4}/, '"expires":"2001')
  const { revision } = await kv.put(key, old, { ttlSeconds: 60 })
  expect(await visit('/user')).toBe('ada')
  expect(await entries()).toMatchObject([{ value: old, revision }])
  expect((await kv.expiry(key))?.remainingMs).toBeGreaterThan(HOUR_MS - 60_000)
})

test.each([
  ['maxAge, rounded up', { originalMaxAge: 1 }, 1],
  ['no expiry', { originalMaxAge: null, expires: null }, 86_400],
  ["express-session's expires: false", { originalMaxAge: false, expires: false }, 86_400],
  ['a date that is invalid', { expires: new Date(Number.NaN) }, 86_400],
  ['the last date', { expires: new Date(8.64e15) }, 9_000_000_000],
  ['a date that has passed', { originalMaxAge: HOUR_MS, expires: new Date(1) }, undefined],
  ['a negative maxAge', { originalMaxAge: -1 }, undefined],
])('a cookie with %s decides the time to live', async (_name, cookie, seconds) => {
  const { kv, set } = storeAt()
  await set('a', cookieFor(HOUR_MS))
  await set('a', { cookie })
  expect((await kv.expiry('session/a'))?.remainingMs).toBe(seconds && 1000 * seconds)
})

test('the touch after a response that outlasted its cookie renews the session', async () => {
  const { kv, set, touch } = storeAt()
  await set('a', cookieFor(1000))
  await touch('a', { cookie: { originalMaxAge: HOUR_MS, expires: new Date(1) } })
  expect((await kv.expiry('session/a'))?.remainingMs).toBe(HOUR_MS + MARGIN_MS)
})

test.each([
  ['express-session', false],
  ['express-session', true],
  ['@fastify/session', false],
])(
  'under %s with resave %s, few requests renew a session, which outlasts its cookie',
  async (library, resave) => {
    const { program, store, kv, entries } = storeAt()
    const { visit } = await serve(library, store, resave)
    await visit('/login/ada')
    const { key } = (await entries())[0]!
    const deadlines = new Set<number>()
    for (let request = 0; request < 50; request++) {
      await program.pass(2000)
      const cookieFromMs = Date.now()
      expect(await visit('/user')).toBe('ada')
      const { expiresAt, remainingMs } = (await kv.expiry(key))!
      expect(remainingMs).toBeGreaterThanOrEqual(cookieFromMs + HOUR_MS - Date.now())
      expect(remainingMs).toBeLessThanOrEqual(HOUR_MS + MARGIN_MS)
      deadlines.add(expiresAt.getTime())
    }
    expect(deadlines.size).toBeGreaterThan(2)
    expect(deadlines.size).toBeLessThan(10)
  },
)

test('a touch with a shorter maxAge shortens the session', async () => {
  const { store, kv } = storeAt()
  await store.set('a', cookieFor(HOUR_MS))
  await store.touch('a', cookieFor(5000))
  expect((await kv.expiry('session/a'))?.remainingMs).toBe(5000)
})

test.each([
  ['/redirect', '/user', 'bob'],
  ['/redirect', '/login/ada', 'bob'],
  ['/save', '/user', 'bob'],
  ['/file', '/user', 'bob'],
  ['/destroy', '/login/ada', 'nobody'],
])(
  'another instance sees the effect of %s after %s once the headers arrive',
  async (path, before, user) => {
    const { program, store } = storeAt()
    const one = await serve('express-session', store)
    const other = await serve(
      'express-session',
      new SessionStore(new Program(program.member).cluster),
    )
    await one.visit(before)
    program.intercept = (_method, send) => sleep(50).then(send)
    const { cookie } = one.browser
    const { headers } = await fetch(one.url + path, { headers: { cookie }, redirect: 'manual' })
    other.browser.cookie = headers.getSetCookie()[0]?.split(';')[0] ?? cookie
    expect(await other.visit('/user')).toBe(user)
  },
)

test('a failure rejects the promise, but ends no program that has dropped it', async () => {
  const { program, store } = storeAt()
  const logger = { info() {}, warn() {} }
  const broken = new SessionStore(program.cluster, { logger, ttlSeconds: () => Number.NaN })
  await expect(broken.set('a', {})).rejects.toMatchObject({ details: { field: 'ttlSeconds' } })
  await program.cluster.close()
  void store.destroy('a')
  await expect(store.destroy('a')).rejects.toMatchObject({ status: 503, statusCode: 503 })
})

test('a session whose cookie has expired is not found, even before its key is deleted', async () => {
  const { kv, get } = storeAt()
  await kv.put('session/a', { cookie: { expires: new Date(1).toISOString() } }, { ttlSeconds: 1 })
  expect(await get('a')).toBeNull()
})

test("load gives one of express-session's own objects, which can be saved", async () => {
  const { store, get, set } = storeAt()
  await set('a', { ...cookieFor(HOUR_MS), user: 'ada' })
  const session = (await promisify(store.load.bind(store)<expressSession.Session>)('a'))!
  expect(session).toBeInstanceOf(expressSession.Session)
  await promisify(Object.assign(session, { user: 'bob' }).save.bind(session))()
  expect(await get('a')).toMatchObject({ user: 'bob' })
})

test('the request that created a session does not undo its logout either', async () => {
  const { store, get, set, destroy } = storeAt()
  const session = new Session({ sessionID: 'a', sessionStore: store })
  await set('a', Object.assign(session, { user: 'ada' }))
  await destroy('a')
  await set('a', Object.assign(session, { wasSlow: true }))
  expect(await get('a')).toBeNull()
})

test('a login is kept although Passport saves it before it has a lifetime', async () => {
  const { cluster } = storeAt().program
  const store = new SessionStore(cluster, { ttlSeconds: ({ left = 0 }) => Number(left) })
  const session = new Session({ sessionID: 'a', sessionStore: store })
  await store.set('a', session)
  await store.set('a', Object.assign(session, { left: 60 }))
  expect(await store.get('a')).toEqual({ left: 60 })
  await store.destroy('a')
  await store.set('a', Object.assign(session, { left: 0 }))
  await store.set('a', Object.assign(session, { left: 60 }))
  expect(await store.get('a')).toBeNull()
})

test('a session near its deadline is renewed when its request begins', async () => {
  const { store, kv, entries } = storeAt()
  const { visit, entered, open } = await serve('express-session', store)
  await visit('/login/ada')
  const { key } = (await entries())[0]!
  await kv.touch(key, { ttlSeconds: 2 })
  const slow = visit('/slow')
  await entered
  // A listing waits for the store's earlier operations.
  await store.ids()
  expect((await kv.expiry(key))?.remainingMs).toBe(HOUR_MS + MARGIN_MS)
  open()
  await slow
  expect(await store.all()).toMatchObject([{ user: 'ada', wasSlow: true }])
})

test.each([
  ['load', {}, {}],
  ['reload', { headers: {}, session: {} }, {}],
  ['a WebSocket', { headers: { upgrade: 'websocket' } }, {}],
  ['a request with disableTouch', { headers: {} }, { disableTouch: true }],
  ['a request with an absolute lifetime', { headers: {} }, { ttlSeconds: () => 2 }],
])('%s does not renew a session near its deadline', async (_name, request, options) => {
  const { program, kv } = storeAt()
  const store = new SessionStore(program.cluster, options)
  await kv.put('session/a', JSON.stringify(cookieFor(HOUR_MS)), { ttlSeconds: 2 })
  store.createSession({ ...request, sessionID: 'a' }, (await store.get('a'))!)
  await store.ids()
  expect((await kv.expiry('session/a'))?.remainingMs).toBe(2000)
})

test('a regenerate whose answer is lost succeeds, and then excludes the old generation', async () => {
  const { program, store, get, set } = storeAt()
  const compareAndSet = promisify(store.compareAndSet.bind(store))
  const next = { __fastifySessionMetadata: { generation: 'b' } }
  await set('a', {})
  program.once('Txn', (send) => send().then(() => LOST))
  await compareAndSet('a', 'a', next)
  await expect(compareAndSet('a', 'a', { user: 'ada' })).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await get('a')).toEqual(next)
})

test('once an outage is reported, requests fail without waiting for their timeout', async () => {
  const { program } = storeAt()
  let isReported = false
  const logger = { info() {}, warn: () => void (isReported = true) }
  const store = new SessionStore(program.cluster, { logger })
  const request = () => outcomeOf(store.get('a').catch((error: unknown) => error))
  program.intercept = async () => LOST
  const first = request()
  await expect.poll(() => program.pass(100).then(() => isReported), { interval: 1 }).toBe(true)
  const later = request()
  await program.pass(0)
  expect([first.value, later.value]).toMatchObject([{ status: 503 }, { status: 503 }])
})

test('a logout that a failover loses is sent again', async () => {
  const { program, get, set, destroy } = storeAt()
  await set('a', {})
  program.once('DeleteRange', async () => LOST)
  await destroy('a')
  expect(await get('a')).toBeNull()
})

test('bad input is refused with the name of its field, and without its value', async () => {
  const { program, kv, get, set, touch } = storeAt()
  await kv.put('session/other', 'secret')
  const failures = [set('', {}), set('a', { count: 1n }), touch('a', null as never), get('other')]
  const fields = ['id', 'session', 'session', 'prefix']
  const reasons = await Promise.all(failures.map((call) => call.catch((error: unknown) => error)))
  expect(reasons).toMatchObject(fields.map((field) => ({ details: { field } })))
  expect(String(reasons[3])).not.toContain('secret')
  expect(() => new SessionStore({} as never)).toThrow('openCluster()')
  expect(() => new SessionStore(program.cluster, { ttl: 5 } as never)).toThrow('mean ttlSeconds')
})

const regenerated = { __fastifySessionMetadata: { generation: 'b' } }
type Rival = (kv: Program['cluster']['kv'], attempt: number) => Promise<unknown>
const saves: Rival = (kv, attempt) => kv.put('session/a', { attempt })
const touches: Rival = (kv) => kv.touch('session/a', { ttlSeconds: 60 })
const destroys: Rival = (kv, n) => (n < 3 ? saves(kv, n) : kv.delete('session/a'))
const regenerates: Rival = (kv, n) => (n < 3 ? saves(kv, n) : kv.put('session/a', regenerated))

describe('while another instance keeps winning the race', () => {
  test.each([
    ['a save gives way to the third later save', saves, { n: 1 }, 'saved', { attempt: 3 }],
    ['a save does not give way to touches', touches, { n: 1 }, 'saved', { n: 1 }],
    ['a regenerate does not give way', saves, regenerated, 'saved', regenerated],
    ['an expired cookie still ends the session', saves, cookieFor(-1), 'saved', null],
    ['a save does not undo a logout', destroys, { n: 1 }, 'ENOENT', null],
    ['a save does not undo a regenerate', regenerates, { n: 1 }, 'ENOENT', regenerated],
  ])('%s', async (_name, rival, session, outcome, stored) => {
    // At this level, a touch changes the revision too.
    const { program, store } = storeAt(2)
    const { kv } = new Program(program.member).cluster
    await store.set('a', {})
    let callCount = 0
    program.intercept = async (method, send) => {
      // An attempt to put makes two calls, because this level refuses the one with a deadline.
      if (method === 'Txn' && ++callCount <= 20) await rival(kv, Math.ceil(callCount / 2))
      return send()
    }
    const result = await promisify(store.compareAndSet.bind(store))('a', 'a', session).then(
      () => 'saved',
      (error: { code: string }) => error.code,
    )
    expect([result, await store.get('a')]).toEqual([outcome, stored])
  })
})

function ofGeneration(generation: string, note = '') {
  return { note, __fastifySessionMetadata: { generation } }
}

test.each([
  ['a save', ofGeneration('m', 'changed'), 'saved', ofGeneration('new')],
  ['a regenerate to a lower ID', ofGeneration('l'), 'ENOENT', ofGeneration('l')],
  ['a regenerate to a longer ID', ofGeneration('mm'), 'ENOENT', ofGeneration('mm')],
  ['a logout', null, 'ENOENT', null],
])('a regenerate that races with %s needs one attempt', async (_name, rival, outcome, stored) => {
  const { program, store } = storeAt()
  const other = new SessionStore(new Program(program.member).cluster)
  await store.set('a', ofGeneration('m'))
  let attemptCount = 0
  program.intercept = async (method, send) => {
    if (method === 'Txn' && ++attemptCount === 1)
      await (rival === null ? other.destroy('a') : other.set('a', rival))
    return send()
  }
  const regenerate = outcomeOf(
    promisify(store.compareAndSet.bind(store))('a', 'm', ofGeneration('new')),
  )
  expect(await store.get('a')).toEqual(stored)
  expect([regenerate.error ?? 'saved', attemptCount]).toEqual([outcome, 1])
})

/** Makes random calls on one session, and returns their results and its final state. */
async function play(seed: number, { isAwaited }: { isAwaited: boolean }) {
  const { program, kv } = storeAt(4)
  const store = new SessionStore(program.cluster, {
    ...PATIENT,
    ttlSeconds: ({ left }) => Number(left),
  })
  const compareAndSet = promisify(store.compareAndSet.bind(store))
  const prng = new SeededPrng(seed)
  const rarely = <T>(rare: T, usual: T): T => (prng.next(6) === 0 ? rare : usual)
  const kindsOfSave = [
    (session: object) => store.set('a', session),
    (session: object) => store.set('a', store.createSession({ sessionID: 'a' }, session)),
    (session: object) => compareAndSet('a', rarely('b', 'a'), session),
  ]
  const others = [
    ...kindsOfSave,
    () => store.get('a'),
    (session: object) => store.touch('a', session),
    () => store.destroy('a'),
    () => store.clear(),
    () => store.all(),
  ]
  const results: Promise<unknown>[] = [store.set('a', { left: 60 })]
  for (let step = 0; step < 7; step++) {
    const call = step % 2 === 0 ? kindsOfSave[seed % 3]! : others[prng.next(others.length)]!
    const __fastifySessionMetadata = { generation: rarely('b', 'a') }
    const left = rarely(30 * prng.next(2), 60)
    const result = call({ step, left, cookie: {}, __fastifySessionMetadata })
    results.push(result.catch((error: { code: string }) => error.code))
    if (isAwaited) await results.at(-1)
  }
  return [await Promise.all(results), await store.get('a'), await kv.expiry('session/a')]
}

describe('among many calls that are not awaited', () => {
  const IDS = Array.from({ length: 12 }, (_, i) => String(i))

  test('each listing shows exactly the earlier writes', async () => {
    const { store } = storeAt(4)
    await Promise.all(IDS.map((id) => store.set(id, cookieFor(HOUR_MS))))
    const calls = IDS.map((id) => Promise.all([store.destroy(id), store.length()]))
    const counts = (await Promise.all(calls)).map(([, count]) => count)
    expect(counts).toEqual(IDS.map((_, i) => IDS.length - 1 - i))
  })

  test.each([4, 3])(
    'listings keep their place among saves, destroys and clears at level %i',
    async (level) => {
      const { store } = storeAt(level)
      const prng = new SeededPrng(level)
      const model = new Map<string, number>()
      const expected: unknown[] = []
      const listings: Promise<unknown>[] = []
      const writes = Array.from({ length: 60 }, (_, step) => {
        const ids = [...model.keys()].toSorted()
        expected.push(
          ids,
          ids.map((id) => ({ id, step: model.get(id) })),
        )
        listings.push(store.ids(), store.all())
        const id = IDS[prng.next(IDS.length)]!
        if (step % 25 === 24) {
          model.clear()
          return store.clear()
        }
        if (prng.next(2) === 0 && model.delete(id)) return store.destroy(id)
        model.set(id, step)
        return store.set(id, { ...cookieFor(HOUR_MS), step })
      })
      await Promise.all(writes)
      expect(await Promise.all(listings)).toMatchObject(expected)
    },
  )

  test('merged saves give the results of calls that are made one by one', async () => {
    for (let seed = 0; seed < 200; seed++) {
      const expected = await play(seed, { isAwaited: true })
      expect(await play(seed, { isAwaited: false }), `seed ${seed}`).toEqual(expected)
    }
  })

  test('a session that is too large fails no other save', async () => {
    const { store, program } = storeAt(4)
    program.member.entryQuotaBytes = 2 ** 20
    const calls = ['a', 'b', 'c'.repeat(2 ** 21)].map((note) => store.set('a', { note }))
    const statuses = (await Promise.allSettled(calls)).map(({ status }) => status)
    expect(statuses).toEqual(['fulfilled', 'fulfilled', 'rejected'])
    expect(await store.get('a')).toEqual({ note: 'b' })
  })

  test('a read follows the save of its session', async () => {
    const { store } = storeAt(4)
    const save = promisify(store.compareAndSet.bind(store))
    const [, , , read] = await Promise.all([
      Promise.all(IDS.map(() => store.clear())),
      store.set('a', cookieFor(HOUR_MS)),
      save('a', 'a', { ...cookieFor(HOUR_MS), user: 'ada' }),
      store.get('a'),
    ])
    expect(read).toMatchObject({ user: 'ada' })
  })

  test.each(['destroy', 'clear'])('a repeated %s spares a later session', async (method) => {
    const { program, store } = storeAt()
    // The last delete and its second attempt are lost, so the third attempt is late.
    let count = 0
    program.intercept = (name, send) =>
      name === 'DeleteRange' && [12, 13].includes(++count)
        ? program.rpc.pause(100).then(() => LOST)
        : send()
    await Promise.all([
      ...IDS.map(() => (method === 'clear' ? store.clear() : store.destroy('a'))),
      store.set('a', cookieFor(HOUR_MS)),
      pass(program.member.timers, 1000, 5),
    ])
    expect([count, await store.ids()]).toEqual([14, ['a']])
  })
})
