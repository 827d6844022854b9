// A member's status while something is wrong. Each field has its own value and reports one thing.

import { expect, test } from 'vitest'
import type { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { BASE_SETTINGS, nodeSettings } from '../../../../member/src/store/node/settings.ts'
import { whyNotReady } from '../../../../member/src/store/node/status.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import { ELECTION_MS, type Host, MemberCluster, put } from '../../../support/member-cluster.ts'

test('a leader reports what its disk lacks, which peer is silent, and how many keys it has', async () => {
  const cluster = await MemberCluster.started({ count: 3, settings: { quotaBytes: 1_000_000 } })
  const { leader } = cluster
  const [follower, lost] = cluster.followers as [Host, Host]
  const write = async (host: Host, key: string): Promise<void> => {
    const written = put(host, key, 'value')
    await cluster.until('an answer', () => written.outcome === 'done')
  }
  for (const key of ['a', 'a', 'b']) await write(leader, key)
  await cluster.pass(100)
  const before = leader.member!.status()
  const gate = Promise.withResolvers<void>()
  leader.fs.delay = ({ kind }) => (kind === 'writeAndFlush' ? gate.promise : Promise.resolve())
  await write(leader, 'c')
  const status = leader.member!.status()
  const lastIndex = before.lastIndex + 1
  expect(before).toMatchObject({ persistedIndex: before.lastIndex, committed: before.lastIndex })
  expect(status).toMatchObject({
    name: leader.name,
    memberId: leader.id,
    role: 'leader',
    leader: leader.id,
    term: before.term,
    lastLogTerm: before.term,
    lastIndex,
    committed: lastIndex,
    applied: lastIndex,
    persistedIndex: lastIndex - 1,
    // A store begins at revision 1.
    revision: 5,
    compactRevision: 0,
    keyCount: 3,
    quotaBytes: 1_000_000,
    snapshotIndex: 0,
    alarms: [],
  })
  gate.resolve()
  cluster.network.isolate(lost.id)
  await write(leader, 'd')
  await cluster.pass(ELECTION_MS)
  const peers = new Map(leader.member!.status().peers.map((peer) => [peer.id, peer]))
  expect(peers.get(follower.id)).toMatchObject({ match: lastIndex + 1, active: true })
  expect(peers.get(lost.id)).toMatchObject({ match: lastIndex, active: false, name: lost.name })
  expect(lost.member!.status()).toMatchObject({ applied: lastIndex, keyCount: 3 })
})

const [SELF, LEADER] = ['1', '2'] as [MemberId, MemberId]

test.each([
  ['that has what is committed', {}, undefined],
  ['that is a little behind', { committed: 10_100 }, undefined],
  ['that is far behind', { committed: 10_101 }, 'catchingUp'],
  ['that has nothing of this term yet', { appliedTerm: 2 }, 'catchingUp'],
  ['without a leader', { leader: undefined }, 'noLeader'],
  ['without a vote', { voters: [LEADER] }, 'learner'],
])('the readiness check assesses a member %s', (_, changes, expected) => {
  const { voters, appliedTerm, ...raft } = {
    voters: [SELF, LEADER],
    appliedTerm: 3,
    leader: LEADER as MemberId | undefined,
    term: 3,
    committed: 100,
    ...changes,
  }
  const state = { confState: { voters }, appliedIndex: 100, appliedTerm } as unknown as StateMachine
  expect(whyNotReady(SELF, state, raft as never)).toBe(expected)
})

test.each([
  [100, 1000],
  [5, 50],
  [500, 5000],
  [1000, 50_000],
])(
  'with heartbeats of %i ms and elections of %i ms, times are as they were set',
  (heartbeatMs, electionMs) => {
    const user = {
      ...BASE_SETTINGS,
      heartbeatMs,
      electionMs,
      requestBytesMax: 1,
      snapshotLogBytes: 2,
      quotaBytes: 3,
    }
    const settings = nodeSettings(user)
    const { tickMs, raft } = settings
    expect(raft.heartbeatTicks * tickMs).toBeCloseTo(heartbeatMs)
    expect(raft.electionTicks * tickMs).toBeCloseTo(electionMs)
    // A follower that loses its leader waits at most half an election timeout longer.
    expect(raft.electionJitterTicks * tickMs).toBeLessThanOrEqual(electionMs / 2 + tickMs)
    // A slow disk causes a leadership transfer before it ends the process, and a lost read is
    // retried within an election timeout.
    expect(settings.fsyncSlowMs).toBeLessThan(settings.fsyncHungMs)
    expect(settings.readRetryMs).toBeLessThan(electionMs)
    // The dynamic settings follow their current values.
    Object.assign(user, { requestBytesMax: 10, snapshotLogBytes: 20, quotaBytes: 30 })
    const { requestBytesMax, snapshotLogBytes, quotaBytes } = settings
    expect([requestBytesMax, snapshotLogBytes, quotaBytes]).toEqual([10, 20, 30])
  },
)
