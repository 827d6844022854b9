// A membership change that an etcd client sends to any voter is made once, whichever messages are
// lost, and its outcome is reported accurately.

import { expect, test } from 'vitest'
import { addedAs, unnamedIdOf } from '../../../../../lib/contracts/identity.ts'
import { FEATURE_LEVEL } from '../../../../../member/src/store/apply/request.ts'
import {
  type ChangeView,
  type ClusterRequest,
  validateChange,
  type EtcdMemberView,
} from '../../../../../member/src/store/node/cluster/change-rules.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { type Host, MemberCluster, watch } from '../../../../support/member-cluster.ts'

const ADD = { action: 'add', peerUrls: ['http://n9:2380'], isLearner: true } as const
const VOTER = { ...ADD, isLearner: false }

async function started({ level = FEATURE_LEVEL, isStrict = true } = {}): Promise<MemberCluster> {
  const cluster = await MemberCluster.started({
    count: 3,
    settings: {
      raisesNewCluster: level > 0,
      changes: { learnersMax: 1, isStrict, isManaged: false },
    },
  })
  await cluster.until('that all have told what they are', () =>
    cluster.hosts.every(({ member }) => {
      return member!.stateMachine.level === level && member!.stateMachine.commonLevel > 0
    }),
  )
  return cluster
}

/** Returns `done`, the refusal, or the error's code. */
async function ask(cluster: MemberCluster, host: Host, request: ClusterRequest): Promise<string> {
  const asked = host.member!.clusterChanges.change(request, { timeoutMs: 7000 })
  const watched = watch(asked)
  await cluster.until('an answer', () => watched.outcome !== 'pending')
  return watched.outcome === 'done' ? ((await asked).refusal ?? 'done') : watched.outcome
}

function learnerCount({ member }: Host): number {
  return member!.stateMachine.confState.learners.length
}

test('a member lists itself as started before the log has its attributes', async () => {
  const cluster = new MemberCluster({ count: 3 })
  await cluster.start(cluster.hosts[0]!)
  const { clusterChanges, memberId } = cluster.hosts[0]!.member!
  expect(clusterChanges.members().map(({ hasStarted }) => hasStarted)).toEqual([
    false,
    false,
    false,
  ])
  expect(clusterChanges.listedMembers().filter(({ hasStarted }) => hasStarted)).toMatchObject([
    { id: memberId, name: 'n1', clientUrls: [expect.any(String)] },
  ])
})

test.each(['MemberAsk', 'MemberTold'])(
  'a member is added once although a %s is lost',
  async (type) => {
    const cluster = await started()
    const follower = cluster.followers[0]!
    let lostCount = 0
    cluster.network.lose((message) => message.type === type && lostCount++ === 0)
    expect(await ask(cluster, follower, VOTER)).toBe('done')
    expect([lostCount > 0, learnerCount(follower)]).toEqual([true, 1])
  },
)

test.each([1, 3, 4, 5, 6, 7, 8, 10, 12, 14, 16])(
  'a member is added once although the leader dies %i ms after the request',
  async (ms) => {
    const cluster = await started({ isStrict: false })
    const [leader, follower] = [cluster.leader, cluster.followers[0]!]
    cluster.time.after(ms, () => cluster.kill(leader))
    expect(await ask(cluster, follower, VOTER)).toBe('done')
    await cluster.pass(300)
    expect(cluster.running.map(learnerCount)).toEqual([1, 1])
  },
)

test('a member that has not yet applied the enabling of authentication makes no change for an anonymous caller (X1)', async () => {
  const cluster = await started()
  const [leader, behind] = [cluster.leader, cluster.followers[0]!]
  let isCut = true
  cluster.network.lose(
    (message) => isCut && message.type === 'MsgApp' && message.to === behind.member!.memberId,
  )
  for (const change of [
    { action: 'addUser', user: 'root', passwordHash: new Uint8Array(0), hasNoPassword: true },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'enable' },
  ] as const) {
    void leader.member!.requests.propose({ type: 'auth', change }, { timeoutMs: 5000 }, () => {})
  }
  await cluster.until('authentication', () => leader.member!.access.isEnabled)
  expect(behind.member!.access.isEnabled).toBe(false)
  isCut = false
  expect(await ask(cluster, behind, ADD)).toBe('UNAUTHENTICATED')
})

test('a change without a response has an unknown outcome', async () => {
  const cluster = await started()
  cluster.network.lose((message) => message.type === 'MemberAsk')
  expect(await ask(cluster, cluster.followers[0]!, ADD)).toBe('OUTCOME_UNKNOWN')
})

test('of two learners that are added concurrently through two members, the limit admits one', async () => {
  const cluster = await started()
  const answers = cluster.followers.map(({ member }, i) =>
    member!.clusterChanges.change({ ...ADD, peerUrls: [`http://x${i}:1`] }, { timeoutMs: 5000 }),
  )
  const both = watch(Promise.all(answers))
  await cluster.until('both answers', () => both.outcome !== 'pending')
  const refusals = (await Promise.all(answers)).map(({ refusal }) => refusal ?? 'done')
  expect(refusals.toSorted()).toEqual(['done', 'tooManyLearners'])
})

test('a request of an earlier epoch changes nothing', async () => {
  const cluster = await started()
  const [leader, follower] = [cluster.leader, cluster.followers[0]!]
  expect(await ask(cluster, follower, ADD)).toBe('done')
  const id = leader.member!.stateMachine.confState.learners[0]!
  const late = { origin: '1'.repeat(16), number: 1, epoch: 0, id, peerUrls: [] }
  leader.member!.driver.onNodeMessage(follower.id, { type: 'MemberAsk', action: 'remove', ...late })
  await cluster.pass(300)
  expect(learnerCount(leader)).toBe(1)
})

test('before the upgrade is finalized no member can be added, but one can be removed', async () => {
  const cluster = await started({ level: 0 })
  const [asked, other] = cluster.followers as [Host, Host]
  expect(await ask(cluster, asked, ADD)).toBe('needsLevel')
  expect(await ask(cluster, asked, { action: 'remove', id: other.id })).toBe('done')
  expect(asked.member!.stateMachine.confState.voters).toHaveLength(2)
})

test('an initial member that never started can be removed, and another member added in its place', async () => {
  const cluster = new MemberCluster({ count: 3, settings: { raisesNewCluster: true } })
  const [first, second, missing] = cluster.hosts as [Host, Host, Host]
  await Promise.all([cluster.start(first), cluster.start(second)])
  await cluster.agreedLeader()
  await cluster.pass(100)
  const follower = cluster.followers[0]!
  expect(await ask(cluster, follower, { action: 'remove', id: missing.id })).toBe('done')
  await cluster.until('the first level', () => follower.member!.stateMachine.level > 0)
  expect(await ask(cluster, follower, ADD)).toBe('done')
})

test('a member without a majority reports that at once', async () => {
  const cluster = await started()
  const { leader, followers } = cluster
  for (const follower of followers) cluster.kill(follower)
  await cluster.pass(100)
  expect(await ask(cluster, leader, ADD)).toBe('unhealthy')
})

test('an ID encodes the role in which its member was added, but only for its own cluster', () => {
  const ids = [unnamedIdOf('a', 'voter', 7), unnamedIdOf('a', 'learner', 2 ** 32 - 1)]
  expect(ids).toEqual(ids.map(() => expect.stringMatching(/^[0-9a-f]{16}$/)))
  expect(ids.map((id) => addedAs('a', id))).toEqual(['voter', 'learner'])
  expect(ids.map((id) => addedAs('b', id))).toEqual([undefined, undefined])
})

/**
 * Each letter is a member: a voter that is `s`teady, `y`oung, `d`own or `u`nstarted, or a
 * `l`earner. IDs are positions.
 */
function viewOf(letters: string, isStrict = true): ChangeView {
  const members = letters.split('').map((letter, i): EtcdMemberView => {
    const record = { name: '', clientUrls: [], apiUrls: [], version: '', level: 1 }
    const shown = { isLearner: letter === 'l', hasStarted: letter !== 'u' }
    return { ...record, ...shown, id: String(i) as MemberId, peerUrls: [`http://n${i}:1`] }
  })
  const connectedMs = (id: MemberId) => ({ s: 5000, y: 4999 })[letters[Number(id)]!]
  return { members, connectedMs, settings: { learnersMax: 1, isStrict, isManaged: false } }
}

const FIRST = '0' as MemberId
const REQUESTS = {
  voter: VOTER,
  learner: ADD,
  remove: { action: 'remove', id: FIRST },
  promote: { action: 'promote', id: FIRST },
} as const

test.each<[keyof typeof REQUESTS, string, string | undefined]>([
  ['voter', 's', undefined],
  ['voter', 'su', 'notEnoughStarted'],
  ['learner', 'su', 'unhealthy'],
  ['voter', 'sss', undefined],
  ['voter', 'ssy', 'unhealthy'],
  ['learner', 'ssd', 'unhealthy'],
  ['voter', 'sssd', undefined],
  ['voter', 'ssssd', undefined],
  ['voter', 'sssdd', 'unhealthy'],
  ['voter', 'sssl', undefined],
  ['remove', 'dss', undefined],
  ['remove', 'us', undefined],
  ['remove', 'ssd', 'unhealthy'],
  ['remove', 'ssu', 'notEnoughStarted'],
  ['remove', 'lsdd', undefined],
  ['promote', 'lsuu', 'notEnoughStarted'],
  ['promote', 'lssu', undefined],
])(
  'the strict check of %s in %s gives %s, and the change passes with the check off',
  (name, letters, refusal) => {
    expect(validateChange(REQUESTS[name], viewOf(letters))).toBe(refusal)
    expect(validateChange(REQUESTS[name], viewOf(letters, false))).toBeUndefined()
  },
)

test('a full cluster takes no more members', () => {
  expect(validateChange(VOTER, viewOf('s'.repeat(32)))).toBe('tooManyMembers')
})
