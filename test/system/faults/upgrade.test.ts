// Upgrades from a released version to this one, member by member, while clients write. Either
// version can follow and lead the other, a member can be rolled back, and the released command line
// works with the new members (docs/internals/testing.md, F55).

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { compareVersions } from '../../../lib/compare-versions.ts'
import { connect, type ConnectedCluster, type Entry } from '../../../member/src/sdk/index.ts'
import { VERSION } from '../../../member/src/version.ts'
import { EtcdClient, refusalOf } from '../etcd-api/support/etcd-client.ts'
import { endpointsOf, hashOf, revisionOf, TestArchive } from '../../support/archive.ts'
import { BUNDLED_MEMBER } from '../../support/bundled-member.ts'
import { runCommand } from '../../support/command.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import { FaultRun } from './support/fault-run.ts'

vi.setConfig({ testTimeout: 480_000 })

const RELEASED = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0'] as const
const VERSIONS = IS_NIGHTLY ? RELEASED : RELEASED.slice(-1)

async function switchVersion(
  run: FaultRun,
  member: MemberProcess,
  { program, signal }: { program: string | undefined; signal: NodeJS.Signals },
): Promise<void> {
  await run.cluster.kill(member, signal)
  member.program = program
  run.cluster.start(member)
  await run.ready(member)
  await run.waitForAcknowledged(50)
}

/** Runs a command of the released version, and returns its output. The command must succeed. */
async function command(program: string, run: FaultRun, args: readonly string[]): Promise<string> {
  const endpoints = run.members.map(({ api }) => api).join(',')
  const { code, stdout, stderr } = await runCommand(
    process.execPath,
    [program, ...args, ...(args.includes('verify') ? [] : ['--endpoints', endpoints])],
    { timeoutMs: 30_000 },
  )
  expect(`${args.join(' ')}: ${code} ${stderr}`).toBe(`${args.join(' ')}: 0 ${stderr}`)
  return stdout
}

async function expectNoArchiveYet(archive: TestArchive, run: FaultRun): Promise<void> {
  expect(await archive.command('run', [endpointsOf(run.cluster)])).toMatchObject({
    code: 3,
    stderr: expect.stringMatching(/"raftbase finalize" \(CLUSTER_TOO_OLD\)/),
  })
  expect(archive.files()).toEqual([])
}

function clientOf({ clientPort }: MemberProcess): ConnectedCluster {
  return connect({ endpoints: `http://127.0.0.1:${clientPort}` })
}

/** Writes a session and increments a counter through `member`, and describes the result. */
async function writeExpiring(member: MemberProcess) {
  using client = clientOf(member)
  const options = { ttlSeconds: 600, timeoutMs: 30_000 }
  await client.kv.put('session', 'data', options)
  const { value } = await client.kv.increment('hits', options)
  const { lease } = ((await client.kv.get('session')) as Entry).raw
  return {
    value,
    isLeased: lease !== 0n,
    expires: (await client.kv.expiry('session')) !== undefined,
  }
}

/** Neither a released member nor a new one may drop a TTL before the upgrade is finalized. */
async function expectExpiring(
  members: readonly MemberProcess[],
  { isLeased }: { readonly isLeased: boolean },
): Promise<void> {
  for (const [i, member] of members.entries()) {
    expect(await writeExpiring(member)).toEqual({ value: i + 1, isLeased, expires: true })
  }
}

/** A member of 0.5.0 refuses to propose these calls as one batch, but must apply such a batch. */
async function expectMixedCalls(members: readonly MemberProcess[]): Promise<void> {
  const options = { timeoutMs: 30_000 }
  for (const member of members) {
    using client = clientOf(member)
    const [, before, , , after] = await Promise.all([
      client.kv.put('cart/old', member.name, options),
      client.kv.get('cart/old', options),
      client.kv.delete({ prefix: 'cart/' }, options),
      client.kv.put('cart/new', member.name, options),
      client.kv.get('cart/old', options),
    ])
    expect([before.value, after.value]).toEqual([member.name, undefined])
  }
  const expected = await hashOf(members[0]!)
  for (const member of members) expect(await hashOf(member, expected.revision)).toEqual(expected)
}

/** Sends a put with a TTL, a touch and an increment over REST, and returns their statuses. */
function restStatuses({ api }: MemberProcess): Promise<number[]> {
  const statuses = ['kv', 'touch', 'increment'].map(async (route) => {
    const method = route === 'kv' ? 'PUT' : 'POST'
    return (await fetch(`${api}/v1/${route}/refused?ttlSeconds=600`, { method })).status
  })
  return Promise.all(statuses)
}

async function expectNoRestDeadlines(members: Record<'released' | 'current', MemberProcess>) {
  expect(await restStatuses(members.released)).toEqual([400, 404, 404])
  expect(await restStatuses(members.current)).toEqual([409, 409, 409])
}

test.for(RELEASED)('the data that a killed %s leaves opens whole', async (version, { skip }) => {
  const released = (await checkOutRelease(version)) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const member = cluster.member('n1')
  const urlOf = (i: number): string => `${member.api}/v1/kv/key-${i % 5}`
  member.program = released.program
  cluster.start(member)
  await cluster.agreedLeader()
  for (let i = 0; i < 20; i++) {
    expect((await fetch(urlOf(i), { method: 'PUT', body: `value ${i}` })).ok).toBe(true)
  }
  expect((await fetch(urlOf(0), { method: 'DELETE' })).ok).toBe(true)
  await cluster.kill(member, 'SIGKILL')

  member.program = undefined
  cluster.start(member)
  await cluster.agreedLeader()
  using client = clientOf(member)
  const found = await Array.fromAsync(client.kv.list(), ({ key, value }) => [key, value])
  expect(found).toEqual([1, 2, 3, 4].map((i) => [`key-${i}`, `value ${15 + i}`]))
  expect(await (await fetch(`${urlOf(0)}?revision=4`)).text()).toBe('value 0')
})

test.for(VERSIONS)('%s is upgraded under writes, and then archived', async (version, { skip }) => {
  const released = (await checkOutRelease(version)) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const { program } = released
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-upgrade-'))
  const archive = new TestArchive(join(directory, 'archive'))
  await FaultRun.scenario(`F55 from ${version}`, { members: 3, program }, async (run) => {
    const [n1, n2, n3] = run.members as [MemberProcess, MemberProcess, MemberProcess]
    // A cluster that 0.3.0 or later created can be archived from its start.
    const awaitsArchive = compareVersions(version, '0.3.0') < 0
    if (awaitsArchive) await expectNoArchiveYet(archive, run)
    await switchVersion(run, n1, { program: undefined, signal: 'SIGTERM' })
    await command(program, run, ['leader', 'transfer', 'n1'])
    await run.waitForAcknowledged(50)
    await switchVersion(run, n2, { program: undefined, signal: 'SIGKILL' })
    if (awaitsArchive) await expectNoArchiveYet(archive, run)
    else await expectExpiring([n3, n1], { isLeased: compareVersions(version, '0.4.0') < 0 })
    if (compareVersions(version, '0.4.0') < 0)
      await expectNoRestDeadlines({ released: n3, current: n1 })
    if (compareVersions(version, '0.5.0') >= 0) await expectMixedCalls([n3, n1])
    await switchVersion(run, n2, { program, signal: 'SIGTERM' })
    await switchVersion(run, n2, { program: undefined, signal: 'SIGTERM' })
    await switchVersion(run, n3, { program: undefined, signal: 'SIGKILL' })

    const listed = await command(program, run, ['member', 'list'])
    expect(listed.match(new RegExp(VERSION.replaceAll('.', '\\.'), 'g'))).toHaveLength(3)
    expect(await command(program, run, ['status'])).toMatch(/n1[^]*n2[^]*n3/)
    await command(program, run, ['leader', 'transfer', 'n2'])
    const file = join(directory, 'saved.snap')
    await command(program, run, ['snapshot', 'save', file])
    await command(program, run, ['snapshot', 'verify', file])
    const peerUrl = 'http://127.0.0.1:1'
    await command(program, run, ['member', 'add', 'n4', '--peer-urls', peerUrl])
    await command(program, run, ['member', 'remove', 'n4'])
    const client = new EtcdClient(`http://127.0.0.1:${n2.clientPort}`)
    onTestFinished(() => client.close())
    // The grant is retried, because a busy machine can cost the cluster its leader.
    const granting = () => expect.poll(() => refusalOf(client.grant({ TTL: 600n })))
    if (version === '0.1.0') {
      await granting().toMatch(/^9 etcdserver: not capable: .*`raftbase finalize`/)
    }
    const archiver = await archive.follow(run.cluster, ['--interval=50ms'])
    if (awaitsArchive) await archiver.failsWith('CLUSTER_TOO_OLD')
    await command(program, run, ['finalize'])
    await granting().toBe('accepted')
    const value = awaitsArchive ? 1 : 3
    expect(await writeExpiring(n2)).toEqual({ value, isLeased: false, expires: true })
    await archiver.reaches(1)
    await run.waitForAcknowledged(50)
    await run.load.stop()
    const recent = await hashOf(n1)
    await archiver.reaches(recent.revision)
    await archiver.kill('SIGTERM')
    const restored = (await archive.restore(1, [`--to=${recent.revision}`])).member('n1')
    // The hash covers the whole history, including what the released members wrote.
    expect(await hashOf(restored)).toEqual(recent)
    // A member of 0.1.0 reports no data directory IDs, and no member may mistake that for a lost
    // disk.
    for (const { output } of run.members) {
      expect(output).not.toMatch(
        /AWAITING_REPLACEMENT|WAL_CORRUPT|another disk|different data directory/,
      )
    }
  })
  await rm(directory, { recursive: true, force: true })
})

test('an archived cluster and its archiver upgrade and roll back under writes [nightly]', async ({
  skip,
}) => {
  const released =
    (await checkOutRelease(RELEASED.at(-1)!)) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const { program } = released
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-upgrade-'))
  const archive = new TestArchive(join(directory, 'archive'))
  await FaultRun.scenario('F55 with an archiver', { members: 3, program }, async (run) => {
    const n1 = run.members[0]!
    const startArchiver = async (version: string) => {
      archive.program = version
      const started = await archive.follow(run.cluster, ['--interval=50ms'])
      await started.reaches(await revisionOf(n1))
      return started
    }
    let archiver = await startArchiver(program)
    // Each archiver follows members of the other version, and then continues the other's files.
    for (const next of [BUNDLED_MEMBER, program]) {
      for (const member of run.members) {
        await switchVersion(run, member, { program: next, signal: 'SIGTERM' })
      }
      await archiver.reaches(await revisionOf(n1))
      expect(await archiver.kill('SIGTERM')).toBe(0)
      archiver = await startArchiver(next)
    }
    await run.load.stop()
    const recent = await hashOf(n1)
    await archiver.reaches(recent.revision)
    await archiver.kill('SIGTERM')
    for (const version of [program, BUNDLED_MEMBER]) {
      archive.program = version
      expect(await archive.timelines('verify')).toMatchObject([{ gaps: [] }])
      const restored = await archive.restore(1, [`--to=${recent.revision}`])
      expect(await hashOf(restored.member('n1'))).toEqual(recent)
    }
  })
  await rm(directory, { recursive: true, force: true })
})
