// Every part of a member continues with the current state after successive snapshots have replaced
// it, or after authentication was turned on.

import { expect, test } from 'vitest'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import { OWN_WORK } from '../../../../member/src/store/node/auth-node.ts'
import { memberIdOf } from '../../../../member/src/store/node/identity.ts'
import { Keys } from '../../../../member/src/store/node/requests/keys.ts'
import type { NodeSettings } from '../../../../member/src/store/node/settings.ts'
import { type Host, MemberCluster, put, read, watch } from '../../../support/member-cluster.ts'

const CALL = { timeoutMs: 5000, caller: OWN_WORK }
const LEASE = { type: 'leaseGrant', id: '00000000000000aa', ttlSeconds: 1 } as const
const TURN_ON: readonly RequestBody[] = (
  [
    { action: 'addUser', user: 'root', passwordHash: new Uint8Array(0), hasNoPassword: true },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'enable' },
  ] as const
).map((change) => ({ type: 'auth', change }))

async function started(count: number, settings: Partial<NodeSettings> = {}) {
  const cluster = await MemberCluster.started({
    count,
    settings: { raisesNewCluster: true, tailBytesMax: () => 0, ...settings },
  })
  await cluster.until('the first level', () =>
    cluster.hosts.every(({ member }) => member!.stateMachine.level > 0),
  )
  const ended = async <T>(request: Promise<T>): Promise<T> => {
    const watched = watch(request)
    await cluster.until('an answer', () => watched.outcome !== 'pending')
    return request
  }
  const propose = async (...requests: readonly RequestBody[]): Promise<void> => {
    for (const request of requests) {
      const type = await ended(
        cluster.leader.member!.requests.propose(request, CALL, ({ outcome }) => outcome.type),
      )
      expect(type).toBe(request.type)
    }
  }
  /** Isolates the host while `work` runs, so that it gets the changes in a snapshot. */
  const miss = async (host: Host, work: () => Promise<unknown>): Promise<void> => {
    const before = host.member!.stateMachine
    cluster.network.isolate(host.id)
    await work()
    // Entries are dropped in steps of 128 KiB.
    await propose({ type: 'put', key: Buffer.from('filler'), value: Buffer.alloc(140_000) })
    cluster.network.healAll()
    await cluster.until('a snapshot', () => host.member!.stateMachine !== before)
    await cluster.pass(5)
  }
  return { cluster, ended, propose, miss, behind: cluster.followers[0]! }
}

function putOf(key: string): RequestBody {
  return { type: 'put', key: Buffer.from(key), value: Buffer.from('v') }
}

function watchAt(host: Host): readonly string[] {
  const heard: string[] = []
  new Keys(() => host.member!).watch(
    { prefix: Buffer.from('k') },
    {
      changed: (changes) =>
        heard.push(...changes.map(({ key }) => Buffer.from(key).toString())) > 0,
      compacted: () => void heard.push('compacted'),
      ended: (error) => void heard.push(`${error?.code}`),
    },
  )
  return heard
}

test('a watch, a read and an export continue after each of two snapshots, and a restart finds only the second', async () => {
  const { cluster, ended, propose, miss, behind } = await started(3)
  const heard = watchAt(behind)
  const keys: string[] = []
  for (const key of ['k1', 'k2']) {
    await miss(behind, () => propose(putOf(key)))
    keys.push(key)
    expect(heard).toEqual(keys)
    const snapshot = await ended(
      behind.member!.exportSnapshot({ consistency: 'linearizable' }, CALL),
    )
    snapshot.release()
    expect(snapshot.revision).toBe(cluster.leader.member!.status().revision)
  }
  const { snapshotIndex, applied } = behind.member!.status()
  expect([snapshotIndex, behind.fs.names('/data/snap').length]).toEqual([applied, 1])
  cluster.kill(behind)
  behind.fs.losePower('none')
  expect((await cluster.start(behind)).status()).toMatchObject({ applied, snapshotIndex })
})

test('authentication that a snapshot turns on or off applies at once, so no watcher gets forbidden changes (X1)', async () => {
  const { propose, miss, behind } = await started(3)
  const heard = watchAt(behind)
  await miss(behind, () => propose(...TURN_ON, putOf('k')))
  const refused = read(behind, 'k', 'serializable')
  await refused.ended
  expect([behind.member!.access.isEnabled, refused.outcome, heard]).toEqual([
    true,
    'UNAUTHENTICATED',
    ['UNAUTHENTICATED'],
  ])

  await miss(behind, () => propose({ type: 'auth', change: { action: 'disable' } }))
  expect(behind.member!.access.isEnabled).toBe(false)
})

test('the members in a snapshot become the peers, and listeners are notified', async () => {
  const { cluster, ended, miss, behind } = await started(3)
  const transport = cluster.network.find(behind.id)!
  const setPeers = transport.setPeers.bind(transport)
  let peers: readonly string[] = []
  transport.setPeers = (all) => {
    peers = all.map(({ name }) => name)
    setPeers(all)
  }
  let shown = 0
  behind.member!.onChange(() => (shown = behind.member!.nodes().length))
  const add = { type: 'add', name: 'a0', incarnation: 1, peerUrls: ['http://a0:2380'] } as const
  await miss(behind, () => ended(cluster.leader.member!.changeMembership(add, CALL)))

  expect([peers.length, peers.includes('a0'), shown]).toEqual([3, true, 4])
  const { id, name } = behind
  expect(behind.member!.nodes()[0]).toMatchObject({
    id: memberIdOf('story', 'a0', 1),
    status: 'unreachable',
  })
  expect(behind.member!.nodes()).toContainEqual(
    expect.objectContaining({ id, name, status: 'follower' }),
  )
  expect(behind.member!.status().members[0]).toMatchObject({ name: 'a0', role: 'learner' })
})

test('with authentication on, a leader still compacts and expires leases, and a member still publishes its attributes', async () => {
  const autoCompaction = { mode: 'periodic', retentionMs: 200 } as const
  const { cluster, propose } = await started(1, { autoCompaction })
  const [host] = cluster.hosts as [Host]
  await propose(...TURN_ON, putOf('k'), putOf('k'), LEASE)
  await cluster.until('a compaction', () => host.member!.status().compactRevision === 3, 1000)
  await cluster.until('the end of the lease', () => host.member!.stateMachine.leases.size === 0)

  cluster.kill(host)
  const member = await cluster.start(host, { knownLevel: 9 })
  await cluster.until('its level', () => member.status().members[0]!.featureLevel === 9)
  const [exported, written] = [
    watch(member.exportSnapshot({ consistency: 'serializable' }, { timeoutMs: 1000 })),
    put(host, 'k'),
  ]
  await cluster.pass(10)
  expect([member.access.isEnabled, exported.outcome, written.outcome]).toEqual([
    true,
    'UNAUTHENTICATED',
    'UNAUTHENTICATED',
  ])
})

test('with sticky alarms a write over the quota raises an alarm, unless it lacks permission or takes no space', async () => {
  const { cluster, ended, propose } = await started(1, {
    hasStickyAlarms: true,
    quotaBytes: 10_000,
  })
  const member = cluster.leader.member!
  const large = { key: Buffer.from('k'), value: Buffer.alloc(3000) }
  await propose(...TURN_ON)
  // The history fills the quota, but the current keys do not.
  for (let i = 0; i < 3; i++) await ended(member.put(large, CALL))

  const stranger = { ...CALL, caller: { user: 'nobody', revision: 0 } }
  await expect(ended(member.put(large, stranger))).rejects.toMatchObject({
    code: 'PERMISSION_DENIED',
  })
  expect(member.stateMachine.alarms.all).toEqual([])
  await expect(ended(member.put(large, CALL))).rejects.toMatchObject({ code: 'NO_SPACE' })
  expect([member.stateMachine.alarms.all, member.status().alarms]).toEqual([
    [{ memberId: member.memberId, alarm: 'NOSPACE' }],
    ['NOSPACE'],
  ])
  expect(await ended(member.delete(large, CALL))).toMatchObject({ deleted: 1 })
})

const at = (modRevision: number) => ({ type: 'unchanged', modRevision }) as const

test('a conditional write is applied exactly if the key meets the condition, also after it was deleted and recreated', async () => {
  const { cluster, ended } = await started(1)
  const keys = new Keys(() => cluster.leader.member!)
  const [key, value] = [Buffer.from('k'), Buffer.from('v')]
  const [absent, present] = [{ type: 'absent' }, { type: 'present' }] as const
  const outcomes: (number | string)[] = []
  for (const [method, condition] of [
    ['putIf', present],
    ['putIf', absent],
    ['putIf', absent],
    ['putIf', present],
    ['putIf', at(2)],
    ['deleteIf', at(4)],
    ['deleteIf', at(3)],
    ['deleteIf', present],
    ['putIf', absent],
    ['putIf', at(3)],
    ['putIf', at(5)],
  ] as const) {
    const written = ended<{ revision: number }>(keys[method]({ key, value, condition }, CALL))
    outcomes.push(
      await written.then(
        ({ revision }) => revision,
        () => '-',
      ),
    )
  }
  expect(outcomes.join('')).toBe('-2-3--4-5-6')
})
