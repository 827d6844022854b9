// Leases expire under any leader, whether it got them from its log at startup or from a snapshot.

import { expect, test } from 'vitest'
import type { ApplyResult } from '../../../../../member/src/store/apply/state-machine.ts'
import { type Host, MemberCluster, put, watch } from '../../../../support/member-cluster.ts'

const LEASE = '00000000000000aa'
const LIBRARY_LEASE = '720000000000aa62'
const TTL_SECONDS = 2
/** The allowance on top of the TTL, for an election timeout and the periodic checks. */
const LATE_MS = 3000

async function grant(
  cluster: MemberCluster,
  host: Host,
  lease = { id: LEASE, ttlSeconds: TTL_SECONDS },
): Promise<void> {
  const { member } = host
  await cluster.until('the level of leases', () => member!.stateMachine.level > 0)
  const request = { type: 'leaseGrant', ...lease } as const
  const granted = watch(
    member!.requests.propose(request, { timeoutMs: 5000 }, ({ outcome }: ApplyResult) => outcome),
  )
  await cluster.until('the lease', () => granted.outcome === 'done')
}

/** Returns true if the existing lease expires in time. */
async function ends(cluster: MemberCluster, host: Host): Promise<boolean> {
  if (host.member!.stateMachine.leases.size !== 1) return false
  const ended = (): boolean => host.member!.stateMachine.leases.size === 0
  return cluster.until('the end of the lease', ended, TTL_SECONDS * 1000 + LATE_MS)
}

test('a lease expires under a leader that has restarted', async () => {
  const cluster = await MemberCluster.started({ count: 1, settings: { raisesNewCluster: true } })
  const [host] = cluster.hosts as [Host]
  await grant(cluster, host)
  // Later writes record that the grant is committed, so the state has it before the member starts.
  for (const key of ['a', 'b']) {
    const write = put(host, key)
    await cluster.until('an answer', () => write.outcome === 'done')
  }
  cluster.kill(host)
  await cluster.start(host)
  await cluster.agreedLeader()
  expect(await ends(cluster, host)).toBe(true)
})

test('a lease expires under a leader that got it from a snapshot', async () => {
  const cluster = await MemberCluster.started({
    count: 3,
    settings: { raisesNewCluster: true, tailBytesMax: () => 1000 },
  })
  const { leader } = cluster
  const [behind] = cluster.followers as [Host]
  cluster.kill(behind)
  // Entries are dropped in steps of 128 KiB.
  const fill = async (): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      const write = put(leader, 'k', 'x'.repeat(100_000))
      await cluster.until('an answer', () => write.outcome === 'done')
    }
  }
  await fill()
  await grant(cluster, leader)
  await fill()
  await cluster.start(behind)
  await cluster.until('the snapshot', () => behind.member!.stateMachine.leases.size === 1, 1000)
  expect(behind.lines.join()).toContain('snapshot installed')
  const given = watch(leader.member!.transferLeader(behind.id, { timeoutMs: 1000 }))
  await cluster.until('another leader', () => given.outcome === 'done', 1000)
  expect(await ends(cluster, behind)).toBe(true)
})

test.each([
  { count: 3, termMs: 7000, withinMs: 11_500 },
  { count: 3, termMs: 2000, withinMs: 18_000 },
  { count: 1, termMs: 4000, withinMs: 22_000 },
])(
  "the library's lease expires although the leader of $count crashes every $termMs ms, and etcd's does not",
  async ({ count, termMs, withinMs }) => {
    const cluster = await MemberCluster.started({ count, settings: { raisesNewCluster: true } })
    for (const id of [LEASE, LIBRARY_LEASE])
      await grant(cluster, cluster.leader, { id, ttlSeconds: 10 })
    const begunMs = cluster.time.monotonicMs()
    const elapsedMs = () => cluster.time.monotonicMs() - begunMs
    const leases = () => [...cluster.leader.member!.stateMachine.leases.keys()]
    for (let ms = 100; leases().length === 2 && elapsedMs() < withinMs; ms += 100) {
      await cluster.pass(100)
      if (ms % termMs !== 0) continue
      const { leader } = cluster
      cluster.kill(leader)
      await cluster.start(leader)
      await cluster.agreedLeader()
    }
    expect(leases()).toEqual([LEASE])
    expect(elapsedMs()).toBeGreaterThanOrEqual(10_000)
  },
)

test('a timely renewal writes nothing, and a late one waits until its checkpoint is withdrawn', async () => {
  const cluster = await MemberCluster.started({ count: 3, settings: { raisesNewCluster: true } })
  const member = cluster.leader.member!
  await grant(cluster, cluster.leader, { id: LIBRARY_LEASE, ttlSeconds: 3 })
  const { appliedIndex } = member.stateMachine
  const entryCounts: unknown[] = []
  const renewal = {
    lease: LIBRARY_LEASE,
    renews: true,
    responded: () => entryCounts.push(member.stateMachine.appliedIndex - appliedIndex),
    failed: (error: unknown) => entryCounts.push(error),
  }
  for (const pauseMs of [1000, 2000, 1000, 100]) {
    member.leases.enter({ ...renewal, number: 0, timeoutAtMs: 0, sentAtMs: undefined }, 1000)
    await cluster.pass(pauseMs)
  }
  expect(entryCounts).toEqual([0, 0, 2, 2])
})
