// The command migrates a cluster under writes, while the command and both sides are killed. It
// always runs from raftbase to raftbase, and also from etcd and back if etcd is installed.

import { expect, test } from 'vitest'
import { text } from '../../../system/etcd-api/support/etcd-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { hasPrograms } from '../../../support/tools.ts'
import {
  ALL,
  expectSwitched,
  fill,
  keepWriting,
  keysOf,
  type Kind,
  PATIENTLY,
  revisionOf,
  type Server,
  startMigrate,
  startServer,
  TEST_MS,
} from './support.ts'

const SWITCH = ['--switch', '--quiet-period=100ms']
/**
 * The leases in the order in which they request the lock, which differs from the order of their
 * keys.
 */
const CONTENDERS = [0x7fff_ffff_ffff_ffffn, 0x1an, 0x2bn]

async function seed(server: Server): Promise<void> {
  const { client } = server
  await fill(server, 2000)
  await client.put({ key: Uint8Array.of(0), value: '' })
  await client.put({ key: Uint8Array.of(255, 255, 0), value: Uint8Array.of(0, 200) })
  await client.put({ key: 'large', value: new Uint8Array(1024 * 1024).fill(7) })
  for (const [i, ID] of CONTENDERS.entries()) {
    await client.grant({ ID, TTL: 600n + BigInt(i) })
    await client.put({ key: `lock/${ID.toString(16)}`, lease: ID })
    await client.put({ key: `leased/${i}`, value: 'mine', lease: ID })
  }
  await client.grant({ ID: 5n, TTL: 3600n })
}

/** Writes to the source, and waits until the write has arrived in the target. */
async function arrives(source: Server, target: Server, value: string): Promise<void> {
  await source.client.put({ key: 'sign', value })
  const isThere = async () =>
    text((await target.client.range({ key: 'sign' })).kvs[0]?.value) === value || undefined
  await eventually(`the write "${value}" in the target`, isThere, PATIENTLY)
}

async function moveUnderFaults(source: Server, target: Server): Promise<void> {
  const stopWriting = keepWriting(source)
  const first = startMigrate(source, target)
  const hasKeys = async () =>
    (await target.client.range({ ...ALL, countOnly: true })).count > 50 || undefined
  await eventually('the first keys', hasKeys, PATIENTLY)
  await first.kill()

  const second = startMigrate(source, target)
  await second.says('resuming the copy')
  await second.says('ready for --switch')
  await source.restart()
  await arrives(source, target, 'after a restart of the source')
  await target.restart()
  await arrives(source, target, 'after a restart of the target')
  expect(await target.client.leases()).toEqual([])
  await second.kill()

  await source.client.delete({ key: 'key/001', rangeEnd: 'key/002' })
  await source.client.put({ key: 'sign', value: 'before a compaction' })
  await source.client.compact(await revisionOf(source))
  const third = startMigrate(source, target)
  await third.says('the source has compacted')
  await third.says('ready for --switch')

  await stopWriting()
  const switched = await startMigrate(source, target, ...SWITCH).ended
  expect(switched.stderr).not.toContain('raftbase migrate:')
  expect(switched).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^switched: .* 4 leases /),
  })
  expect(await third.ended).toMatchObject({
    code: 0,
    stdout: 'another "raftbase migrate" has taken the copy over\n',
  })
  await expectSwitched(source, target)
  const queue = (await keysOf(target)).filter(({ key }) => text(key).startsWith('lock/'))
  const oldestFirst = queue.toSorted((a, b) => a.createRevision - b.createRevision)
  expect(oldestFirst.map(({ lease }) => lease)).toEqual(CONTENDERS)
  expect(new Set(queue.map(({ createRevision }) => createRevision)).size).toBe(CONTENDERS.length)
}

async function expectMoves(kinds: readonly Kind[]): Promise<void> {
  // Targets that take few operations make the copy slow enough to be killed in the middle.
  const servers = await Promise.all(
    kinds.map((kind, i) => startServer(kind, i === 0 ? [] : ['--max-txn-ops=16'])),
  )
  await seed(servers[0]!)
  for (let i = 1; i < servers.length; i++) await moveUnderFaults(servers[i - 1]!, servers[i]!)
}

test(
  'raftbase moves to raftbase under writes, kills and a compaction [nightly]',
  () => expectMoves(['raftbase', 'raftbase']),
  TEST_MS,
)

test.runIf(hasPrograms('a migration from etcd', 'etcd'))(
  'etcd moves to raftbase and back under writes, kills and a compaction [nightly]',
  () => expectMoves(['etcd', 'raftbase', 'etcd']),
  2 * TEST_MS,
)
