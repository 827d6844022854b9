// Whole members are removed and join, in one process. The tests check what they do, what their
// peers know, and what is on their disks afterwards.

import { readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { NodeStatus } from '../../../../../member/src/store/node/types.ts'
import { eventually } from '../../../../support/eventually.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { encodeConfChangeContext } from '../../../../../member/src/store/apply/request.ts'
import type { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { memberIdOf } from '../../../../../member/src/store/node/identity.ts'
import type { ConfChangeSingle } from '../../../../../member/src/wire/raft-types.ts'
import type { DiskCluster, DiskHost } from '../../../../support/member-cluster.ts'
import {
  entryOf,
  type ManagedCluster,
  managedCluster,
} from '../../../../support/managed-cluster.ts'

const key = new TextEncoder().encode('k')
const value = new TextEncoder().encode('v')

/** Boots three members, and has a fourth host for one that joins. */
async function threeMembers(): Promise<ManagedCluster> {
  const managed = await managedCluster(4, 3)
  const { cluster } = managed
  for (const host of cluster.hosts.slice(0, 3)) await cluster.boot(host, managed.readFile)
  await cluster.readyLeader()
  return managed
}

function nodeOf(host: DiskHost): MemberHost {
  return host.booted!.node
}

/** Proposes a change to the leader's Raft core, without the checks of the membership API. */
async function change(
  cluster: DiskCluster,
  type: ConfChangeSingle['type'],
  { name, peerUrls, id: firstId }: DiskHost,
  id = firstId,
): Promise<void> {
  const { driver } = nodeOf(await cluster.readyLeader()).member!
  const record = { id, name, peerUrls, clientUrls: [], apiUrls: [], version: '', level: 0 }
  const members = type === 'addLearner' ? [record] : []
  const context = encodeConfChangeContext({ origin: randomId(), sequence: 1, members, moved: [] })
  const changes = [{ type, memberId: id }]
  const result = driver.raft.proposeConfChange({ changes, transition: 'auto', context })
  if (!result.accepted) throw new Error(result.reason)
  driver.wake()
}

function statusWhen(host: DiskHost, what: string, holds: (status: NodeStatus) => boolean) {
  return eventually(`${host.name} ${what}`, () => {
    const status = nodeOf(host).status()
    return holds(status) ? status : undefined
  })
}

test.each(['follower', 'leader'])(
  'a removed %s marks its data directory as removed and parks (F51, F52)',
  async (role) => {
    const { cluster, readFile } = await threeMembers()
    const leader = await cluster.readyLeader()
    const gone = role === 'leader' ? leader : cluster.running.find((one) => one !== leader)!
    await nodeOf(leader).mustServe().put({ key, value }, { timeoutMs: 5000 })
    await change(cluster, 'remove', gone)
    const parked = await statusWhen(gone, 'parked', ({ state }) => state === 'parked')
    expect(parked.dataDirectory).toEqual({
      state: 'Tombstoned',
      code: 'MEMBER_REMOVED',
      detail:
        'the member has been permanently removed from the cluster; data-dir used by this member must be removed',
    })
    expect(parked.memberId).toBe(gone.id)
    expect(nodeOf(gone).notReadyReason()).toBe('parked')
    expect(gone.failure).toBeUndefined()
    expect(() => nodeOf(gone).mustServe()).toThrow(expect.objectContaining({ code: 'NOT_READY' }))
    const tombstone = readFileSync(join(gone.dataDir, 'removed.json'), 'utf8')
    expect(JSON.parse(tombstone)).toEqual({ memberId: gone.id, removed: true })

    // The others continue, and remember the removal permanently.
    await cluster.stop(gone)
    const next = await cluster.readyLeader()
    await nodeOf(next).mustServe().put({ key, value }, { timeoutMs: 5000 })
    expect(nodeOf(next).status().members).toHaveLength(2)
    expect(nodeOf(next).status().membershipEpoch).toBeGreaterThan(0)
    expect([...nodeOf(next).member!.stateMachine.removed]).toEqual([gone.id])
    expect(nodeOf(next).member!.hasTakenPart(gone.id)).toBe(true)

    // The member never starts from this directory again, whatever the file says.
    const again = await cluster.boot(gone, readFile)
    expect(again.status()).toMatchObject({
      state: 'parked',
      startupPhase: 'parked',
      dataDirectory: { state: 'Tombstoned' },
    })
  },
)

test('members park as soon as the file says that their cluster is being recovered, and come back afterwards', async () => {
  const { cluster, publish } = await threeMembers()
  const leader = await cluster.readyLeader()
  await nodeOf(leader).mustServe().put({ key, value }, { timeoutMs: 5000 })
  publish({ phase: 'Recovering' })
  for (const member of cluster.running) {
    const parked = await statusWhen(member, 'parked', ({ state }) => state === 'parked')
    expect(parked).toMatchObject({
      startupPhase: 'parked',
      memberId: member.id,
      membershipFile: { phase: 'Recovering' },
      dataDirectory: {
        state: 'Valid',
        detail: 'the cluster is being recovered; all members are fenced until then',
      },
    })
    expect(nodeOf(member).notReadyReason()).toBe('parked')
  }
  publish({ phase: 'Running' })
  const next = await cluster.readyLeader()
  const { kv } = await nodeOf(next)
    .mustServe()
    .get({ key, consistency: 'linearizable' }, { timeoutMs: 5000 })
  expect(Buffer.from(kv!.value).toString()).toBe('v')
  for (const { failure } of cluster.running) expect(failure).toBeUndefined()
  // The same processes park a second time.
  publish({ phase: 'Recovering' })
  for (const member of cluster.running) {
    await statusWhen(member, 'parked again', ({ state }) => state === 'parked')
  }
})

test('a member that was removed while it was down learns that from its own log at the latest', async () => {
  const { cluster, readFile } = await threeMembers()
  const leader = await cluster.readyLeader()
  const away = cluster.running.find((one) => one !== leader)!
  await change(cluster, 'remove', away)
  await statusWhen(leader, 'without it', ({ members }) => members.length === 2)
  await statusWhen(away, 'parked', ({ state }) => state === 'parked')
  await cluster.stop(away)
  // Simulate a kill between the member's last entry and the tombstone.
  await rm(join(away.dataDir, 'removed.json'))
  const back = await cluster.boot(away, readFile)
  await statusWhen(away, 'parked again', ({ state }) => state === 'parked')
  expect(back.status().dataDirectory.state).toBe('Tombstoned')
})

test('a promoted learner that lost its disk parks, although a stale file lists it as a learner', async () => {
  const { cluster, readFile, publish } = await threeMembers()
  const joined = cluster.hosts[3]!
  const members = cluster.hosts.map((host, ordinal) =>
    entryOf(host, { ordinal, state: host === joined ? 'Learner' : 'Voter' }),
  )
  publish({ phase: 'Running', members })
  await cluster.boot(joined, readFile)
  await change(cluster, 'addLearner', joined)
  await statusWhen(joined, 'a learner', ({ role, applied }) => role === 'learner' && applied > 0)
  await change(cluster, 'addVoter', joined)
  await eventually('its readiness', () => nodeOf(joined).isReady() || undefined)
  await cluster.stop(joined)
  await rm(joined.dataDir, { recursive: true })
  const back = await cluster.boot(joined, readFile)
  await statusWhen(joined, 'parked', ({ state }) => state === 'parked')
  expect(back.status().dataDirectory.state).toBe('AwaitingReplacement')
})

test('a blank learner joins, catches up, and can be promoted', async () => {
  const { cluster, readFile, publish } = await threeMembers()
  const leader = await cluster.readyLeader()
  for (let i = 0; i < 20; i++) {
    await nodeOf(leader)
      .mustServe()
      .put({ key: new TextEncoder().encode(`k${i}`), value }, { timeoutMs: 5000 })
  }
  const lost = cluster.running.find((one) => one !== leader)!
  // The member's disk is lost, so remove it and add it again under the next incarnation.
  await cluster.stop(lost)
  await rm(lost.dataDir, { recursive: true })
  await change(cluster, 'remove', lost)
  await statusWhen(leader, 'without it', ({ members }) => members.length === 2)
  const members = cluster.hosts.slice(0, 3).map((host, ordinal) => entryOf(host, { ordinal }))
  const others = members.filter(({ name }) => name !== lost.name)
  publish({ phase: 'Running', members })
  const waiting = await cluster.boot(lost, readFile)
  expect(waiting.status().dataDirectory.state).toBe('AwaitingReplacement')

  const nextId = memberIdOf(cluster.token, lost.name, 2)
  const learner = entryOf(lost, { incarnation: 2, state: 'Learner' })
  await change(cluster, 'addLearner', lost, nextId)
  publish({ members: [...others, learner] })
  const joined = await statusWhen(lost, 'caught up', ({ state, applied }) => {
    return state === 'running' && applied >= nodeOf(leader).status().committed
  })
  expect(joined).toMatchObject({
    memberId: nextId,
    incarnation: 2,
    role: 'learner',
    clusterId: nodeOf(leader).status().clusterId,
    dataDirectory: { state: 'Valid' },
    membershipFile: { epoch: 3, listed: 'Learner' },
  })
  expect(waiting.notReadyReason()).toBe('learner')
  const read = await waiting
    .mustServe()
    .get({ key: new TextEncoder().encode('k7'), consistency: 'serializable' }, { timeoutMs: 1000 })
  expect(Buffer.from(read.kv!.value).toString()).toBe('v')
  const progress = await eventually('the leader to replicate to it', () => {
    const peer = nodeOf(leader)
      .status()
      .peers.find(({ id }) => id === nextId)
    return peer?.progress === 'replicate' && peer.match! >= joined.applied ? peer : undefined
  })
  expect(progress).toMatchObject({ active: true, connected: true })

  // The learner keeps its identity across a restart before it is promoted.
  await cluster.stop(lost)
  const restarted = await cluster.boot(lost, readFile)
  await statusWhen(lost, 'a learner again', ({ role }) => role === 'learner')
  await change(cluster, 'addVoter', lost, nextId)
  await eventually('its readiness', () => restarted.isReady() || undefined)
  expect(restarted.status().members.map(({ role }) => role)).toEqual(['voter', 'voter', 'voter'])
})

test('a blank member parks if a peer knows it, and starts if none does', async () => {
  const single = await managedCluster(1)
  const solo = single.cluster.hosts[0]!
  single.publish({ members: [entryOf(solo)] })
  await single.cluster.boot(solo, single.readFile)
  await statusWhen(solo, 'leading', ({ role }) => role === 'leader')

  const { cluster, clusterId, readFile } = await managedCluster(2)
  const [host, { id, name }] = cluster.hosts as [DiskHost, DiskHost]
  const peer = { clusterId, memberId: id, name, takenPart: false, isBlank: true }
  const foreign = { ...peer, clusterId: '00000000000000ff', name: 'z', takenPart: true }
  expect((await cluster.boot(host, readFile, [peer, foreign])).status().state).toBe('running')
  await cluster.stop(host)
  await rm(host.dataDir, { recursive: true })
  const known = await cluster.boot(host, readFile, [{ ...peer, takenPart: true }])
  expect(known.status().dataDirectory).toMatchObject({
    state: 'AwaitingReplacement',
    detail: expect.stringContaining('n2 knows n1 as a member') as string,
  })
})
