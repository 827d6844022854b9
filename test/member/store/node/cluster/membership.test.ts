// A leader's responses to membership changes: done, already done, or the reason for a refusal
// (F53). These are whole members on a manual clock. The simulator covers random changes under
// faults.

import { expect, test } from 'vitest'
import { memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import type {
  MembershipChange,
  MembershipResult,
} from '../../../../../member/src/store/node/cluster/membership.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { HEARTBEAT_MS, type Host, MemberCluster, put } from '../../../../support/member-cluster.ts'

const NEW_ID = memberIdOf('story', 'n9', 1)
const ADD: MembershipChange & { readonly type: 'addLearner' } = {
  type: 'addLearner',
  id: NEW_ID,
  name: 'n9',
  peerUrls: ['http://n9:2380'],
}

async function ask(
  cluster: MemberCluster,
  change: MembershipChange,
  options: { readonly expectedEpoch?: number; readonly timeoutMs?: number } = {},
): Promise<MembershipResult> {
  const { membership } = cluster.leader.member!
  const asked = membership.change(change, { timeoutMs: 2000, ...options })
  let isOver = false
  const over = (): boolean => (isOver = true)
  asked.then(over, over)
  await cluster.until('an answer', () => isOver)
  return asked
}

function isLeading({ member }: Host): boolean {
  return member?.status().role === 'leader'
}

function code(expected: string, details: object = {}): object {
  return expect.objectContaining({ code: expected, details: expect.objectContaining(details) })
}

test('a learner is added once, however often that is requested', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const first = await ask(cluster, ADD)
  expect(first.confState.learners).toEqual([NEW_ID])
  const again = await ask(cluster, ADD)
  expect(again).toEqual(first)
  await cluster.pass(300)
  for (const host of cluster.hosts) {
    expect(host.member!.stateMachine.members.get(NEW_ID)?.peerUrls).toEqual(['http://n9:2380'])
    expect(host.member!.stateMachine.membershipEpoch).toBe(first.epoch)
  }
})

test('a request for another membership epoch is rejected', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const { epoch } = await ask(cluster, ADD, { expectedEpoch: 0 })
  const remove = { type: 'remove', id: NEW_ID } as const
  await expect(ask(cluster, remove, { expectedEpoch: 0 })).rejects.toEqual(
    code('MEMBERSHIP_CONFLICT', { expectedEpoch: 0, epoch }),
  )
  const result = await ask(cluster, remove, { expectedEpoch: epoch })
  expect(result.confState.learners).toEqual([])
})

test('a learner that is behind is not promoted, and the error says how far behind it is (F50)', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  await ask(cluster, ADD)
  const { lastIndex } = cluster.leader.member!.status()
  await expect(ask(cluster, { type: 'promote', ids: [NEW_ID] })).rejects.toEqual(
    code('NOT_READY', { member: NEW_ID, match: 0, lastIndex }),
  )
  const stranger = 'ffffffffffffffff' as MemberId
  await expect(ask(cluster, { type: 'promote', ids: [stranger] })).rejects.toEqual(
    code('INVALID_ARGUMENT'),
  )
})

test('a learner that has not published its attributes is not promoted, because all members must know that it may have voted', async () => {
  const cluster = new MemberCluster({ count: 4 })
  const learner = cluster.hosts.at(-1)!
  const initialMembers = cluster.hosts.slice(0, -1).map(({ name }) => {
    return { name, peerUrls: [`http://${name}:2380`] }
  })
  cluster.network.lose(({ type }, from) => type === 'Forward' && from === learner.id)
  for (const host of cluster.hosts) await cluster.start(host, {}, initialMembers)
  await cluster.until('a leader', () => cluster.running.some(isLeading))
  await cluster.pass(2 * HEARTBEAT_MS)
  const { id, name } = learner
  await ask(cluster, { type: 'addLearner', id, name, peerUrls: [`http://${name}:2380`] })
  await cluster.until('all of the log there', () => {
    const { peers, lastIndex } = cluster.leader.member!.status()
    return peers.some((peer) => peer.id === id && peer.match === lastIndex)
  })
  const promote = { type: 'promote', ids: [id] } as const
  await expect(ask(cluster, promote)).rejects.toMatchObject({
    code: 'NOT_READY',
    message: 'the learner has not published its attributes to the cluster yet',
    details: { member: id },
  })
  cluster.network.lose(() => false)
  await cluster.until('what it is', () => {
    return cluster.leader.member!.stateMachine.members.get(id)?.version !== ''
  })
  expect((await ask(cluster, promote)).confState.voters).toContain(id)
})

test('a member is not added again under other peer URLs, and the error names both', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const done = await ask(cluster, ADD)
  const peerUrls = ['http://elsewhere:2380']
  await expect(ask(cluster, { ...ADD, peerUrls })).rejects.toEqual(
    code('MEMBERSHIP_CONFLICT', {
      member: NEW_ID,
      peerUrls: ADD.peerUrls,
      asked: peerUrls,
      instead: `update its peer URLs: raftbase member update ${NEW_ID} --peer-urls ${peerUrls[0]}`,
    }),
  )
  // Repeating the original request succeeds in any epoch, because a response may have been lost.
  expect(await ask(cluster, ADD)).toEqual(done)
})

test("only the next incarnation of the same name can be added at another member's address", async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const [one] = cluster.hosts
  const peerUrls = [`http://${one!.name}:2380`]
  await expect(ask(cluster, { ...ADD, peerUrls })).rejects.toEqual(
    code('INVALID_ARGUMENT', {
      field: 'peerUrls',
      accepted: `URLs that are not those of ${one!.name}`,
    }),
  )
  await ask(cluster, { ...ADD, name: one!.name, peerUrls })
})

test('a removed ID is not reused, and removing it again succeeds (F52)', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  await ask(cluster, ADD)
  const removed = await ask(cluster, { type: 'remove', id: NEW_ID })
  expect(await ask(cluster, { type: 'remove', id: NEW_ID })).toEqual(removed)
  await expect(ask(cluster, ADD)).rejects.toEqual(code('MEMBER_REMOVED', { member: NEW_ID }))
})

test('a change that would leave no responsive majority is rejected (F53)', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const [dead, alive] = cluster.followers
  cluster.kill(dead!)
  await cluster.pass(1500)
  await expect(ask(cluster, { type: 'remove', id: alive!.id })).rejects.toEqual(
    code('MEMBERSHIP_UNSAFE', {
      voters: 2,
      answering: 1,
      silent: [dead!.id],
      instead: expect.stringContaining(`bring ${dead!.name} back first`),
    }),
  )
  const result = await ask(cluster, { type: 'remove', id: dead!.id })
  expect(result.confState.voters).toHaveLength(2)
})

test('the leader of two voters must transfer leadership before it is removed', async () => {
  const cluster = await MemberCluster.started({ count: 2 })
  await expect(ask(cluster, { type: 'remove', id: cluster.leader.id })).rejects.toEqual(
    code('MEMBERSHIP_UNSAFE', {
      reason: 'confChangeInvalid',
      instead: expect.stringContaining('transfer leadership to another voter first'),
    }),
  )
})

function add(number: number): MembershipChange {
  const name = `l${number}`
  const id = memberIdOf('story', name, 1)
  return { type: 'addLearner', id, name, peerUrls: [`http://${name}:2380`] }
}

test('leadership is not offered to an unresponsive voter, and no write waits for it', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const [dead] = cluster.followers
  cluster.kill(dead!)
  await cluster.pass(1500)
  const { leader } = cluster
  await expect(leader.member!.transferLeader(dead!.id, { timeoutMs: 2000 })).rejects.toEqual(
    code('NOT_READY', { reason: 'silent', member: dead!.id }),
  )
  const startMs = cluster.time.monotonicMs()
  const write = put(leader, 'k')
  await cluster.until('a write', () => write.outcome !== 'pending')
  expect(write.outcome).toBe('done')
  expect(cluster.time.monotonicMs() - startMs).toBeLessThan(100)
})

test('a cluster has at most 32 members', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  for (let number = 2; number <= 32; number++) await ask(cluster, add(number))
  await expect(ask(cluster, add(33))).rejects.toEqual(
    code('MEMBERSHIP_UNSAFE', { instead: 'remove a member first: there are 32' }),
  )
})

test('the last voter is not removed', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  await expect(ask(cluster, { type: 'remove', id: cluster.leader.id })).rejects.toEqual(
    code('MEMBERSHIP_UNSAFE', { voters: 0, instead: 'add another member and promote it first' }),
  )
})

test('an update of peer URLs starts a new epoch, and publishing does not undo it', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const moved = cluster.followers[0]!
  const peerUrls = ['http://elsewhere:2380']
  const update: MembershipChange = { type: 'update', id: moved.id, peerUrls }
  await cluster.until('what it tells of itself', () => {
    return cluster.hosts.every(
      ({ member }) => member!.stateMachine.members.get(moved.id)?.version === '0.0.0',
    )
  })
  const first = await ask(cluster, update, { expectedEpoch: 0 })
  expect(first.epoch).toBeGreaterThan(0)
  expect(first.confState.voters).toHaveLength(3)
  expect(await ask(cluster, update, { expectedEpoch: 0 })).toEqual(first)
  // A change of the leader wakes the publisher.
  const before = cluster.leader
  void before.member!.transferLeader(undefined, { timeoutMs: 2000 })
  await cluster.until('another leader', () => {
    return cluster.hosts.some((host) => host !== before && host.member!.status().role === 'leader')
  })
  await cluster.agreedLeader()
  await cluster.pass(3000)
  for (const { member } of cluster.hosts) {
    const { members, membershipEpoch } = member!.stateMachine
    expect(members.get(moved.id)).toMatchObject({ peerUrls, version: '0.0.0' })
    expect(membershipEpoch).toBe(first.epoch)
  }
})

test('an isolated leader does not report success from its stale state', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const old = cluster.leader
  const { name } = cluster.followers[0]!
  const { id } = cluster.followers[0]!
  await cluster.until('what it tells of itself', () => {
    return old.member!.stateMachine.members.get(id)?.version === '0.0.0'
  })
  cluster.network.isolate(old.id)
  // These are the URLs that the member has published, so in the old leader's state the change is
  // already made.
  const back: MembershipChange = { type: 'update', id, peerUrls: [`http://${name}:2380`] }
  const asked = old.member!.membership.change(back, { timeoutMs: 800 })
  const answer = asked.then(
    () => 'done',
    (error: unknown) => error,
  )
  await cluster.pass(1500)
  expect(['NO_LEADER', 'TIMEOUT']).toContain(((await answer) as { code?: string }).code)
})

test.each([
  { type: 'remove', id: NEW_ID },
  { type: 'promote', ids: [NEW_ID] },
  { type: 'update', id: NEW_ID, peerUrls: ['http://moved:2380'] },
] as const)(
  'an isolated leader gives no definite result for a member that it does not know: $type',
  async (change) => {
    const cluster = await MemberCluster.started({ count: 3 })
    const old = cluster.leader
    cluster.network.isolate(old.id)
    // The member may just have been added through the next leader. This one would then wrongly
    // report a removal as done, and the other changes as invalid.
    const answer = old.member!.membership.change(change, { timeoutMs: 800 }).then(
      () => 'done',
      (error: unknown) => error,
    )
    await cluster.pass(1500)
    expect(['NO_LEADER', 'TIMEOUT', 'NOT_LEADER']).toContain(
      ((await answer) as { code?: string }).code,
    )
  },
)

test("an update is rejected for another member's address, or for a member that does not exist", async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const [one, other] = cluster.hosts
  const taken = { type: 'update', id: one!.id, peerUrls: [`http://${other!.name}:2380`] } as const
  await expect(ask(cluster, taken)).rejects.toEqual(
    code('INVALID_ARGUMENT', {
      field: 'peerUrls',
      accepted: `URLs that are not those of ${other!.name}`,
    }),
  )
  await expect(ask(cluster, { ...taken, id: NEW_ID })).rejects.toEqual(
    code('INVALID_ARGUMENT', { field: 'id' }),
  )
})

test('a state that has reached its quota does not keep the membership from changing', async () => {
  const cluster = await MemberCluster.started({ count: 3, settings: { quotaBytes: 300 } })
  const [fits, full] = [put(cluster.leader, 'a'), put(cluster.leader, 'b')]
  await cluster.until('answers', () => fits.outcome !== 'pending' && full.outcome !== 'pending')
  expect([fits.outcome, full.outcome]).toEqual(['done', 'NO_SPACE'])
  expect((await ask(cluster, ADD)).confState.learners).toEqual([NEW_ID])
  const result = await ask(cluster, { type: 'remove', id: cluster.followers[0]!.id })
  expect(result.confState.voters).toHaveLength(2)
})

test('only the leader accepts a change', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const follower = cluster.followers[0]!
  await expect(follower.member!.membership.change(ADD, { timeoutMs: 1000 })).rejects.toEqual(
    code('NOT_LEADER', { leader: cluster.leader.id }),
  )
})

test('a change whose leader was isolated fails definitely, and is not made later', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const old = cluster.leader
  cluster.network.isolate(old.id)
  const asked = old.member!.membership.change(ADD, { timeoutMs: 20_000 })
  const failed = asked.then(
    () => 'done',
    (error: unknown) => error,
  )
  await cluster.until('another leader', () => {
    const others = cluster.running.filter((host) => host !== old)
    return others.some((host) => host.member!.status().role === 'leader')
  })
  cluster.network.healAll()
  await cluster.agreedLeader()
  const written = put(cluster.leader, 'k')
  await cluster.until('a write', () => written.outcome === 'done')
  await cluster.pass(500)
  expect(await failed).toEqual(code('NO_LEADER'))
  for (const host of cluster.hosts)
    expect(host.member!.stateMachine.members.has(NEW_ID)).toBe(false)
})

test('without a majority a change fails with NO_LEADER, and not with a referral to another leader', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const { leader } = cluster
  cluster.network.lose(() => true)
  await cluster.until('no leader', () => leader.member!.status().leader === undefined)
  const { membership } = leader.member!
  const [other] = cluster.hosts.filter((host) => host !== leader)
  const remove = { type: 'remove', id: other!.id } as const
  await expect(membership.change(remove, { timeoutMs: 2000 })).rejects.toMatchObject({
    code: 'NO_LEADER',
    message: 'there is no leader: a majority of the voters has to answer',
  })
  await expect(leader.member!.transferLeader(other!.id, { timeoutMs: 2000 })).rejects.toEqual(
    code('NO_LEADER'),
  )
})

test('a responsive learner is not promoted while it lacks more than a thousand entries (F50)', async () => {
  const cluster = new MemberCluster({ count: 2 })
  const [initialMember, { id, name }] = [cluster.hosts[0]!, cluster.hosts[1]!]
  const initialMembers = [
    { name: initialMember.name, peerUrls: [`http://${initialMember.name}:2380`] },
  ]
  for (const host of cluster.hosts) await cluster.start(host, {}, initialMembers)
  await cluster.until('a leader', () => cluster.running.some(isLeading))
  await cluster.pass(2 * HEARTBEAT_MS)
  await ask(cluster, { type: 'addLearner', id, name, peerUrls: [`http://${name}:2380`] })
  await cluster.pass(20 * HEARTBEAT_MS)
  const { lastIndex: match } = initialMember.member!.status()
  cluster.network.lose(({ type }) => type === 'MsgAppResp')
  const writes = Array.from({ length: 1001 }, () => put(initialMember, 'k', 'v'))
  await cluster.until('all written', () => writes.every(({ outcome }) => outcome === 'done'))
  await expect(ask(cluster, { type: 'promote', ids: [id] })).rejects.toEqual(
    code('NOT_READY', { match, lastIndex: match + 1001 }),
  )
})
