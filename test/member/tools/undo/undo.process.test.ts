// Tests `raftbase undo` against a real member whose limits are far below the defaults.

import { Buffer } from 'node:buffer'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { systemTimers } from '../../../../lib/clock.ts'
import { Http2Channel } from '../../../../member/src/client/http2-channel.ts'
import { connect as connectClient } from '../../../../member/src/sdk/index.ts'
import { RAISE_REVISION } from '../../../../member/src/tools/migrate/methods.ts'
import { usableUrls } from '../../../../member/src/tools/undo/cluster.ts'
import type { Outcome } from '../../../../member/src/tools/undo/undo.ts'
import { ETCD } from '../../../system/etcd-api/support/etcd-cluster.ts'
import { below, revisionOf } from '../../../system/etcd-api/support/operations.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { UserAdmin } from '../../../support/user-admin.ts'
import { command, fakeMember, run } from '../cli/support.ts'
import { runOffered, type Site, startSite } from './support.ts'

let site: Site
beforeAll(async () => {
  site = await startSite(1, ['--max-txn-ops=10', '--max-request-bytes=4096', '--bcrypt-cost=4'])
})
afterAll(() => site.close())

async function put(key: string | Uint8Array, value: string, lease = 0n): Promise<number> {
  return (await site.client.put({ key, value, lease })).header!.revision
}

function exceptions({ plan, failure }: Outcome): Record<string, string> {
  expect(failure).toBeUndefined()
  const others = plan.changes.filter(({ status }) => status !== 'done')
  return Object.fromEntries(others.map(({ key, status }) => [key, status]))
}

/**
 * Forwards to the member, but cuts the connection instead of responding to a request with `mark`.
 */
async function losingOneAnswer(mark: string): Promise<string> {
  let cutCount = 0
  const server = createServer((near) => {
    const far = connect(site.cluster.members[0]!.clientPort, '127.0.0.1')
    for (const [one, other] of [
      [near, far],
      [far, near],
    ] as const) {
      one
        .on('error', () => other.destroy())
        .on('close', () => other.destroy())
        .pipe(other)
    }
    const cut = async () => {
      far.unpipe(near)
      await eventually('the write', async () => (await site.values(mark))['0'])
      near.destroy()
    }
    near.on('data', (chunk: Buffer) => {
      if (chunk.includes(`${mark}value`) && cutCount++ === 0) void cut()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test('an undo shows the difference, writes only when confirmed, and can be reversed', async () => {
  const odd = ['a/\u001b[2J\n', Buffer.from('a/\xff', 'latin1')]
  for (const key of ['a/same', 'a/changed', ...odd]) await put(key, 'old')
  const [to, before] = [await revisionOf(site.client), await site.values('a/')]
  for (const key of odd) await site.client.delete({ key })
  for (const key of ['a/changed', 'a/new', 'a0']) await put(key, 'new')
  const [from, after] = [await put('a/same', 'old'), await site.values('a/')]

  const shown = await site.command('a/', to)
  expect(shown).toEqual({
    code: 1,
    stderr: expect.stringContaining('give --yes'),
    stdout: `Undo of the prefix "a/" from revision ${from} to revision ${to} (kept history):
2 keys to recreate
  a/\\u001b[2J\\u000a
  base64:YS//
1 key to revert
  a/changed
1 key to delete
  a/new
Nothing was changed. To make exactly these changes:
  raftbase undo --prefix a/ --to ${to} --from ${from} --endpoints ${site.api}
`,
  })
  const json = await site.command('a/', to, '--dry-run', '--yes', '-o', 'json')
  expect(JSON.parse(json.stdout)).toMatchObject({
    result: 'planned',
    counts: { pending: 4 },
    keys: expect.arrayContaining([{ keyBase64: 'YS//', action: 'recreate', status: 'pending' }]),
  })
  expect(await revisionOf(site.client)).toBe(from)

  const done = await runOffered(shown.stdout, '--yes')
  expect(done).toMatchObject({ code: 0, stdout: expect.stringContaining('reverse this undo:') })
  expect(await site.values('a/')).toEqual(before)
  expect(await site.values('a0')).toEqual({ '': 'new' })
  expect(await runOffered(done.stdout, '--yes')).toMatchObject({ code: 0 })
  expect(await site.values('a/')).toEqual(after)
})

test('keys written during the prompt are left, and a compaction then does no harm', async () => {
  const to = await site.lose('b/', 50, { value: 'x'.repeat(700), perTxn: 5 })
  const confirm = async () => {
    await put('b/1', 'theirs')
    await site.client.compact(await put('b/2', 'theirs'))
    await site.client.delete({ key: 'b/2' })
    return true
  }
  const warnings: string[] = []
  const outcome = await site.undo('b/', to, { confirm, warn: (text) => warnings.push(text) })
  expect(exceptions(outcome)).toEqual({ 'b/1': 'conflict', 'b/2': 'conflict' })
  const values = await site.values('b/')
  expect([Object.keys(values).length, values['1'], values['2']]).toEqual([49, 'theirs', undefined])
  expect(warnings).toEqual([expect.stringContaining('compacted')])
  expect((await site.command('b/', to)).stderr).toContain('give --archive')
})

test('a revision that a raise has skipped is not called compacted', async () => {
  const before = await put('skipped/0', 'old')
  const channel = new Http2Channel({
    endpoints: [`http://127.0.0.1:${site.cluster.members[0]!.clientPort}`],
    credentials: {},
    timers: systemTimers,
    first: 0,
  })
  onTestFinished(() => channel.close())
  const request = RAISE_REVISION.encode({ revision: BigInt(before + 100) })
  await channel.call(RAISE_REVISION.path, request, { timeoutMs: 10_000 })
  await put('skipped/0', 'new')
  const { stderr } = await site.command('skipped/', before + 50)
  expect(stderr).toContain('a restore, recovery or migration skipped that revision')
})

test('the command to resume spares what was written, created or deleted since', async () => {
  const first = await site.command('c/', await site.lose('c/', 3), '--yes')
  await put('c/0', 'theirs')
  await put('c/new', 'theirs')
  await site.client.delete({ key: 'c/1' })
  expect(await runOffered(first.stderr)).toMatchObject({
    code: 3,
    stdout: expect.stringMatching(
      /1 key already put back\n2 keys .* meanwhile\n {2}c\/0\n {2}c\/1\n/,
    ),
  })
  expect(await site.values('c/')).toEqual({ 0: 'theirs', 2: 'old', new: 'theirs' })
})

test('a key comes back only with its live lease, and locks never do', async () => {
  for (const ID of [0xan, 0xbn, 0xcn]) await site.client.grant({ ID, TTL: 3600n })
  await put('d/alive', 'old', 0xan)
  await put('d/lock/a', '', 0xan)
  await put('d/ended', 'old', 0xbn)
  const to = await put('d/ending', 'old', 0xcn)
  await site.client.delete(below('d/'))
  await site.client.revoke(0xbn)
  await put('d/since', 'new', 0xan)
  const confirm = () => site.client.revoke(0xcn).then(() => true)
  expect(exceptions(await site.undo('d/', to, { confirm }))).toEqual({
    'd/ended': 'leaseGone',
    'd/ending': 'leaseGone',
    'd/lock/a': 'lock',
    'd/since': 'leasedSince',
  })
  expect(await site.values('d/')).toEqual({ alive: 'old', since: 'new' })
  await site.client.revoke(0xan)
  expect(await site.values('d/')).toEqual({})
})

test('a key comes back with the deadline that it had, unless that has passed', async () => {
  using client = connectClient({ endpoints: site.url })
  const { kv } = client
  const keys = ['ttl/deleted', 'ttl/cleared', 'ttl/permanent', 'ttl/touched']
  for (const key of keys) await kv.put(key, 'old', { ttlSeconds: 600 })
  await kv.put('ttl/permanent', 'old')
  await kv.touch('ttl/touched', { ttlSeconds: 3600 })
  const { revision: to } = await kv.put('ttl/short', 'old', { ttlSeconds: 1 })
  const deadlines = () => Promise.all(keys.map(async (key) => (await kv.expiry(key))?.expiresAt))
  const before = await deadlines()
  for (const key of ['ttl/deleted', 'ttl/touched', 'ttl/short']) await kv.delete(key)
  await kv.put('ttl/cleared', 'old')
  for (const key of ['ttl/permanent', 'ttl/since']) await kv.put(key, 'new', { ttlSeconds: 60 })
  await kv.put('timer', '', { ttlSeconds: 1 })
  const confirm = () =>
    eventually('the deadline', async () => (await kv.get('timer')).value === undefined)
  const skipped = { 'ttl/short': 'expired', 'ttl/since': 'leasedSince' }
  const outcome = await site.undo('ttl/', to, { confirm })
  expect(exceptions(outcome)).toEqual(skipped)
  expect(await deadlines()).toEqual(before)

  // A resumed undo recognizes its own writes only by value and deadline together.
  await kv.put('ttl/deleted', 'old')
  const from = () => ({ kind: 'revision', revision: outcome.plan.fromRevision }) as const
  const resumed = await site.undo('ttl/', to, { from })
  expect(exceptions(resumed)).toEqual({ ...skipped, 'ttl/deleted': 'conflict' })
})

test('an undo leaves disposable keys alone, and makes a key durable again', async () => {
  const client = connectClient({ endpoints: site.url })
  onTestFinished(() => client.close())
  const { kv } = client
  const message = { disposable: 'message' } as const
  for (const key of ['class/deleted', 'class/changed']) await kv.put(key, 'old', message)
  const { revision: to } = await kv.put('class/durable', 'new')
  await kv.delete('class/deleted')
  for (const key of ['changed', 'durable', 'since']) await kv.put(`class/${key}`, 'new', message)
  const { plan } = await site.undo('class/', to)
  expect(plan.changes).toMatchObject([{ key: 'class/durable', action: 'revert', status: 'done' }])
})

test.skipIf(ETCD === undefined)("an undo warns that etcd's proxy hides deadlines", async () => {
  const to = await site.lose('proxied/', 1)
  const address = `127.0.0.1:${(await freePorts(1))[0]}`
  const flags = [`--endpoints=${site.url}`, `--listen-addr=${address}`]
  killAfterTest(new TestProcess(ETCD!, ['grpc-proxy', 'start', ...flags]))
  const plan = (url: string) => site.command('proxied/', to, '--dry-run', `--client-urls=${url}`)
  await expect
    .poll(() => plan(`http://${address}`))
    .toMatchObject({ code: 0, stderr: expect.stringContaining('a proxy that hides deadlines') })
  expect(await plan(site.url)).toMatchObject({ code: 0, stderr: '' })
})

test('the keys of state machines are never changed', async () => {
  const to = await revisionOf(site.client)
  for (const key of ['ma', 'machine/bank/v2/counter', 'mz']) await put(key, 'new')
  expect((await site.command('machine/', to, '--yes')).stderr).toContain('would corrupt')
  const all = await command('undo', '--endpoints', site.api, '--all-keys', `--to=${to}`, '--yes')
  expect(all).toMatchObject({ code: 0, stderr: expect.stringContaining('are left out') })
  expect(await site.values('m')).toEqual({ 'achine/bank/v2/counter': 'new' })
})

test('a key that fits no transaction is reported, and the size of a plan is limited', async () => {
  const long = `e/${'k'.repeat(3000)}`
  await put(long, 'old')
  const to = await site.lose('e/', 2)
  await expect(site.undo('e/', to, { bytesMax: 3000 })).rejects.toThrow('longer prefixes')
  expect(exceptions(await site.undo('e/', to))).toEqual({ [long]: 'tooLarge' })
})

test('a batch whose response is lost is written once, and is not a conflict', async () => {
  const to = await site.lose('f/', 2, { value: 'f/value' })
  const access = { ...site.access, clientUrls: [await losingOneAnswer('f/')] }
  const outcome = await site.undo('f/', to, { access })
  expect(exceptions(outcome)).toEqual({})
  expect(outcome.reversal).toEqual({ toRevision: to + 1, fromRevision: to + 2, isExact: false })
})

test('a relative time counts from the clock of the cluster, and is pinned to a revision', async () => {
  const to = await site.lose('g/', 1)
  const present = { ...(await site.present()), time: '2001-01-01T12:00:00.000Z' }
  const { url } = await fakeMember(({ query }) => ({
    json: query.get('time') === '2001-01-01T11:50:00.000Z' ? { ...present, revision: to } : present,
  }))
  const { stdout } = await site.command(
    'g/',
    '10m ago',
    '--endpoints',
    url,
    '--client-urls',
    site.url,
  )
  expect(stdout).toContain(`--to ${to} --from ${to + 1}`)
})

test('endpoints of different clusters are refused, and a silent one is not offered again', async () => {
  const to = await site.lose('mixed/', 1)
  const other = await fakeMember(() => ({ json: { dataDirectory: {}, clusterId: 'f'.repeat(16) } }))
  expect(await site.command('mixed/', to, `--endpoints=${site.api},${other.url}`, '--yes')).toEqual(
    {
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(/2 different clusters.*CLUSTER_MISMATCH/),
    },
  )
  const frozen = createServer((socket) => socket.on('error', () => socket.destroy()).resume())
  await once(frozen.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void frozen.close())
  const silent = `http://127.0.0.1:${(frozen.address() as AddressInfo).port}`
  const done = await site.command('mixed/', to, `--endpoints=${silent},${site.api}`, '--yes')
  expect(await site.values('mixed/')).toEqual({ 0: 'old' })
  expect(done.stderr).toContain(`${silent} is left out`)
  for (const output of [done.stderr, done.stdout]) {
    expect(/ --endpoints (\S+)/.exec(output)?.[1]).toBe(site.api)
  }
})

test.each([{ clusterId: '00000000000000ff' }, { revision: 1_000_000 }])(
  'a client URL is refused if the REST API says %o',
  async (other) => {
    const json = { ...(await site.present()), ...other }
    const { url } = await fakeMember(() => ({ json }))
    const result = await site.command(
      'a/',
      1,
      '--endpoints',
      url,
      '--client-urls',
      site.url,
      '--yes',
    )
    expect(result).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('CLUSTER_MISMATCH'),
    })
  },
)

test.each([
  ['http://localhost:8080', ['http://127.0.0.1:2379', 'https://n1:2379']],
  ['http://localhost:9999', ['https://n1:2379']],
  ['http://n1:8080', ['https://n1:2379']],
  ['https://localhost:8080', ['https://n1:2379']],
])('behind %s, credentials go only to %j', (endpoint, expected) => {
  const clientUrls = ['http://127.0.0.1:2379', 'https://n1:2379']
  const nodes = [{ apiUrls: ['http://127.0.0.1:8080'], clientUrls }]
  expect(usableUrls(nodes, endpoint).clientUrls).toEqual(expected)
})

test.each([
  [['--prefix', ''], 2, 'is empty, like an unset variable: name the prefix'],
  [['--all-keys'], 2, 'contradicts'],
  [['--to', '2027-01-31T14:05'], 2, 'no time zone'],
  [['--timeline', 'x'], 2, 'needs -archive'],
  [['--to', '999999'], 1, 'in the future'],
  [['--to', '2999-01-01T00:00Z'], 1, 'in the future'],
  [['--to', '1999-01-01T00:00Z'], 1, 'give --archive'],
])('%j is refused', async (flags, code, words) => {
  expect(await site.command('a/', 1, ...flags)).toEqual({
    code,
    stdout: '',
    stderr: expect.stringContaining(words),
  })
})

test('an undo that changes no key says why, and fails if its prefix matches none', async () => {
  const to = await put('n/0', 'mistake')
  expect((await site.command('n/', to)).stdout).toContain(`begins and ends at revision ${to}`)
  await put('other', '')
  expect(await site.command('n/', `revision ${to}`, '--from=now', '--archive=./none')).toEqual({
    code: 0,
    stdout: expect.stringContaining(`The keys are the same at revision ${to} and`),
    stderr: expect.stringContaining('--archive was not read'),
  })
  for (const prefix of ['"n/"', 'n/*', '/n/', 'base64:bi8=']) {
    const stderr = expect.stringMatching(/--prefix .* matches no key/)
    expect(await site.command(prefix, to - 1, '--yes')).toEqual({ code: 1, stdout: '', stderr })
  }
})

test('a time of an earlier cluster is refused with the timeline that has it', async () => {
  const location = join(site.cluster.directory, 'former')
  const [former, timeMs] = [`${'f'.repeat(16)}-1`, Date.UTC(2001, 0)]
  mkdirSync(join(location, former), { recursive: true })
  const base = `${'1'.padStart(16, '0')}-t${timeMs}-r1-${'c'.repeat(16)}.base`
  writeFileSync(join(location, former, base), '')
  const undoTo = (time: string) => site.command('a/', time, '--archive', location)
  expect((await undoTo('2001-01-01T00:00Z')).stderr).toContain(`give --timeline ${former};`)
  expect((await undoTo('2002-01-01T00:00Z')).stderr).not.toContain(former)
})

test.each(["-it's $HOME ", 'tab\t\u001b/'])('a shell reads the prefix %j back', async (prefix) => {
  const { stdout } = await site.command(prefix, await site.lose(prefix, 1))
  const line = stdout.trimEnd().split('\n').at(-1)!
  const echoed = await run('bash', ['-c', `raftbase() { printf '%s=' "$@"; }; ${line}`])
  expect(echoed.stdout).toContain(`--prefix=${prefix}=--to`)
})

test('compacted history is read from the archive, also to resume', async () => {
  const location = join(site.cluster.directory, 'archive')
  const archive = ['--archive', location]
  const to = await put('h/0', 'old')
  killAfterTest(TestProcess.node([BUNDLED_MEMBER, 'archive', location, '--endpoints', site.api]))
  const archived = (revision: number) =>
    expect
      .poll(() => site.command('h/', revision, ...archive, '--timeline', site.lineage, '--dry-run'))
      .toMatchObject({ code: 0, stderr: expect.not.stringContaining('raftbase undo:') })
  await archived(to)
  await site.client.compact(await put('h/0', 'new'))
  const shown = await site.command('h/', to, ...archive)
  expect(shown.stdout).toContain(`(timeline ${site.lineage}-1 of the archive)`)
  const last = await put('h/1', 'theirs')
  await site.client.compact(last)
  await archived(last)
  expect(await runOffered(shown.stdout, '--yes')).toMatchObject({ code: 0 })
  expect(await site.values('h/')).toEqual({ 0: 'old', 1: 'theirs' })
  expect((await site.command('h/', 1, ...archive)).stderr).toContain('POINT_UNAVAILABLE')

  // Once a second branch has begun, the first is no longer the cluster's own past.
  const branch = join(location, `${site.lineage}-2`)
  mkdirSync(branch)
  writeFileSync(join(branch, '0000000000000001-t1-r1-1.log'), '')
  for (const more of [[], ['--timeline', `${site.lineage}-1`, '--from', String(to + 1)]]) {
    expect((await site.command('h/', to, ...archive, ...more)).stderr).toContain('-2 has no usable')
  }
})

test('the reverse of an undo spares what was written before its run', async () => {
  const to = await site.lose('r/', 2)
  await put('r/0', 'old')
  await put('r/other', 'theirs')
  const { stdout } = await site.command('r/', to, '--from', String(to + 1), '--yes')
  expect(stdout).toContain('put back before this run')
  await runOffered(stdout, '--yes')
  expect(await site.values('r/')).toEqual({ 0: 'old', other: 'theirs' })
})

test('a cluster without space stops the undo, which resumes afterwards', async () => {
  const to = await site.lose('i/', 2)
  const memberID = String((await site.client.range({ key: 'i' })).header!.memberId)
  const alarm = (action: string) =>
    fetch(`${site.url}/v3/maintenance/alarm`, {
      method: 'POST',
      body: JSON.stringify({ action, memberID, alarm: 'NOSPACE' }),
    })
  await alarm('ACTIVATE')
  const stopped = await site.command('i/', to, '--yes')
  await alarm('DEACTIVATE')
  expect(stopped).toEqual({
    code: 1,
    stdout: expect.stringContaining('Put back 0 of 2 keys'),
    stderr: expect.stringContaining(`do not compact beyond revision ${to}`),
  })
  expect((await runOffered(stopped.stderr)).stdout).toContain('Put back 2 of 2 keys')
})

test('a user needs the prefix and nothing more, and its password is never printed', async () => {
  const to = await site.lose('j/', 2)
  const admin = new UserAdmin(site.url)
  await admin.addRoot()
  const { password } = await admin.addUser('ann', [{ may: 'READ', prefix: 'j/' }])
  await put('other', '')
  await admin.turn('on')
  onTestFinished(() => admin.turn('off'))
  const flags = ['--user', `ann:${password}`, '--from', String(to + 1), '--yes']
  const denied = await site.command('j/', to, ...flags)
  expect(denied).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/--user ann\n.*read and write/),
  })
  await admin.grant('ann', { may: 'READWRITE', prefix: 'j/' })
  const done = await site.command('j/', to, ...flags)
  expect(done).toMatchObject({ code: 0, stdout: expect.stringContaining('Put back 2 of 2') })
  expect(done.stdout + done.stderr).not.toContain(password)
})
