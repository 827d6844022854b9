// Tests the REST API and the commands on three real members with authentication enabled (X1, X10,
// X11).

import { once } from 'node:events'
import { request } from 'node:http'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import {
  ACCEPTED,
  DENIED,
  Login as GrpcLogin,
} from '../../../system/etcd-api/support/auth-client.ts'
import { EtcdClient } from '../../../system/etcd-api/support/etcd-client.ts'
import { ask } from '../../../system/etcd-api/support/http-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { basic, type Login, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { raftbase } from '../../tools/cli/support.ts'
import { ENDPOINTS, requestsOf, statusOf } from './users-support.ts'

const ROOT = basic(ROOT_LOGIN)
const WRONG = basic({ user: 'root', password: 'x' })
/** Every other route needs credentials, including routes that are added later. */
const OPEN = ['/healthz', '/startupz', '/livez', '/readyz', '/metrics']
/** Every other route needs a user with a role. */
const FOR_ANY_USER = /^(GET|HEAD) \/(v1\/status|v1\/revision|cluster|openapi)/

let cluster: ProcessCluster
let admin: UserAdmin
let api: string
let nobody: Login
let shop: Login
let statusWhileOff: number

beforeAll(async () => {
  cluster = await ProcessCluster.create(3, ['-bcrypt-cost=4'])
  cluster.startAll()
  const leader = await cluster.agreedLeader()
  // Users are changed on one member and authenticate on another.
  api = cluster.members.find((member) => member !== leader)!.api
  admin = new UserAdmin(`http://127.0.0.1:${leader.clientPort}`)
  await admin.addRoot()
  nobody = await admin.addUser('nobody', [])
  shop = await admin.addUser('shop', [
    { may: 'READWRITE', prefix: 'shop/' },
    { may: 'READ', prefix: 'news/' },
    { may: 'WRITE', prefix: 'inbox/' },
    { may: 'READ', key: 'motto' },
  ])
  statusWhileOff = await send('PUT /v1/kv/motto', { authorization: 'Basic nonsense' })
  await admin.turn('on')
  for (const member of cluster.members) {
    const isOn = async () => (await statusOf(`${member.api}/cluster`)) === 401 || undefined
    await eventually('authentication that is on', isOn, { everyMs: 20 })
  }
})

afterAll(() => cluster.destroy())

function send(line: string, headers: Record<string, string> = {}): Promise<number> {
  const [method, path] = line.split(' ')
  return statusOf(`${api}${path}`, { method, headers })
}

/** Opens a stream, and returns the text received so far and whether the stream has ended. */
async function follow(path: string, headers: Record<string, string>) {
  const stream = { text: '', isOver: false }
  const sent = request(`${api}${path}`, { headers, agent: false }, (response) => {
    response.on('data', (chunk: Buffer) => (stream.text += chunk.toString()))
    response.on('end', () => (stream.isOver = true))
  }).end()
  onTestFinished(() => void sent.destroy())
  await expect.poll(() => stream.text).toContain('retry:')
  return stream
}

test('the header was ignored while authentication was off', () => {
  expect(statusWhileOff).toBe(200)
})

test.each(OPEN)('%s needs no credentials and ignores wrong ones', async (path) => {
  const both = () => Promise.all([send(`GET ${path}`), send(`GET ${path}`, WRONG)])
  await expect.poll(both).toEqual([200, 200])
})

test.each(requestsOf(ENDPOINTS).filter(({ path }) => !OPEN.includes(path)))(
  '$method $path is refused without the right credentials (X1)',
  async ({ method, path }) => {
    const line = `${method} ${path}`
    const { status, headers } = await ask(`${api}${path}`, { method })
    expect([status, headers['www-authenticate']]).toEqual([401, expect.stringMatching(/^Basic /)])
    expect(await send(line, WRONG)).toBe(401)
    expect(await send(line, { authorization: 'Bearer abcdefghijklmnop.1' })).toBe(401)
    expect(await send(line, basic(nobody))).toBe(FOR_ANY_USER.test(line) ? 200 : 403)
    // The request has no body and names a nonexistent member, so the membership does not change.
    expect([401, 403]).not.toContain(await send(line, ROOT))
  },
)

test.each<[string, Record<string, string>, number]>([
  ['PUT /v1/kv/shop/a', {}, 200],
  ['GET /v1/kv/shop%2Fa?consistency=linearizable', {}, 200],
  ['PUT /v1/kv/shop/a', { 'if-none-match': '*' }, 412],
  ['DELETE /v1/kv/shop/a', { 'if-match': '*' }, 200],
  ['PUT /v1/kv/shop', {}, 403],
  ['PUT /v1/kv/shop0', {}, 403],
  ['GET /v1/kv/news/none', {}, 404],
  ['PUT /v1/kv/news/a', {}, 403],
  ['DELETE /v1/kv/news/a', {}, 403],
  ['PUT /v1/kv/news/a', { 'if-match': '"1-0"' }, 403],
  ['PUT /v1/kv/inbox/a', {}, 200],
  ['HEAD /v1/kv/inbox/a', {}, 403],
  ['GET /v1/kv/inbox/a?consistency=serializable', {}, 403],
  ['GET /v1/kv/inbox/a?revision=2', {}, 403],
  // A condition would reveal what is stored.
  ['PUT /v1/kv/inbox/a', { 'if-none-match': '*' }, 403],
  ['PUT /v1/kv/inbox/a', { 'if-match': '"1-0"' }, 403],
  ['DELETE /v1/kv/inbox/a', { 'if-match': '*' }, 403],
  ['POST /v1/touch/inbox/a?ttlSeconds=600', {}, 200],
  ['POST /v1/touch/news/a?ttlSeconds=600', {}, 403],
  ['POST /v1/increment/shop/count', {}, 200],
  ['DELETE /v1/kv/shop/count', {}, 200],
  ['POST /v1/increment/news/count', {}, 403],
  ['POST /v1/increment/inbox/count', {}, 403],
  ['DELETE /v1/kv/inbox/a', {}, 200],
  ['GET /v1/kv/motto', {}, 200],
  ['GET /v1/kv/motto%00', {}, 403],
  ['GET /v1/history/motto', {}, 200],
  ['GET /v1/history/motto%00', {}, 403],
  ['GET /v1/history/inbox/a', {}, 403],
  ['GET /v1/kv/%zz', {}, 400],
  ...['/v1/kv', '/v1/watch'].flatMap((path): [string, Record<string, string>, number][] => [
    [`GET ${path}?prefix=shop/`, {}, 200],
    [`GET ${path}?prefix=news/today`, {}, 200],
    [`GET ${path}?prefix=shop`, {}, 403],
    [`GET ${path}?prefix=motto`, {}, 403],
    [`GET ${path}?prefix=inbox/`, {}, 403],
    [`GET ${path}?prefix=`, {}, 403],
    [`GET ${path}?prefix=shop/&prefix=`, {}, 400],
  ]),
])('%s with %j is authorized by its key range: %i (X10)', async (line, headers, status) => {
  expect(await send(line, { ...basic(shop), ...headers })).toBe(status)
})

test('a list does not begin before its prefix, whatever `after` says', async () => {
  await send('PUT /v1/kv/secret', ROOT)
  const after = Buffer.from('a').toString('base64url')
  const { body } = await ask(`${api}/v1/kv?prefix=shop/&after=${after}`, { headers: basic(shop) })
  expect(JSON.parse(body)).toMatchObject({ keys: [] })
})

test('a token from the client URL is valid immediately, and until the password changes (X11)', async () => {
  const login = await admin.addUser('clerk', [{ may: 'READ', key: 'motto' }])
  const token = await admin.tokenOf(login)
  const ways = [{ authorization: `Bearer ${token}` }, { authorization: token }, basic(login)]
  const read = () => Promise.all(ways.map((headers) => send('GET /v1/kv/motto', headers)))
  expect(await read()).toEqual([200, 200, 200])
  const changed = { ...login, password: 'another' }
  await admin.setPassword(changed)
  expect(await send('GET /v1/kv/motto', basic(changed))).toBe(200)
  expect(await read()).toEqual([401, 401, 401])
})

test.each(['Basic', 'Basic !!!', `Basic ${btoa('root')}`, `Basic ${btoa(':x')}`, 'Digest a=b c'])(
  'the header "%s" is refused as a malformed authorization header',
  async (authorization) => {
    const { body } = await ask(`${api}/cluster`, { headers: { authorization } })
    expect(JSON.parse(body)).toMatchObject({ status: 401, field: 'authorization' })
  },
)

test('the role raftbase-compact allows compactions over REST, JSON and gRPC', async () => {
  const token = await admin.tokenOf(await admin.addUser('compactor', []))
  const url = `http://127.0.0.1:${cluster.members[0]!.clientPort}`
  const client = new EtcdClient(url)
  onTestFinished(() => client.close())
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
  const post = async (target: string, revision: number) =>
    (await fetch(target, { method: 'POST', headers, body: JSON.stringify({ revision }) })).status
  const compact = async () => [
    await post(`${api}/v1/compaction`, 1),
    await post(`${url}/v3/kv/compaction`, 2),
    await new GrpcLogin(client.grpc, token).try('KV/Compact', { revision: 3 }),
  ]
  await send('PUT /v1/kv/motto', ROOT)
  expect(await compact()).toEqual([403, 403, DENIED])
  await admin.call('role/add', { name: 'raftbase-compact' })
  await admin.call('user/grant', { user: 'compactor', role: 'raftbase-compact' })
  expect(await compact()).toEqual([200, 200, ACCEPTED])
  expect(await send('GET /v1/snapshot', headers)).toBe(403)
})

test('streams end without further events when their user loses the permission (X10)', async () => {
  const login = await admin.addUser('reader', [{ may: 'READ', prefix: 'news/' }])
  const keys = await follow('/v1/watch?prefix=news/', basic(login))
  const status = await follow('/v1/status/stream', basic(login))
  await admin.addUser('bystander', [])
  await send('PUT /v1/kv/news/early', ROOT)
  await expect.poll(() => keys.text).toContain('news/early')
  await admin.call('user/revoke', { name: 'reader', role: 'reader' })
  await send('PUT /v1/kv/news/late', ROOT)
  await expect.poll(() => keys.isOver).toBe(true)
  expect(keys.text).not.toContain('news/late')
  expect(status.isOver).toBe(false)
  await admin.call('user/delete', { name: 'reader' })
  await expect.poll(() => status.isOver).toBe(true)
})

test('a permission that is revoked while the body is awaited is not used', async () => {
  const login = await admin.addUser('deputy', [])
  await admin.call('user/grant', { user: 'deputy', role: 'root' })
  const headers = { ...basic(login), expect: '100-continue', 'content-length': 2 }
  const sent = request(`${api}/cluster/leader`, { method: 'POST', headers, agent: false })
  onTestFinished(() => void sent.destroy())
  sent.flushHeaders()
  await once(sent, 'continue')
  await admin.call('user/revoke', { name: 'deputy', role: 'root' })
  await send('GET /v1/kv/motto', ROOT)
  expect(await once(sent.end('{}'), 'response')).toMatchObject([{ statusCode: 403 }])
})

test('a write is applied once or refused, while the password is set again and again', async () => {
  const changes = (async () => {
    for (let n = 0; n < 10; n++) await admin.setPassword(shop)
  })()
  const versions: unknown[] = []
  const refusals: unknown[] = []
  while (versions.length < 30 && refusals.length < 30) {
    const { body } = await ask(`${api}/v1/kv/shop/n`, { method: 'PUT', headers: basic(shop) })
    const { version, reason } = JSON.parse(body) as Record<string, unknown>
    if (version === undefined) refusals.push(reason)
    else versions.push(version)
  }
  await changes
  expect(versions).toEqual(Array.from({ length: 30 }, (_, i) => i + 1))
  expect(refusals.filter((reason) => reason !== 'oldRevision')).toEqual([])
})

function as({ user, password }: Login): readonly string[] {
  return ['--user', user, '--password', password]
}

test('commands work as a user, and say what to do when they are refused', async () => {
  const backup = join(cluster.directory, 'backup.snap')
  const cases = [
    [['put', 'shop/b', '1', ...as(shop)], 0, /^revision/],
    [['status', ...as(nobody)], 0, /leader/],
    [['snapshot', 'save', backup, ...as(ROOT_LOGIN)], 0, /backup.snap/],
    [['status'], 1, /give -user NAME.*\(UNAUTHENTICATED\)/],
    [['get', 'motto', '--user=shop:x'], 1, /password is wrong.*\(UNAUTHENTICATED\)/],
    [['watch', ...as(shop)], 1, /give a longer one.*\(PERMISSION_DENIED\)/],
    [['snapshot', 'save', `${backup}2`, ...as(shop)], 1, /role root.*\(PERMISSION_DENIED\)/],
    [['member', 'remove', 'n3', ...as(shop)], 1, /role root.*\(PERMISSION_DENIED\)/],
  ] as const
  for (const [argv, code, said] of cases) {
    const { stdout, stderr, ...ended } = await raftbase(
      ...argv,
      '--endpoints',
      api,
      '--timeout=30s',
    )
    expect({ argv, ...ended, said: stdout + stderr }).toEqual({
      argv,
      code,
      said: expect.stringMatching(said),
    })
  }
})

test('a member without a quorum still knows its users, and has logged no password', async () => {
  const others = cluster.members.filter((member) => member.api !== api)
  const login = await admin.addUser('late', [{ may: 'READ', key: 'motto' }])
  await send('GET /v1/kv/motto', ROOT)
  for (const member of others) await cluster.kill(member)
  expect(await send('GET /v1/status', basic(login))).toBe(200)
  expect(await send('GET /v1/kv/motto?consistency=serializable', basic(login))).toBe(200)
  expect(await send('GET /v1/status', basic({ ...login, password: 'x' }))).toBe(401)
  for (const { output } of cluster.members) expect(output).not.toMatch(/root-secret|\$\$ word/)
})
