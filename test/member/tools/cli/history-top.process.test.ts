// `raftbase history`, `raftbase top`, their routes and the log of slow requests, against three real
// members with authentication on. The tests share the cluster and run in order.

import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../../../member/src/sdk/index.ts'
import type { KeyHistory } from '../../../../member/src/wire/rest-contract.ts'
import { EtcdClient } from '../../../system/etcd-api/support/etcd-client.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { basic, type Login, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { command } from './support.ts'

const PATIENCE = { timeout: DEADLINE_MS }

let cluster: ProcessCluster
let admin: UserAdmin
let shop: Login

const fill = () => ask('PUT /v1/kv/%FF%1B', Buffer.alloc(300_000))
const clientUrl = (i: number) => `http://127.0.0.1:${cluster.members[i]!.clientPort}`

async function ask(
  line: string,
  body: string | Uint8Array | null = null,
  login: Login = ROOT_LOGIN,
) {
  const [method = '', path] = line.split(' ')
  const answer = await fetch(`${cluster.members[0]!.api}${path}`, {
    method,
    body,
    headers: basic(login),
  })
  return (await answer.json()) as Record<string, unknown>
}

async function printed(...argv: string[]): Promise<string> {
  const access = ['--endpoints', cluster.members[0]!.api, `--user=root:${ROOT_LOGIN.password}`]
  const { stdout, stderr } = await command(...argv, ...access)
  return stdout + stderr
}

beforeAll(async () => {
  const flags = [
    '-bcrypt-cost=4',
    '-quota-backend-bytes=1000000',
    '-compact-at-quota=false',
    '-warning-unary-request-duration=1us',
  ]
  cluster = await ProcessCluster.create(3, flags)
  cluster.startAll()
  await cluster.agreedLeader()
  admin = new UserAdmin(clientUrl(0))
  await admin.addRoot()
  shop = await admin.addUser('shop', [{ may: 'READWRITE', prefix: 'shop/' }])
  await admin.turn('on')
})

afterAll(() => cluster.destroy())

test('history shows every version of a key with times and writers, and escapes its values', async () => {
  await ask('PUT /v1/kv/shop/a', '\u001b[2J\n', shop)
  await ask('PUT /v1/kv/shop/a', Buffer.alloc(100_000, 0xff))
  await ask('DELETE /v1/kv/shop/a', null, shop)
  expect((await printed('history', 'shop/a')).split('\n').slice(1, -1)).toEqual([
    expect.stringMatching(/^4 +\S+Z +shop +deleted +-$/),
    expect.stringMatching(/^3 +\S+Z +root +changed +98 KiB +base64:\/+…$/),
    expect.stringMatching(/^2 +\S+Z +shop +created +5 B +\\u001b\[2J\\u000a$/),
  ])
  expect(await printed('history', 'shop/a', '--limit=1')).toContain('--revision 3')
  expect(
    JSON.parse(await printed('history', 'shop/a', '--revision=2', '-o', 'json')),
  ).toMatchObject({
    older: 'none',
    versions: [{ value: '\u001b[2J\n' }],
  })
  expect(await printed('history', 'shop/b')).toContain('has no versions (NOT_FOUND)')
  await printed('compaction', '3')
  expect(await printed('history', 'shop/a')).toContain('up to revision 3: older versions are gone')
})

test('the time of a version leads back to its revision, and other times are refused', async () => {
  const { time } = ((await ask('GET /v1/history/shop/a')) as KeyHistory).versions[0]!
  const at = (text: string) => ask(`GET /v1/revision?time=${text}`)
  expect(await at(time!)).toMatchObject({
    revision: 4,
    compactRevision: 3,
    lineage: expect.any(String),
  })
  const refusals = await Promise.all(
    ['1970-01-02T00:00:00+01:00', '9999-01-01T00:00:00Z', '4', ''].map(at),
  )
  expect(refusals.map(({ code }) => code)).toEqual([
    'REVISION_COMPACTED',
    'REVISION_FUTURE',
    'INVALID_ARGUMENT',
    'INVALID_ARGUMENT',
  ])
})

test('get shows a deadline, and history tells an expiry from other deletions', async () => {
  await using client = connect({
    endpoints: clientUrl(0),
    user: 'root',
    password: ROOT_LOGIN.password,
  })
  const { kv } = client
  await kv.put('brief', 'x', { ttlSeconds: 600 })
  const expiresAt = (await kv.expiry('brief'))!.expiresAt.getTime()
  const shown = JSON.parse(await printed('get', 'brief', '-o', 'json')) as { expiresAt: string }
  expect(Date.parse(shown.expiresAt)).toBe(expiresAt)
  expect(await printed('get', 'brief')).toContain(`xexpires at ${shown.expiresAt}, in `)
  await kv.delete('brief')
  await kv.put('brief', 'x', { disposable: 'cache' })
  await kv.delete('brief')
  await kv.put('brief', 'x', { ttlSeconds: 600 })
  await kv.touch('brief', { ttlSeconds: 1 })
  await expect.poll(async () => (await kv.get('brief')).value).toBeUndefined()
  const table = await printed('history', 'brief')
  expect(table.match(/expired|(evicted or )?deleted/g)).toEqual([
    'expired',
    'evicted or deleted',
    'deleted',
  ])
  expect(table).toContain(shown.expiresAt)
  const [held] = await client.lock('a', () => Array.fromAsync(kv.list({ prefix: 'lock/' })))
  expect(await printed('history', held!.key, '--limit=1')).toContain('lease ended or deleted')
})

test("top counts other members' clients, and each front end logs slow requests without keys", async () => {
  const token = await admin.tokenOf(shop)
  const client = new EtcdClient(clientUrl(1))
  onTestFinished(() => client.grpc.close())
  const put = {
    method: 'POST',
    headers: { authorization: token },
    body: JSON.stringify({ key: btoa('shop/hot') }),
  }
  await vi.waitFor(async () => {
    await client.range({ key: 'shop/hot' }, { token })
    await fetch(`${clientUrl(2)}/v3/kv/put`, put)
    expect(await printed('top', 'shop/h*')).toMatch(/shop\/hot +100%( +[\d.]*[1-9]){2} +shop 100%/)
    for (const [i, method] of ['PUT /v1/kv/{key}', 'KV/Range', 'KV/Put'].entries()) {
      expect(cluster.members[i]!.output).toContain(`${method}","user":"shop","durationMs":`)
    }
  }, PATIENCE)
  for (const { output } of cluster.members) expect(output).not.toContain('shop/')
})

test("top shows only the start of a session's ID", async () => {
  await ask('PUT /v1/kv/session/Zk3v_9Qx7LmPaB2c-RtY8wNs4HdJ6uEo', '{}')
  const tables = await printed('top', 'session/')
  expect(tables).toMatch(/^session\/Zk3v_9\* +100% +1 /m)
  expect(tables).not.toContain('Qx7L')
})

test('top names the history that fills the quota, even without a quorum', async () => {
  await expect.poll(fill, PATIENCE).toMatchObject({ code: 'NO_SPACE' })
  for (const member of cluster.members.slice(1)) await cluster.kill(member)
  expect(await printed('top')).toMatch(/^LARGEST.*\n\\xff\\x1b +\d+% +1 +293 KiB[^]*are history/)
  await expect
    .poll(() => printed('top', '\\xff'), PATIENCE)
    .toMatch(/\\x1b +100%[^]*n2 and n3 are not counted/)
  for (const query of ['limit=101', 'prefixBase64=!', 'prefix=a&prefixBase64=YQ==']) {
    expect(await ask(`GET /v1/usage?${query}`)).toMatchObject({ code: 'INVALID_ARGUMENT' })
  }
})

test('commands that are given the client URL name the REST API instead of asking for an upgrade', async () => {
  for (const argv of [['top'], ['history', 'shop/a'], ['undo', '--prefix=shop/', '--to=3']]) {
    const { stderr } = await command(...argv, '--endpoints', clientUrl(0))
    expect.soft(stderr, argv[0]).toContain('the REST API is at')
  }
})
