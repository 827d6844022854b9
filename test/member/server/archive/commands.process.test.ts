// The commands of `raftbase archive` on a directory, with real members, users and encryption.

import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/index.ts'
import { ArchiverProcess, callGateway, endpointsOf, TestArchive } from '../../../support/archive.ts'
import type { CommandResult } from '../../../support/command.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/free-ports.ts'
import { type MemberProcess, ProcessCluster } from '../../../support/process-cluster.ts'
import { ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { COUNTER } from '../../sdk/machine/machine-load.ts'

const AS_ROOT = ['--user=root', `--password=${ROOT_LOGIN.password}`, '--interval=50ms']
const PATIENT = { timeoutMs: DEADLINE_MS }
const EVERY_KEY = { key: btoa('\0'), range_end: btoa('\0') }
const AN_HOUR_LATER = {
  TEST_PRELOAD: 'data:text/javascript,const { now } = Date; Date.now = () => now() + 3600000',
}

function urlOf({ clientPort }: MemberProcess): string {
  return `http://127.0.0.1:${clientPort}`
}

/** Returns the response with its revision, but without the ids of member and cluster. */
async function ask(member: MemberProcess, path: string, body: object = {}) {
  const headers = { authorization: await new UserAdmin(urlOf(member)).tokenOf(ROOT_LOGIN) }
  type Answer = { header?: { revision: string } }
  const { header, ...rest } = await callGateway<Answer>(member, path, { body, headers })
  return { ...rest, revision: Number(header?.revision) }
}

async function put(member: MemberProcess, key: string, lease = 0): Promise<number> {
  return (await ask(member, 'kv/put', { key: btoa(key), value: btoa(key), lease })).revision
}

/** Sends this many commands to the program's state machine, and returns its count. */
async function count(member: MemberProcess, commands: number): Promise<number> {
  using client = connect({ endpoints: urlOf(member), ...ROOT_LOGIN })
  using machine = await client.machine(COUNTER)
  for (let i = 0; i < commands; i++) await machine.propose('', PATIENT)
  return await machine.read((state) => state.count, PATIENT)
}

async function stateOf(member: MemberProcess) {
  const keys = await ask(member, 'kv/range', EVERY_KEY)
  return {
    keys,
    earlierKeys: await ask(member, 'kv/range', { ...EVERY_KEY, revision: keys.revision - 1 }),
    hash: await ask(member, 'maintenance/hashkv'),
    leases: await ask(member, 'lease/leases'),
    lease: { ...(await ask(member, 'lease/timetolive', { ID: 2, keys: true })), TTL: undefined },
    auth: await ask(member, 'auth/status'),
    users: await ask(member, 'auth/user/list'),
    role: await ask(member, 'auth/role/get', { role: 'bob' }),
  }
}

function endOf({ code, stderr }: CommandResult): string {
  return `${code} ${stderr.replaceAll('\n', ' ')}`
}

async function newDirectory(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-archive-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  return directory
}

test('a cluster comes back as it was before a mistake, and archives to its own timeline', async () => {
  const directory = await newDirectory()
  const keyFile = join(directory, 'key')
  writeFileSync(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 })
  const keyless = new TestArchive(join(directory, 'archive'))
  const archive = new TestArchive(keyless.location, [`--encryption-key-file=${keyFile}`])
  const cluster = await ProcessCluster.create(1, ['-bcrypt-cost=4'])
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  const source = await cluster.agreedLeader()
  const admin = new UserAdmin(urlOf(source))
  await admin.addRoot()
  const alice = await admin.addUser('alice', [{ may: 'READWRITE', prefix: 'a' }])
  await admin.turn('on')
  for (const login of [[], ['--user=alice', `--password=${alice.password}`]]) {
    const denied = await archive.command('run', [endpointsOf(cluster), ...login])
    expect(endOf(denied)).toMatch(/^3 .*CLUSTER_DENIED/)
  }
  expect(archive.files()).toEqual([])

  // Each kind of state is in the base, and changes in the log.
  await ask(source, 'lease/grant', { ID: 1, TTL: 3600 })
  await count(source, 2)
  const inBase = await put(source, 'a', 1)
  const archiver = await archive.follow(cluster, AS_ROOT)
  await archiver.reaches(inBase)
  expect(JSON.parse(archiver.output.split('\n')[0]!)).toMatchObject({
    location: archive.location,
    encrypted: true,
  })
  await ask(source, 'lease/grant', { ID: 2, TTL: 7200 })
  await ask(source, 'kv/compaction', { revision: inBase, physical: true })
  await admin.addUser('bob', [{ may: 'READ', prefix: 'b' }])
  await count(source, 3)
  await put(source, 'b')
  const revision = await put(source, 'b', 2)
  const good = await stateOf(source)
  const { window, timeline } = await archiver.reaches(revision)

  await admin.call('user/delete', { name: 'bob' })
  await ask(source, 'lease/revoke', { ID: 2 })
  const mistake = await ask(source, 'kv/deleterange', EVERY_KEY)
  await archiver.reaches(mistake.revision)
  expect(await archiver.kill('SIGTERM')).toBe(0)
  await cluster.stopProcesses()

  const byRevision = await archive.restore(1, [`--to=${revision}`])
  const byTime = await archive.restore(3, [`--to=${window!.to.time}`])
  for (const { members } of [byRevision, byTime]) {
    for (const member of members) expect(await stateOf(member)).toEqual(good)
    expect(await count(members[0]!, 0)).toBe(5)
  }

  const successor = await archive.follow(byTime, AS_ROOT)
  await successor.reaches(revision)
  const next = await successor.reaches(await put(byTime.member('n1'), 'c'))
  expect(await archive.timelines('verify')).toMatchObject([
    { timeline, windows: [{ from: { revision: inBase }, to: { revision: mistake.revision } }] },
    { timeline: next.timeline, gaps: [] },
  ])
  await expectRefusals(archive, { timeline: timeline!, revision })

  const aged = (flags: readonly string[], env = {}) =>
    keyless.command('status', ['--max-age=30m', ...flags], env).then(endOf)
  expect(await aged([])).toMatch(/^0 /)
  expect(await aged([`--timeline=${timeline}`], AN_HOUR_LATER)).toMatch(
    new RegExp(
      `^3 .*last restorable point of timeline ${timeline} is revision ${mistake.revision} `,
    ),
  )

  const inUse = await keyless.command('delete', [`--timeline=${next.timeline}`])
  expect(endOf(inUse)).toMatch(/^3 .*is being written/)
  const deleted = await keyless.command('delete', [`--timeline=${timeline}`], AN_HOUR_LATER)
  expect(endOf(deleted)).toMatch(/^0 /)
  const { stdout } = await keyless.command('status')
  expect(stdout).toMatch(new RegExp(`^TIMELINE.*\n${next.timeline} .* restorable\n$`))
})

/** Both timelines have `revision`. This damages a later file of the given timeline. */
async function expectRefusals(
  archive: TestArchive,
  { timeline, revision }: { readonly timeline: string; readonly revision: number },
): Promise<void> {
  const dataDir = `${archive.location}-refused`
  const restore = async (from: TestArchive, flags: readonly string[]): Promise<string> => {
    const result = await from.command('restore', [`--data-dir=${dataDir}`, ...flags])
    expect(existsSync(dataDir)).toBe(false)
    return endOf(result)
  }
  const latest = ['--to=latest', `--timeline=${timeline}`]
  expect(await restore(archive, [`--to=${revision}`])).toMatch(/^3 .*-timeline \(POINT_AMBIGUOUS/)
  expect(await restore(new TestArchive(archive.location), latest)).toMatch(/^3 .*KEY_MISSING/)

  const file = archive
    .files()
    .find(
      (path) => path.includes(timeline) && Number(/-r(\d+)-\d+\.log$/.exec(path)?.[1]) > revision,
    )!
  const content = readFileSync(file)
  content[content.length >> 1]! ^= 1
  rmSync(file)
  writeFileSync(file, content)
  const damaged = new RegExp(`^3 .*can be reached is revision ${revision} .*BACKUP_DAMAGED`)
  expect(await restore(archive, latest)).toMatch(damaged)
  expect(endOf(await archive.command('verify'))).toMatch(damaged)
}

test('status and verify name what was lost from an emptied directory, and delete leaves nothing [nightly]', async () => {
  const archive = new TestArchive(join(await newDirectory(), 'archive'))
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  const member = await cluster.agreedLeader()
  const write = () => callGateway(member, 'kv/put', { body: { key: btoa('a') } })
  const archiver = await archive.follow(cluster)
  const { timeline } = await archiver.reaches(1)
  await write()
  await archiver.reaches(2)
  rmSync(archive.location, { recursive: true })
  await write()
  await archiver.reports('a gap and a new base', (one) => one.gapCount === 1 && !one.needsBase)
  const metrics = await (await fetch(`http://${archiver.address}/metrics`)).text()
  expect(metrics).toMatch(/^raftbase_archive_lost_files_total [1-9]/m)
  expect(await archiver.kill('SIGTERM')).toBe(0)

  const { stdout } = await archive.command('status')
  expect(stdout).toMatch(/^TIMELINE.*\n.* 1-3 +GAP: files missing\n.* 3-3 +restorable\n$/)
  expect(endOf(await archive.command('verify'))).toMatch(/^3 .*from revision 1 .* to revision 3 /)
  await archive.command('delete', [`--timeline=${timeline}`], AN_HOUR_LATER)
  expect(readdirSync(archive.location)).toEqual([])
})

test('a malformed command line names each bad flag, and creates nothing', async () => {
  const archive = new TestArchive(join(await newDirectory(), 'archive'))
  const restoring = [`--data-dir=${archive.location}`, '--name=a']
  const two = '--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2'
  for (const [name, flags, expected] of [
    ['run', ['--endpoints=?', '--retention=week', '--interval=1ms'], /^2 .*-retention.*-interval/],
    ['restore', [...restoring, '--to=2027-01-31T14:05:00'], /^2 .*-to.*zone/],
    ['restore', [...restoring, '--to=latest', two], /^2 .*-to.*from member to member/],
    ['delete', [], /^2 .*-timeline.*is missing/],
  ] as const) {
    expect(endOf(await archive.command(name, flags))).toMatch(expected)
  }
  expect(existsSync(archive.location)).toBe(false)
})

test('a retention of "6m" does not cut an archive of days down to minutes', async () => {
  const archive = new TestArchive(join(await newDirectory(), 'archive'))
  const timeline = join(archive.location, `${'f'.repeat(16)}-1`)
  mkdirSync(timeline, { recursive: true })
  for (const name of [`1-t1-r1-${'c'.repeat(16)}.base`, '2-t200000000-r2-1.log']) {
    writeFileSync(join(timeline, '0'.repeat(15) + name), '')
  }
  const flags = ['--retention=6m', '--endpoints=127.0.0.1:1']
  const [port] = await freePorts(1)
  const archiver = new ArchiverProcess(`127.0.0.1:${port}`, [archive.location, ...flags])
  onTestFinished(async () => {
    await archiver.kill()
  })
  await expect
    .poll(() => archiver.output)
    .toMatch(/"encrypted":false.*would delete most .*write 180d for .*"retentionSeconds":15552000/s)
})
