// `raftbase migrate --move` between servers with users. The other side is etcd if that is installed.

import { describe, expect, onTestFinished, test } from 'vitest'
import type { MigrationOptions, Progress } from '../../../../member/src/tools/migrate/migration.ts'
import { CLIENT_ROLE } from '../../../../operator/src/api/clients.ts'
import {
  COMPACT_ROLE,
  PASSWORD_ROLE,
  USER_ROLE_PREFIX,
} from '../../../../operator/src/api/users.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/free-ports.ts'
import {
  ACCEPTED,
  DENIED,
  Login,
  ROOT_PASSWORD,
  WRONG_PASSWORD,
} from '../../../system/etcd-api/support/auth-client.ts'
import { refusalOf } from '../../../system/etcd-api/support/etcd-client.ts'
import {
  at,
  expectSwitched,
  fill,
  OTHER,
  PATIENTLY,
  pausedAt,
  run,
  type Server,
  startBoth,
  startMigrate,
  startServer,
  TEST_MS,
} from './support.ts'

const FENCED = '15 etcdserver: corrupt cluster'
const ROOT = `root:${ROOT_PASSWORD}`
const MOVE = ['--move', `--from-user=${ROOT}`, `--to-user=${ROOT}`]
const SHOP_KEYS = ['READWRITE', 'shop/', 'shop0'] as const

const anonymous = ({ client }: Server) => new Login(client.grpc)
const rootOf = (server: Server) => anonymous(server).logIn('root', ROOT_PASSWORD)

/** Returns ACCEPTED, or why the user cannot log in or write. */
function tryWrite(server: Server, user = 'shop', password = user): Promise<string> {
  const login = anonymous(server).logIn(user, password)
  return refusalOf(login.then((one) => one.ask('KV/Put', { key: 'shop/probe' })))
}

/** Both servers require a login. The source has keys, a lease and the user shop. */
async function startWithUsers(targetFlags: readonly string[] = []) {
  const [source, target] = await startBoth(OTHER, 'raftbase', targetFlags)
  await fill(source, 2000)
  await source.client.grant({ ID: 7n, TTL: 600n })
  await source.client.put({ key: 'shop/leased', lease: 7n })
  await anonymous(source).addUser('shop', [SHOP_KEYS])
  for (const server of [source, target]) {
    await anonymous(server).ask('Auth/UserAdd', { name: 'root', password: ROOT_PASSWORD })
    await anonymous(server).ask('Auth/UserGrantRole', { user: 'root', role: 'root' })
    await anonymous(server).ask('Auth/AuthEnable')
  }
  return { source, target }
}

function move(source: Server, target: Server, options: Partial<MigrationOptions> = {}) {
  const account = { name: 'root', password: ROOT_PASSWORD }
  const [from, to] = [source, target].map(({ url }) => ({
    endpoints: [url],
    credentials: {},
    account,
  }))
  return run(source, target, { from: from!, to: to!, moves: true, ...options })
}

/** Writes new keys as shop to whichever server takes them, and notes which one did. */
async function startWriter(servers: readonly Server[]) {
  const logins = [await anonymous(servers[0]!).logIn('shop'), anonymous(servers[1]!)]
  const written: { key: string; server: number; atMs: number }[] = []
  const state = { isStopped: false }
  const done = (async () => {
    for (let n = 0; !state.isStopped; n++) {
      const [server, key] = [n % 2, `shop/${n}`]
      const outcome = await logins[server]!.try('KV/Put', { key })
      if (outcome === ACCEPTED) written.push({ key, server, atMs: performance.now() })
      else if (outcome !== FENCED && outcome !== DENIED)
        logins[server] = await logins[server]!.logIn('shop').catch(() => logins[server]!)
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  })()
  const stop = () => {
    state.isStopped = true
    return done
  }
  onTestFinished(stop)
  const reaches = (server: number) =>
    eventually('a write', () => written.at(-1)?.server === server || undefined, PATIENTLY)
  return { written, stop, reaches }
}

async function isUnguarded(source: Server): Promise<boolean> {
  const { version } = await (await rootOf(source)).ask('Maintenance/Status')
  return OTHER === 'etcd' && /^3\.[45]\./.test(version as string)
}

async function shopKeysOf(server: Server): Promise<string[]> {
  const range = { key: SHOP_KEYS[1], range_end: SHOP_KEYS[2] }
  const { kvs } = await (await rootOf(server)).ask('KV/Range', range)
  return (kvs as { key: string }[]).map(({ key }) => key)
}

describe('raftbase migrate --move', { timeout: TEST_MS }, () => {
  test('moves in and back under a writer that tries both stores, and loses no write', async () => {
    const { source, target } = await startWithUsers()
    await (await rootOf(source)).addUser('leaver', [SHOP_KEYS])
    const writer = await startWriter([source, target])
    await writer.reaches(0)

    const moved = await startMigrate(source, target, ...MOVE).ended
    expect(moved).toEqual({ ...moved, code: 0 })
    expect(moved.stdout).toMatch(/copied 2 users, and paused writes for .*\n.*itself: root\./)
    await writer.reaches(1)
    const root = await rootOf(target)
    expect(await root.ask('Lease/LeaseTimeToLive', { ID: 7 })).toMatchObject({ grantedTTL: '600' })
    expect(await root.ask('Auth/RoleList')).toMatchObject({ roles: ['leaver', 'shop'] })
    expect(await (await root.logIn('shop')).try('KV/Put', { key: 'other' })).toBe(DENIED)
    await root.ask('Auth/UserDelete', { name: 'leaver' })
    await root.addUser('joiner', [SHOP_KEYS])
    await root.ask('KV/DeleteRange', { key: 'shop/leased' })

    const back = await startMigrate(target, source, ...MOVE).ended
    expect(back).toEqual({ ...back, code: 0 })
    await writer.reaches(0)
    await writer.stop()
    const { written } = writer
    const turns = written.filter(({ server }, i) => server !== written[i - 1]?.server)
    expect(turns.map(({ server }) => server)).toEqual([0, 1, 0])
    expect(await shopKeysOf(source)).toEqual(written.map(({ key }) => key).toSorted())
    expect(await tryWrite(source, 'joiner')).toBe(ACCEPTED)
    expect(await tryWrite(source, 'joiner', '')).toBe(WRONG_PASSWORD)
    expect(await tryWrite(source, 'leaver')).toBe(WRONG_PASSWORD)
    expect(await tryWrite(target)).toBe(FENCED)

    await move(source, target)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([FENCED, ACCEPTED])
  })

  test('the fence outlasts a restart, and old revisions are compacted in both directions [nightly]', async () => {
    const [source, target] = await startBoth(OTHER, 'raftbase')
    await fill(source, 200)
    await source.client.grant({ ID: 7n, TTL: 10n })
    const keptAt = { server: source }
    const timer = setInterval(() => keptAt.server.client.keepAlive().renew(7n), 300)
    onTestFinished(() => clearInterval(timer))
    await run(source, target, { moves: true, ...at('admitting', () => (keptAt.server = target)) })
    await expectSwitched(source, target)
    await source.restart()
    expect(await refusalOf(source.client.delete({ key: 'key/00001' }))).toBe(FENCED)
    expect(await refusalOf(source.client.revoke(7n))).toBe(FENCED)
    const other = await startServer('raftbase')
    await expect(run(source, other, { moves: true })).rejects.toThrow('moved to another cluster')

    // The lease has expired in the source, which could not revoke it.
    const hasExpired = async () => (await source.client.timeToLive(7n)).TTL <= 0n || undefined
    await eventually('the old lease to expire', hasExpired, PATIENTLY)
    await target.client.put({ key: 'since', lease: 7n })
    await run(target, source, { moves: true, ...at('admitting', () => (keptAt.server = source)) })
    await expectSwitched(target, source)
  })

  test('copies the changes to users that are made behind the fence', async ({ skip }) => {
    const { source, target } = await startWithUsers()
    skip(await isUnguarded(source), 'this etcd lets anyone make them')
    const root = await rootOf(source)
    const running = await pausedAt('the source is fenced', source, target, ...MOVE)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([FENCED, DENIED])
    await root.ask('Auth/UserChangePassword', { name: 'shop', password: 'changed' })
    await root.addUser('late', [SHOP_KEYS])
    running.signal('SIGCONT')
    expect((await running.ended).code).toBe(0)
    expect(await tryWrite(target)).toBe(WRONG_PASSWORD)
    expect(await tryWrite(target, 'shop', 'changed')).toBe(ACCEPTED)
    expect(await tryWrite(target, 'late')).toBe(ACCEPTED)
  })

  test('no run copies a change to users behind the fence of etcd 3.4 or 3.5', async ({ skip }) => {
    const { source, target } = await startWithUsers()
    skip(!(await isUnguarded(source)), 'this source checks permissions behind the fence')
    const [sourceRoot, targetRoot] = [await rootOf(source), await rootOf(target)]
    const refusal = 'lets any client change'
    const running = await pausedAt('the source is fenced', source, target, ...MOVE)
    await sourceRoot.addUser('late', [SHOP_KEYS])
    running.signal('SIGCONT')
    const { code, stderr } = await running.ended
    expect([code, stderr]).toEqual([1, expect.stringContaining(refusal)])
    await expect(move(source, target)).rejects.toThrow(refusal)
    expect(await tryWrite(source)).toBe(ACCEPTED)
    expect(await tryWrite(target, 'late')).toBe(WRONG_PASSWORD)

    await targetRoot.ask('Auth/RoleDelete', { role: /role delete ([\w-]+)/.exec(stderr)![1] })
    await (await pausedAt('the target has taken over', source, target, ...MOVE)).kill()
    await sourceRoot.ask('Auth/UserGrantRole', { user: 'late', role: 'root' })
    await expect(move(source, target)).rejects.toThrow(refusal)
    await sourceRoot.ask('Auth/UserRevokeRole', { name: 'late', role: 'root' })
    await move(source, target)
    expect(await tryWrite(target, 'late')).toBe(ACCEPTED)
    expect(await targetRoot.ask('Auth/RoleList')).toMatchObject({ roles: ['late', 'shop'] })
  })

  test('after kill -9 at each stage, at most one store takes writes, and a rerun ends the move', async () => {
    const { source, target } = await startWithUsers()
    const stages = [
      ['copying the users', ACCEPTED, WRONG_PASSWORD],
      ['copied ', ACCEPTED, DENIED],
      ['the source is fenced', FENCED, DENIED],
      ['the fence is lifted', ACCEPTED, DENIED],
      ['adding 1 lease', FENCED, DENIED],
      ['the target has taken over', FENCED, DENIED],
    ] as const
    for (const [line, ...writes] of stages) {
      await (await pausedAt(line, source, target, ...MOVE)).kill()
      expect([line, await tryWrite(source), await tryWrite(target)]).toEqual([line, ...writes])
    }

    await move(source, target)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([FENCED, ACCEPTED])
    await (await rootOf(target)).addUser('newer', [SHOP_KEYS])
    const again = await startMigrate(source, target, ...MOVE).ended
    expect([again.code, again.stdout]).toEqual([0, expect.stringContaining('An earlier run')])
    expect([await tryWrite(source), await tryWrite(target, 'newer')]).toEqual([FENCED, ACCEPTED])
  })

  test('a move that is stopped or fails behind the fence leaves the source serving', async () => {
    const { source, target } = await startWithUsers()
    const [sourceRoot, targetRoot] = [await rootOf(source), await rootOf(target)]
    const disarm = async () => {
      const { alarms } = await sourceRoot.ask('Maintenance/Alarm')
      await sourceRoot.ask('Maintenance/Alarm', { ...(alarms as object[])[0], action: 2 })
    }
    const disturbances: [string, (kill: (signal: 'SIGTERM') => void) => unknown][] = [
      ['stopped: run the same command', (kill) => kill('SIGTERM')],
      ['accepts writes despite the fence', disarm],
      ['another client has written', () => targetRoot.ask('KV/Put', { key: 'early' })],
    ]
    for (const [refusal, disturb] of disturbances) {
      const running = await pausedAt('the source is fenced', source, target, ...MOVE)
      await disturb(running.signal)
      running.signal('SIGCONT')
      const { code, stderr } = await running.ended
      expect([code, stderr]).toEqual([1, expect.stringContaining(refusal)])
      expect([await tryWrite(source), await tryWrite(target)]).toEqual([ACCEPTED, DENIED])
    }
  })

  test('a move that is stopped after the switch still lets the users in [nightly]', async () => {
    const { source, target } = await startWithUsers()
    const stop = new AbortController()
    const stopped = { signal: stop.signal, ...at('admitting', () => stop.abort()) }
    const outcome = await move(source, target, stopped).catch((error: unknown) => error)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([FENCED, ACCEPTED])
    expect(outcome).toMatchObject({ users: 1, pausedMs: expect.any(Number) as unknown })
  })

  test('of two moves into different clusters, only the first to fence switches [nightly]', async () => {
    const [source, target] = await startBoth(OTHER, 'raftbase')
    await fill(source, 200)
    const other = await startServer('raftbase')
    const slower = await pausedAt('copying the cluster', source, other, '--move')
    await run(source, target, { moves: true })
    slower.signal('SIGCONT')
    const { code, stderr } = await slower.ended
    expect([code, stderr]).toEqual([1, expect.stringContaining('moved to another cluster')])
    expect(stderr).not.toContain('the source accepts writes again')
    expect(await refusalOf(source.client.put({ key: 'late' }))).toBe(FENCED)
  })

  test('a newer run lifts the fence of an older one, which then cannot switch [nightly]', async () => {
    const { source, target } = await startWithUsers()
    const older = await pausedAt('the source is fenced', source, target, ...MOVE)
    await (await rootOf(target)).ask('KV/Put', { key: 'early' })
    await expect(move(source, target)).rejects.toThrow('add --overwrite')
    expect(await tryWrite(source)).toBe(ACCEPTED)

    await move(source, target, { overwrites: true })
    older.signal('SIGCONT')
    expect((await older.ended).code).toBe(1)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([FENCED, ACCEPTED])
  })

  test('a failed way back fences the old store again, and can be resumed [nightly]', async () => {
    const { source, target } = await startWithUsers()
    await move(source, target)
    const stop = new AbortController()
    const stopped = { signal: stop.signal, ...at('fenced', () => stop.abort()) }
    await expect(move(target, source, stopped)).rejects.toThrow('abort')
    expect(await (await rootOf(source)).try('KV/Put', { key: 'late' })).toBe(FENCED)
    expect(await tryWrite(target)).toBe(ACCEPTED)
    await move(target, source)
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([ACCEPTED, FENCED])
  })

  test('a way back that fails after it was killed fences the old store again [nightly]', async () => {
    const { source, target } = await startWithUsers()
    await move(source, target)
    await (await pausedAt('copying the cluster', target, source, ...MOVE)).kill()
    const root = await rootOf(source)
    await root.ask('KV/Put', { key: 'early' })
    await expect(move(target, source)).rejects.toThrow('add --overwrite')
    expect(await root.try('KV/Put', { key: 'late' })).toBe(FENCED)
    expect(await tryWrite(target)).toBe(ACCEPTED)
    await move(target, source, { overwrites: true })
    expect([await tryWrite(source), await tryWrite(target)]).toEqual([ACCEPTED, FENCED])
    expect(await root.ask('Auth/RoleList')).toMatchObject({ roles: ['shop'] })
  })

  test('the way back revokes the leases that have ended since the move [nightly]', async () => {
    const [source, target] = await startBoth(OTHER, 'raftbase')
    for (const ID of [7n, 8n]) {
      await source.client.grant({ ID, TTL: 600n })
      await source.client.put({ key: `leased/${ID}`, lease: ID })
    }
    await run(source, target, { moves: true })
    await target.client.revoke(7n)
    await target.client.put({ key: 'leased/7' })
    await run(target, source, { moves: true })
    expect(await source.client.leases()).toEqual([8n])
    await expectSwitched(target, source)
  })

  test('a rerun waits for an absent target, and then says that the source is fenced [nightly]', async () => {
    const [source, target] = await startBoth(OTHER, 'raftbase')
    await (await pausedAt('the source is fenced', source, target, '--move')).kill()
    const absent = { url: `http://127.0.0.1:${(await freePorts(1))[0]}` }
    const beganMs = performance.now()
    await expect(run(source, absent, { moves: true, timeoutMs: 7000 })).rejects.toThrow(
      /does not answer.*source is fenced.*etcdctl alarm disarm/,
    )
    expect(performance.now() - beganMs).toBeGreaterThan(7000)
  })

  test("leaves the operator's users and roles in the target as they are", async () => {
    const { source, target } = await startWithUsers()
    const root = await rootOf(target)
    const own = [`${USER_ROLE_PREFIX}app`, CLIENT_ROLE]
    const roles = [...own, COMPACT_ROLE, PASSWORD_ROLE].toSorted()
    await root.ask('Auth/UserAdd', { name: 'app', password: 'app' })
    for (const role of roles) {
      await root.ask('Auth/RoleAdd', { name: role })
      await root.ask('Auth/UserGrantRole', { user: 'app', role })
    }
    await move(source, target)
    expect(await root.ask('Auth/UserGet', { name: 'app' })).toMatchObject({ roles })
    expect(await tryWrite(target)).toBe(ACCEPTED)
  })

  test('a refused move never fences the source', async () => {
    const { source, target } = await startWithUsers(['--quota-backend-bytes=1048576'])
    const open = await startServer('raftbase')
    const steps: Progress['type'][] = []
    const report = ({ type }: Progress) => void steps.push(type)
    const refuses = (text: string, to = target, options: Partial<MigrationOptions> = {}) => {
      return expect(move(source, to, { report, ...options })).rejects.toThrow(text)
    }
    const account = { name: 'root', password: 'wrong' }
    const from = { endpoints: [source.url], credentials: {}, account }
    await refuses('check --from-user and its password', target, { from })
    await refuses('the target would let anyone in', open)

    const root = await rootOf(target)
    await root.addUser('mine')
    await refuses('the target has the user "mine"')
    await root.ask('Auth/UserDelete', { name: 'mine' })
    await root.ask('Auth/RoleDelete', { role: 'mine' })
    await root.ask('Auth/RoleAdd', { name: 'raftbase-user:shop' })
    await root.ask('Auth/UserAdd', { name: 'shop', password: 'declared' })
    await root.ask('Auth/UserGrantRole', { user: 'shop', role: 'raftbase-user:shop' })
    await refuses('"shop" exists in the source and is declared in the target')
    expect(steps).not.toContain('began')
    await root.ask('Auth/UserDelete', { name: 'shop' })

    const sourceRoot = await rootOf(source)
    for (const key of 'abc') await sourceRoot.ask('KV/Put', { key, value: 'x'.repeat(500_000) })
    await refuses('raise its --quota-backend-bytes')
    expect(steps).not.toContain('fenced')
    expect(await tryWrite(source)).toBe(ACCEPTED)
    expect(await root.ask('Auth/RoleList')).toMatchObject({
      roles: expect.arrayContaining(['raftbase-user:shop']) as unknown,
    })
  })
})
