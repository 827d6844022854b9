// Applies declared users to a real member with the operator's own requests, and runs the library
// with their Secrets. The permissions must cover whatever the library writes for a name.

import { mkdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { Queue, QueueEvents, Worker } from 'bullmq'
import { Keyv } from 'keyv'
import { Server } from 'socket.io'
import { expect, onTestFinished, test, vi } from 'vitest'
import { systemTimers } from '../../lib/clock.ts'
import type { CertificatePair } from '../../lib/pki/certificate.ts'
import { createBackend } from '../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { KeyvRaftbase } from '../../member/src/sdk/adapters/keyv/keyv.ts'
import { flexibleRateLimiter } from '../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { SessionStore } from '../../member/src/sdk/adapters/session/session.ts'
import { createAdapter } from '../../member/src/sdk/adapters/socket-io/socket-io.ts'
import { connect, type OpenedCluster, openCluster } from '../../member/src/sdk/index.ts'
import type { Status } from '../../member/src/wire/rest-contract.ts'
import { readRaftCluster } from '../../operator/src/api/validate.ts'
import { AuthClient } from '../../operator/src/member-client/auth-client.ts'
import { MemberTrust } from '../../operator/src/member-client/trust.ts'
import type { AuthChange } from '../../operator/src/reconcile/actions.ts'
import { changeAuth, queryAuth } from '../../operator/src/reconcile/auth-calls.ts'
import { userDifferences } from '../../operator/src/reconcile/facts/users.ts'
import { leaf, testCa, VALID } from '../support/certificates.ts'
import { DEADLINE_MS, eventually } from '../support/eventually.ts'
import { ca, certificateFlags, client, get, startMember } from '../support/secure-member.ts'

const DENIED = { code: 'PERMISSION_DENIED' }
const SHOP = { name: 'shop', permissions: [{ names: ['shop-'] }] }
const ADAPTERS = ['Sessions', 'RateLimits', 'Caches', 'SocketIO', 'BullMQ']
const BLOG = {
  name: 'blog',
  permissions: [
    { names: ['blög-'], adapters: ADAPTERS },
    { access: 'Read', keys: ['shop-prices/'] },
  ],
}

async function startScene() {
  const { cluster, member, probes, api } = await startMember((one) => [
    ...certificateFlags(one),
    '-bcrypt-cost=4',
  ])
  const baseUrl = `https://127.0.0.1:${member.clientPort}`
  const trust = new MemberTrust()
  const { certificate: cert, key } = client
  trust.use('127.0.0.1', { ca: ca.certificate, cert, key, servername: 'localhost' })
  const caller = new AuthClient({
    timers: systemTimers,
    trust,
    mustLead: () => undefined,
    timeoutMs: DEADLINE_MS,
  })
  const passwords = { root: 'root', operator: 'operator', users: new Map([['shop', 'sécret']]) }
  const context = { caller, baseUrl, passwords, signal: new AbortController().signal }
  let as: { as?: 'operator' } = {}
  let versions = 0
  const change = async (one: AuthChange): Promise<void> => {
    const action = { type: 'changeAuth', member: '', baseUrl, change: one, ...as } as const
    expect(await changeAuth(action, context)).toBeUndefined()
  }
  const changesFor = async (users: readonly object[]) => {
    const metadata = { name: 'demo', namespace: 'prod', uid: '1' }
    const spec = { version: '0.1.0', auth: { users } }
    const report = await queryAuth(context, undefined)
    if ('failure' in report) throw new Error(report.failure)
    const resource = readRaftCluster({ apiVersion: '', kind: '', metadata, spec })!
    return userDifferences(resource, report.users!).flatMap(({ changes }) => changes)
  }
  return {
    async declare(...users: readonly object[]): Promise<void> {
      await change({ type: 'changeUsers', users: [], changes: await changesFor(users) })
      expect(await changesFor(users)).toEqual([])
    },
    outputs: () => cluster.outputs(),
    metrics: async () => (await get(`${probes}/metrics`)).body,
    async presented(): Promise<unknown> {
      const { body } = await get(`${api}/v1/status`, { ca: ca.certificate, cert, key })
      return (JSON.parse(body) as Status).tls?.clientCertificates
    },
    async logIn(password: string): Promise<string | undefined> {
      const response = await caller.call(
        baseUrl,
        { type: 'login', user: 'shop', password },
        context,
      )
      return response.kind === 'done' ? response.token : undefined
    },
    async isValid(token: string | undefined): Promise<boolean> {
      const request = { type: 'getUser', user: 'shop' } as const
      return (await caller.call(baseUrl, request, { ...context, token })).kind === 'done'
    },
    putPassword: () =>
      change({ type: 'changeUsers', users: [], changes: [{ type: 'putPassword', user: 'shop' }] }),
    async enable(): Promise<void> {
      await change({ type: 'putUser', user: 'root' })
      await change({ type: 'putUser', user: 'operator' })
      await change({ type: 'enable' })
      as = { as: 'operator' }
    },
    async restartAuth(times: number): Promise<void> {
      for (let left = times; left > 0; left--) {
        await change({ type: 'disable' })
        as = {}
        await change({ type: 'enable' })
        as = { as: 'operator' }
      }
    },
    /** Replaces all files at once, as a kubelet does, and returns the directory. */
    mount(name: string, user = name, issuer: CertificatePair = ca, validity = VALID): string {
      const pair = leaf(issuer, { commonName: user, hosts: [], usages: ['client'], ...validity })
      const files = {
        'ca.crt': issuer.certificate,
        'tls.crt': pair.certificate,
        'tls.key': pair.key,
      }
      const [version, path] = [
        join(cluster.directory, `v${++versions}`),
        join(cluster.directory, name),
      ]
      mkdirSync(version)
      for (const [file, text] of Object.entries({
        ...files,
        user,
        username: user,
        password: 'unused',
        endpoints: `${baseUrl}\r\n`,
      }))
        writeFileSync(join(version, file), text)
      symlinkSync(version, `${path}.new`)
      renameSync(`${path}.new`, path)
      return path
    },
  }
}

async function useFeatures(cluster: OpenedCluster, name: string): Promise<void> {
  await cluster.kv.put(`${name}key`, 'value', { ttlSeconds: 60 })
  await cluster.lock(`${name}lock`, ({ kv }) => kv.increment(`${name}count`))
  await cluster.semaphore(`${name}pool`, 2, () => undefined)
  const [led, ticked, owned] = [1, 2, 3].map(() => Promise.withResolvers<void>())
  const ended = new AbortController()
  const { signal } = ended
  const running = [
    cluster.lead(`${name}leader`, () => led!.resolve(), { signal }),
    cluster.schedule(`${name}tick`, '* * * * * *', () => ticked!.resolve(), { signal }),
  ]
  const partitions = await cluster.partitions(`${name}parts`, 1, () => owned!.resolve())
  await Promise.all([led!.promise, ticked!.promise, owned!.promise])
  await partitions.close()
  const subscription = cluster.subscribe(`${name}news`, { signal })
  await subscription.started
  await cluster.publish(`${name}news`, 'hello')
  expect((await subscription[Symbol.asyncIterator]().next()).value).toMatchObject({
    value: 'hello',
  })
  const definition = { name: `${name}sum`, version: 1, initial: () => ({}), apply: () => 7 }
  expect(await (await cluster.machine(definition)).propose(1)).toBe(7)
  ended.abort()
  await Promise.allSettled(running)
}

/** Without a name, the adapters have their default options. */
async function useAdapters(cluster: OpenedCluster, name?: string): Promise<void> {
  const prefixed = (what: string) => ({ prefix: name && `${name}${what}/` })
  const sessions = new SessionStore(cluster, prefixed('sessions'))
  await sessions.set('id', { cookie: { originalMaxAge: null } })
  expect(await sessions.length()).toBe(1)
  const store = new KeyvRaftbase(cluster, prefixed('cache'))
  expect(await new Keyv({ store }).set('a', 1)).toBe(true)
  await flexibleRateLimiter(cluster, { points: 9, duration: 60, ...prefixed('limits') }).consume(
    'a',
  )
  const topic = name && `${name}sockets`
  const servers = [1, 2].map(
    () => new Server(createServer(), { adapter: createAdapter(cluster, { topic }) }),
  )
  let isHeard = false
  servers[1]!.on('hello' as never, () => void (isHeard = true))
  await eventually(() => servers[0]!.serverSideEmit('hello') && isHeard)
  for (const server of servers) await server.of('/').adapter.close()
  const backend = createBackend(cluster, { name: name && `${name}queues` })
  const options = { connection: {} }
  const queue = new Queue('mail', options, backend)
  const events = new QueueEvents('mail', options, backend)
  const worker = new Worker('mail', () => Promise.resolve('sent'), options, backend)
  await events.waitUntilReady()
  expect(await (await queue.add('one', {})).waitUntilFinished(events)).toBe('sent')
  await Promise.all([worker, events, queue].map((one) => one.close()))
}

test('two applications use every feature with their own names, and cannot see each other', async () => {
  const warnings = vi.spyOn(process, 'emitWarning')
  onTestFinished(() => warnings.mockRestore())
  const scene = await startScene()
  await scene.declare(SHOP, BLOG)
  await scene.enable()
  await using shop = await openCluster({ credentials: scene.mount('shop') })
  await using blog = await openCluster({ credentials: scene.mount('blog') })
  await Promise.all([useFeatures(shop, 'shop-'), useFeatures(blog, 'blög-')])
  await Promise.all([useAdapters(shop, 'shop-'), useAdapters(blog)])
  expect(warnings).not.toHaveBeenCalled()
  for (const one of [shop, blog]) expect(await one.instances()).toMatchObject([{ isSelf: true }])

  await shop.kv.put('shop-prices/tea', '3')
  expect(await blog.kv.get('shop-prices/tea')).toMatchObject({ value: '3' })
  const trespasses = [
    () => blog.kv.put('shop-prices/tea', '1'),
    () => blog.kv.get('shop-key'),
    () => blog.kv.get(`instance/${shop.registration.id}`),
    () => blog.lock('shop-lock', () => undefined),
    () => blog.subscribe('shop-news').started,
    () => blog.machine({ name: 'shop-sum', version: 1, initial: () => ({}), apply: () => 7 }),
    () => shop.kv.get('session/id'),
  ]
  for (const trespass of trespasses) await expect(trespass()).rejects.toMatchObject(DENIED)
})

test('a running program fails no call when auth begins or its permissions change, until its user is removed', async () => {
  const scene = await startScene()
  await using shop = connect({ credentials: scene.mount('shop') })
  const watch = shop.watch({ key: 'shop-count' })
  const ended = new AbortController()
  let count = 0
  const writers = Array.from({ length: 8 }, async (_, at) => {
    while (!ended.signal.aborted) await shop.kv.put(`shop-${at}`, String(count++))
  })
  const watched = watch.next()
  await eventually(() => count > 20)
  await scene.declare(SHOP)
  await scene.enable()
  await scene.declare({ ...SHOP, permissions: [{ keys: ['shop'] }] })
  ended.abort()
  await Promise.all(writers)
  await shop.kv.increment('shop-count')
  expect((await watched).value).toMatchObject({ key: 'shop-count' })
  await expect(shop.lock('shop-lock', () => undefined)).rejects.toMatchObject(DENIED)
  await scene.declare()
  await expect(shop.kv.get('shop-count')).rejects.toMatchObject(DENIED)
})

test('a password comes and goes beside the certificate, and putting it again ends no login', async () => {
  const scene = await startScene()
  await scene.declare(SHOP)
  await scene.enable()
  const credentials = scene.mount('shop')
  await using certified = connect({ credentials })
  const watched = certified.watch({ key: 'shop-last' }).next()
  const ended = new AbortController()
  const writer = (async () => {
    while (!ended.signal.aborted) await certified.kv.increment('shop-count')
  })()
  await scene.declare({ ...SHOP, password: {} })
  await scene.putPassword()
  const token = await scene.logIn('sécret')
  await scene.putPassword()
  await scene.declare({ ...SHOP, password: {} }, { ...BLOG, password: {}, compact: true })
  expect(await scene.isValid(token)).toBe(true)
  await scene.declare(SHOP)
  expect([await scene.isValid(token), await scene.logIn('sécret'), await scene.logIn('')]).toEqual([
    false,
    undefined,
    undefined,
  ])
  ended.abort()
  await writer
  await certified.kv.put('shop-last', 'seen')
  expect((await watched).value).toMatchObject({ key: 'shop-last' })
})

test('a write that is in flight when auth begins keeps the user of its certificate', async () => {
  const scene = await startScene()
  await scene.declare(SHOP)
  const credentials = scene.mount('shop')
  const ended = new AbortController()
  const writers = Array.from({ length: 6 }, async () => {
    await using shop = connect({ credentials })
    while (!ended.signal.aborted)
      await Promise.all([shop.kv.increment('shop-count'), shop.kv.get('shop-count')])
  })
  const written = Promise.allSettled(writers)
  await scene.enable()
  await scene.restartAuth(10)
  ended.abort()
  expect((await written).filter(({ status }) => status === 'rejected')).toEqual([])
})

test('a program waits for the Secret of a rebuilt cluster, and follows a renamed user', async () => {
  const scene = await startScene()
  await scene.declare(SHOP)
  await scene.enable()
  vi.stubEnv('RAFTBASE_CREDENTIALS', scene.mount('shop', 'shop', testCa('the earlier CA')))
  onTestFinished(() => void vi.unstubAllEnvs())
  await using shop = await openCluster({ dataDir: 'only-on-a-laptop' })
  const waiting = shop.kv.put('shop-key', 'first', { timeoutMs: DEADLINE_MS })
  await expect(shop.kv.get('shop-key', { timeoutMs: 500 })).rejects.toThrow(/cannot be used/)
  scene.mount('shop')
  await waiting

  await scene.declare({ ...SHOP, name: 'shop-2' })
  scene.mount('shop', 'shop-2')
  await expect.poll(() => shop.kv.get('shop-key')).toMatchObject({ value: 'first' })
  await expect
    .poll(() => shop.instances())
    .toMatchObject([{ id: expect.stringMatching(/^shop-2\./), isSelf: true }])
})

const validity = (hours: number) => ({
  ...VALID,
  notAfterMs: Math.floor(Date.now() / 1000 + hours * 3600) * 1000,
})

test('a member reports the certificate of a program, which tells it of a renewal', async () => {
  const scene = await startScene()
  const [old, renewed] = [validity(2), validity(1)]
  const reported = ({ notAfterMs }: typeof old) =>
    expect.objectContaining({ commonName: 'shop', notAfter: new Date(notAfterMs).toISOString() })
  await using shop = connect({ credentials: scene.mount('shop', 'shop', ca, old) })
  await shop.kv.put('shop-key', 'value')
  expect(await scene.presented()).toContainEqual(reported(old))
  expect(await scene.metrics()).toContain(
    `presented_certificate_expiry_seconds{common_name="shop"} ${old.notAfterMs / 1000}\n`,
  )
  // The first handshake counts for five minutes, so only an earlier expiry can show the report.
  scene.mount('shop', 'shop', ca, renewed)
  await expect.poll(() => scene.presented()).toContainEqual(reported(renewed))
  expect(scene.outputs()).not.toContain('MaxListeners')
})

test('a wrong directory, or one beside discovery, is refused with the name of the setting', () => {
  expect(() => connect({ credentials: '/absent' })).toThrow(
    /^credentials: \/absent\/tls.crt does not exist/,
  )
  vi.stubEnv('RAFTBASE_CREDENTIALS', '/absent')
  vi.stubEnv('RAFTBASE_DISCOVER', '127.0.0.1')
  onTestFinished(() => void vi.unstubAllEnvs())
  expect(() => connect()).toThrow(/^RAFTBASE_CREDENTIALS .* cannot be combined with discovery/)
})
