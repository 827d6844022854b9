// What a disk knows about members and its own past after a restart, a snapshot or a recovery. No ID
// is used twice, and a used disk is never mistaken for a blank one (F52, F60).

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import type { MembershipRequest } from '../../../../../member/src/store/node/types.ts'
import { restoreDirectory } from '../../../../../member/src/store/node/snapshots/restore.ts'
import { LockedDirectory } from '../../../../../member/src/store/node/start/data-directory.ts'
import { initialMembershipOf } from '../../../../../member/src/store/node/start/recovery.ts'
import { Survivor } from '../../../../../member/src/store/node/start/survivor.ts'
import { type Host, MemberCluster, put, watch } from '../../../../support/member-cluster.ts'
import { fileOf, place, stateOf } from '../../../../support/snapshot-files.ts'

const INITIAL_MEMBERS = [{ name: 'n1', peerUrls: ['http://n1:2380'] }]
const [GONE, LEARNER] = [memberIdOf('story', 'gone', 1), memberIdOf('story', 'learner', 1)]

/** The disk of a member that has added two others, removed one and moved the other. */
async function used(hasSnapshot: boolean) {
  const cluster = await MemberCluster.started({
    count: 1,
    settings: hasSnapshot ? { snapshotLogBytes: 5000 } : {},
  })
  const [host] = cluster.hosts as [Host]
  const requests: readonly MembershipRequest[] = [
    ...['gone', 'learner'].map(
      (name) => ({ type: 'add', name, incarnation: 1, peerUrls: [`http://${name}:1`] }) as const,
    ),
    { type: 'remove', id: GONE },
    { type: 'update', id: LEARNER, peerUrls: ['http://moved:1'] },
  ]
  for (const request of requests) {
    const changed = watch(host.member!.changeMembership(request, { timeoutMs: 1000 }))
    await cluster.until('the change', () => changed.outcome === 'done')
  }
  for (const bytes of [1, 600_000]) {
    put(host, 'k', 'v'.repeat(bytes))
    await cluster.pass(10)
  }
  const before = host.member!.status()
  expect(before.snapshotIndex).toBe(hasSnapshot ? before.lastIndex : 0)
  void host.member!.stop(0)
  await cluster.pass(10)
  return { cluster, host, before }
}

test.each([false, true])(
  'a restarted member knows which members were removed or have moved (from a snapshot: %s)',
  async (hasSnapshot) => {
    const { cluster, host, before } = await used(hasSnapshot)
    const member = await cluster.start(host)
    const { members, membershipEpoch } = before
    expect(member.status()).toMatchObject({ members, membershipEpoch })
    expect(member.isBlank).toBe(false)
    expect([GONE, host.id, LEARNER].map((id) => member.hasTakenPart(id))).toEqual([
      true,
      true,
      false,
    ])
  },
)

test.each([false, true])(
  "a survivor knows which members were removed before, and has the order's peer URL (from a snapshot: %s)",
  async (hasSnapshot) => {
    const { cluster, host, before } = await used(hasSnapshot)
    const { time } = cluster
    const survivor = new Survivor({
      log: { error: () => undefined },
      fs: host.fs,
      clock: time,
      timers: time,
      prng: new SeededPrng(1),
      segmentBytes: 16 * 1024,
    })
    const locked = await LockedDirectory.open(host.fs, '/data')
    const directory = locked.use(locked.found.identity!)
    const { term, lastIndex, lastLogTerm } = before
    expect(await survivor.readLogEnd(directory)).toMatchObject({ term, lastIndex, lastLogTerm })
    const initialState = new StateMachine(initialMembershipOf('story', INITIAL_MEMBERS))
    await survivor.makeCluster({
      directory,
      initialState,
      clusterId: 'f'.repeat(16),
      peerUrl: 'http://new:1',
      isWanted: () => true,
    })
    await locked.release()

    const member = await cluster.start(host, {}, [])
    expect(member.stateMachine.removed).toEqual(new Set([GONE, LEARNER]))
    expect(member.status().members).toMatchObject([
      { id: host.id, role: 'voter', peerUrls: ['http://new:1'], version: '0.0.0' },
    ])
    expect(member.status().membershipEpoch).toBeGreaterThan(before.membershipEpoch)
  },
)

test('an initial member with a restored snapshot counts as blank until it has a log of its own', async () => {
  const cluster = new MemberCluster({ count: 1 })
  const [host] = cluster.hosts as [Host]
  const { fs } = host
  await place(fs, '/backups/a.snap', await fileOf(stateOf([['k', 'v']])))
  await restoreDirectory({
    fs,
    file: '/backups/a.snap',
    directory: '/data',
    name: 'n1',
    token: 'story',
    members: INITIAL_MEMBERS,
    raiseRevisionBy: 0,
    compacts: false,
    freeBytes: () => Promise.resolve(undefined),
  })
  const member = await cluster.start(host)
  expect(member.isBlank).toBe(true)
  await cluster.agreedLeader()
  expect(member.isBlank).toBe(false)
})
