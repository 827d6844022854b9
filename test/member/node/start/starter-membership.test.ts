// Whole members are removed and join, in one process. The tests check what they do, what their
// peers know, and what is on their disks afterwards.

import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { NodeStatus } from '../../../../member/src/node/types.ts'
import { eventually } from '../../../support/eventually.ts'
import { entryOf, idOf, MemberGroup, type Running } from '../member-group.ts'

const NAMES = ['a', 'b', 'c'] as const
const key = new TextEncoder().encode('k')
const value = new TextEncoder().encode('v')

async function threeMembers(): Promise<MemberGroup> {
  const group = await MemberGroup.create(NAMES)
  for (const name of NAMES) await group.start(name)
  await group.leader()
  return group
}

function statusWhen(running: Running, what: string, holds: (status: NodeStatus) => boolean) {
  return eventually(`${running.name} ${what}`, () => {
    const status = running.host.status()
    return holds(status) ? status : undefined
  })
}

test.each(['follower', 'leader'])(
  'a removed %s marks its data directory as removed and parks (F51, F52)',
  async (role) => {
    const group = await threeMembers()
    const leader = await group.leader()
    const gone =
      role === 'leader' ? leader : [...group.running.values()].find((one) => one !== leader)!
    await leader.host.mustServe().put({ key, value }, { timeoutMs: 5000 })
    await group.change([{ type: 'remove', memberId: idOf(gone.name) }])
    const parked = await statusWhen(gone, 'parked', ({ state }) => state === 'parked')
    expect(parked.dataDirectory).toEqual({
      state: 'Tombstoned',
      code: 'MEMBER_REMOVED',
      detail:
        'the member has been permanently removed from the cluster; data-dir used by this member must be removed',
    })
    expect(parked.memberId).toBe(idOf(gone.name))
    expect(gone.host.notReadyReason()).toBe('parked')
    expect(gone.failures).toEqual([])
    expect(() => gone.host.mustServe()).toThrow(expect.objectContaining({ code: 'NOT_READY' }))
    const tombstone = await readFile(join(group.dataDir(gone.name), 'removed.json'), 'utf8')
    expect(JSON.parse(tombstone)).toEqual({ memberId: idOf(gone.name), removed: true })

    // The others continue, and remember the removal permanently.
    await group.stop(gone.name)
    const next = await group.leader()
    await next.host.mustServe().put({ key, value }, { timeoutMs: 5000 })
    expect(next.host.status().members).toHaveLength(2)
    expect(next.host.status().membershipEpoch).toBeGreaterThan(0)
    expect([...next.host.member!.stateMachine.removed]).toEqual([idOf(gone.name)])
    expect(next.host.member!.hasTakenPart(idOf(gone.name))).toBe(true)

    // The member never starts from this directory again, whatever the file says.
    const again = await group.start(gone.name)
    expect(again.host.status()).toMatchObject({
      state: 'parked',
      startupPhase: 'parked',
      dataDirectory: { state: 'Tombstoned' },
    })
  },
)

test('members park as soon as the file says that their cluster is being recovered, and come back afterwards', async () => {
  const group = await threeMembers()
  const leader = await group.leader()
  await leader.host.mustServe().put({ key, value }, { timeoutMs: 5000 })
  group.publish({ phase: 'Recovering' })
  for (const member of group.running.values()) {
    const parked = await statusWhen(member, 'parked', ({ state }) => state === 'parked')
    expect(parked).toMatchObject({
      startupPhase: 'parked',
      memberId: idOf(member.name),
      membershipFile: { phase: 'Recovering' },
      dataDirectory: {
        state: 'Valid',
        detail: 'the cluster is being recovered; all members are fenced until then',
      },
    })
    expect(member.host.notReadyReason()).toBe('parked')
  }
  group.publish({ phase: 'Running' })
  const next = await group.leader()
  const { kv } = await next.host
    .mustServe()
    .get({ key, consistency: 'linearizable' }, { timeoutMs: 5000 })
  expect(Buffer.from(kv!.value).toString()).toBe('v')
  for (const { failures } of group.running.values()) expect(failures).toEqual([])
  // The same processes park a second time.
  group.publish({ phase: 'Recovering' })
  for (const member of group.running.values()) {
    await statusWhen(member, 'parked again', ({ state }) => state === 'parked')
  }
})

test('a member that was removed while it was down learns that from its own log at the latest', async () => {
  const group = await threeMembers()
  const leader = await group.leader()
  const away = [...group.running.values()].find((one) => one !== leader)!
  await group.change([{ type: 'remove', memberId: idOf(away.name) }])
  await statusWhen(leader, 'without it', ({ members }) => members.length === 2)
  await statusWhen(away, 'parked', ({ state }) => state === 'parked')
  await group.stop(away.name)
  // Simulate a kill between the member's last entry and the tombstone.
  await rm(join(group.dataDir(away.name), 'removed.json'))
  const back = await group.start(away.name)
  await statusWhen(back, 'parked again', ({ state }) => state === 'parked')
  expect(back.host.status().dataDirectory.state).toBe('Tombstoned')
})

test('a promoted learner that lost its disk parks, although a stale file lists it as a learner', async () => {
  const group = await threeMembers()
  const members = [...NAMES, 'd'].map((name, ordinal) =>
    entryOf(name, { ordinal, state: name === 'd' ? 'Learner' : 'Voter' }),
  )
  group.publish({ phase: 'Running', members })
  const joined = await group.start('d')
  await group.change([{ type: 'addLearner', memberId: idOf('d') }], ['d'])
  await statusWhen(joined, 'a learner', ({ role, applied }) => role === 'learner' && applied > 0)
  await group.change([{ type: 'addVoter', memberId: idOf('d') }])
  await eventually('its readiness', () => joined.host.isReady() || undefined)
  await group.stop('d')
  await rm(group.dataDir('d'), { recursive: true })
  const back = await group.start('d')
  await statusWhen(back, 'parked', ({ state }) => state === 'parked')
  expect(back.host.status().dataDirectory.state).toBe('AwaitingReplacement')
})

test('a blank learner joins, catches up, and can be promoted', async () => {
  const group = await threeMembers()
  const leader = await group.leader()
  for (let i = 0; i < 20; i++) {
    await leader.host
      .mustServe()
      .put({ key: new TextEncoder().encode(`k${i}`), value }, { timeoutMs: 5000 })
  }
  const lost = [...group.running.values()].find((one) => one !== leader)!.name
  // The member's disk is lost, so remove it and add it again under the next incarnation.
  await group.stop(lost)
  await rm(group.dataDir(lost), { recursive: true })
  await group.change([{ type: 'remove', memberId: idOf(lost) }])
  await statusWhen(leader, 'without it', ({ members }) => members.length === 2)
  const members = NAMES.map((name, ordinal) => entryOf(name, { ordinal }))
  const others = members.filter(({ name }) => name !== lost)
  group.publish({ phase: 'Running', members })
  const waiting = await group.start(lost)
  expect(waiting.host.status().dataDirectory.state).toBe('AwaitingReplacement')

  const learner = entryOf(lost, { incarnation: 2, state: 'Learner' })
  await group.change([{ type: 'addLearner', memberId: idOf(lost, 2) }], [lost])
  group.publish({ members: [...others, learner] })
  const joined = await statusWhen(waiting, 'caught up', ({ state, applied }) => {
    return state === 'running' && applied >= leader.host.status().committed
  })
  expect(joined).toMatchObject({
    memberId: idOf(lost, 2),
    incarnation: 2,
    role: 'learner',
    clusterId: leader.host.status().clusterId,
    dataDirectory: { state: 'Valid' },
    membershipFile: { epoch: 3, listed: 'Learner' },
  })
  expect(waiting.host.notReadyReason()).toBe('learner')
  const read = await waiting.host
    .mustServe()
    .get({ key: new TextEncoder().encode('k7'), consistency: 'serializable' }, { timeoutMs: 1000 })
  expect(Buffer.from(read.kv!.value).toString()).toBe('v')
  const progress = await eventually('the leader to replicate to it', () => {
    const peer = leader.host.status().peers.find(({ id }) => id === idOf(lost, 2))
    return peer?.progress === 'replicate' && peer.match! >= joined.applied ? peer : undefined
  })
  expect(progress).toMatchObject({ active: true, connected: true })

  // The learner keeps its identity across a restart before it is promoted.
  await group.stop(lost)
  const restarted = await group.start(lost)
  await statusWhen(restarted, 'a learner again', ({ role }) => role === 'learner')
  await group.change([{ type: 'addVoter', memberId: idOf(lost, 2) }])
  await eventually('its readiness', () => restarted.host.isReady() || undefined)
  expect(restarted.host.status().members.map(({ role }) => role)).toEqual([
    'voter',
    'voter',
    'voter',
  ])
})

test('a blank member parks if a peer knows it, and starts if none does', async () => {
  const group = await MemberGroup.create(['a'])
  group.publish({ members: [entryOf('a')] })
  const solo = await group.start('a')
  await statusWhen(solo, 'leading', ({ role }) => role === 'leader')

  const other = await MemberGroup.create(['x', 'y'])
  const clusterId = other.document['clusterId'] as string
  const y = { clusterId, memberId: idOf('y'), name: 'y', takenPart: false, isBlank: true }
  other.knownBy = [y, { ...y, clusterId: '00000000000000ff', name: 'z', takenPart: true }]
  expect((await other.start('x')).host.status().state).toBe('running')
  await other.stop('x')
  await rm(other.dataDir('x'), { recursive: true })
  other.knownBy = [{ ...y, takenPart: true }]
  expect((await other.start('x')).host.status().dataDirectory).toMatchObject({
    state: 'AwaitingReplacement',
    detail: expect.stringContaining('y knows x as a member') as string,
  })
})
