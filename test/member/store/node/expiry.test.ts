// Tests that a cluster deletes keys at their deadlines, whatever happens to its leader.

import { expect, test, vi } from 'vitest'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import { Keys } from '../../../../member/src/store/node/requests/keys.ts'
import { type Host, MemberCluster, watch } from '../../../support/member-cluster.ts'

const CALL = { timeoutMs: 5000 }
const value = Buffer.from('v')

async function started(): Promise<MemberCluster> {
  const cluster = await MemberCluster.started({ count: 3, settings: { raisesNewCluster: true } })
  await cluster.until('level 3', () => cluster.running.every((host) => stateOf(host).level >= 3))
  return cluster
}

const stateOf = ({ member }: Host) => member!.stateMachine

async function write(cluster: MemberCluster, request: RequestBody): Promise<void> {
  const written = watch(cluster.leader.member!.requests.propose(request, CALL, () => undefined))
  await cluster.until('the write', () => written.outcome === 'done')
}

function emptied(cluster: MemberCluster, withinMs: number): Promise<unknown> {
  const isEmpty = () => cluster.running.every((host) => stateOf(host).store.keyCount === 0)
  return cluster.until('the expiry', isEmpty, withinMs)
}

test('a key outlives a leader but not its deadline, under NOSPACE too, and the log is idle otherwise', async () => {
  const cluster = await started()
  await write(cluster, { type: 'put', key: value, value, ttlMs: 4000 })
  const endMs = cluster.time.monotonicMs() + 4000
  await write(cluster, {
    type: 'alarm',
    action: 'raise',
    memberId: cluster.leader.id,
    alarm: 'NOSPACE',
  })
  cluster.kill(cluster.leader)
  const leader = await cluster.agreedLeader()
  const { appliedIndex } = stateOf(leader)
  await cluster.until('the deadline', () => cluster.time.monotonicMs() >= endMs - 100)
  expect(stateOf(leader).store.keyCount).toBe(1)
  await emptied(cluster, 400)
  await cluster.pass(1000)
  expect(stateOf(leader).appliedIndex).toBe(appliedIndex + 1)
})

test('keys whose deadline passed while the cluster was down go at once, in batches', async () => {
  const cluster = await started()
  const success = Array.from(
    { length: 2500 },
    (_, i) => ({ type: 'put', put: { key: Buffer.from(`k${i}`), value, ttlMs: 2000 } }) as const,
  )
  await write(cluster, { type: 'txn', compares: [], success, failure: [] })
  const { revision } = stateOf(cluster.leader).store
  for (const host of cluster.hosts) cluster.kill(host)
  await cluster.pass(2000)
  await Promise.all(cluster.hosts.map((host) => cluster.start(host)))
  const leader = await cluster.agreedLeader()
  await emptied(cluster, 300)
  expect(stateOf(leader).store.revision).toBe(revision + 3)
})

/** Puts keys that are due in a second, and refuses the leader's expiries until the mock is restored. */
async function putStuckKeys(cluster: MemberCluster, count: number) {
  for (let first = 0; first < count; first += 2000) {
    const success = Array.from({ length: Math.min(2000, count - first) }, (_, i) => {
      const put = { key: Buffer.from(`k${first + i}`), value, ttlMs: 1000 }
      return { type: 'put', put } as const
    })
    await write(cluster, { type: 'txn', compares: [], success, failure: [] })
  }
  const refusal = { accepted: false, reason: 'overloaded' } as const
  return vi.spyOn(cluster.leader.member!.driver, 'proposeHere').mockReturnValue(refusal)
}

/** Begins a linearizable read on each member. The result grows by the key count that each finds. */
function readKeyCounts(cluster: MemberCluster, call = CALL): number[] {
  const counts: number[] = []
  for (const host of cluster.running) {
    const confirmed = host.member!.requests.confirm('linearizable', call)
    watch(confirmed.then(() => counts.push(stateOf(host).store.keyCount)))
  }
  return counts
}

async function keyCountsWithin(cluster: MemberCluster, ms: number, call = CALL) {
  const counts = readKeyCounts(cluster, call)
  await cluster.pass(ms)
  return counts
}

test('reads wait for the expiry of a key only once it is a second overdue', async () => {
  const cluster = await started()
  const refusing = await putStuckKeys(cluster, 1)
  await cluster.pass(1500)
  expect(await keyCountsWithin(cluster, 50)).toEqual([1, 1, 1])
  await cluster.pass(1000)
  const counts = await keyCountsWithin(cluster, 50)
  refusing.mockRestore()
  await cluster.pass(200)
  expect(counts).toEqual([0, 0, 0])
})

test('a missing expiry fails no read, and delays reads once in each outage', async () => {
  const cluster = await started()
  for (let outage = 0; outage < 2; outage++) {
    const refusing = await putStuckKeys(cluster, 1)
    await cluster.pass(2500)
    const counts = readKeyCounts(cluster)
    expect(await keyCountsWithin(cluster, 300, { timeoutMs: 100 })).toEqual([1, 1, 1])
    expect(counts).toEqual([])
    await cluster.pass(400)
    expect(counts).toEqual([1, 1, 1])
    expect(await keyCountsWithin(cluster, 50)).toEqual([1, 1, 1])
    refusing.mockRestore()
    await emptied(cluster, 300)
  }
})

test('reads do not wait for a large backlog of overdue keys', async () => {
  const cluster = await started()
  await putStuckKeys(cluster, 16_000)
  await cluster.pass(2500)
  expect(await keyCountsWithin(cluster, 50)).toEqual([16_000, 16_000, 16_000])
})

test('a get or list of a key that cannot be deleted fails, until its deletion is committed', async () => {
  const cluster = await started()
  const refusing = await putStuckKeys(cluster, 1)
  await cluster.pass(4100)
  const member = cluster.followers[0]!.member!
  const read = { key: Buffer.from('k0'), consistency: 'serializable' } as const
  const overdue = { code: 'TIMEOUT', details: { reason: 'overdue' } }
  await expect(member.get(read, CALL)).rejects.toMatchObject(overdue)
  const list = { ...read, prefix: Buffer.from('k'), limit: 10 }
  await expect(new Keys(() => member).list(list, CALL)).rejects.toMatchObject(overdue)
  refusing.mockRestore()
  await emptied(cluster, 300)
  expect((await member.get(read, CALL)).kv).toBeUndefined()
})

test('below level 3 a TTL is refused before it is proposed', async () => {
  const { leader } = await MemberCluster.started({ count: 1 })
  const put = leader.member!.put({ key: value, value, ttlMs: 1 }, CALL)
  await expect(put).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
})
