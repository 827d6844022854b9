// The log's tail in memory. Entries that every member has are dropped, and those that one member
// lacks stay on all the others.

import { expect, test } from 'vitest'
import { HEARTBEAT_MS, type Host, MemberCluster, put } from '../../../../support/member-cluster.ts'

/** Eight of them are the spare tail, and 128 the bound of the tail. */
const VALUE = 'v'.repeat(64 * 1024)

async function write(cluster: MemberCluster, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const written = put(cluster.leader, 'key', VALUE)
    await cluster.until('the write', () => written.outcome === 'done')
  }
  await cluster.pass(3 * HEARTBEAT_MS)
}

function kept(host: Host): number {
  const { firstIndex, lastIndex } = host.member!.status()
  return lastIndex - firstIndex + 1
}

test('entries that every member has are dropped, except for a spare tail', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  await write(cluster, 40)
  for (const host of cluster.running) {
    expect(kept(host)).toBeGreaterThanOrEqual(6)
    expect(kept(host)).toBeLessThanOrEqual(10)
  }
})

test('a follower keeps what another one lacks, and as the next leader sends no snapshot', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const { leader } = cluster
  const [away, next] = cluster.followers as [Host, Host]
  cluster.kill(away)
  await write(cluster, 40)
  expect([kept(leader), kept(next)].filter((count) => count < 40)).toEqual([])
  const { applied } = next.member!.status()
  cluster.kill(leader)
  await cluster.start(away)
  await cluster.until('the follower', () => away.member!.status().applied > applied)
  expect(away.member!.snapshotIndex).toBe(0)

  // The old leader is down now, and the new leader does not know how much it has.
  await cluster.pass(3 * HEARTBEAT_MS)
  expect(kept(next)).toBeGreaterThanOrEqual(40)
  await cluster.start(leader)
  await cluster.until('short tails', () => cluster.running.every((host) => kept(host) <= 10))
})

test('a sole member keeps only the spare tail', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  await write(cluster, 40)
  await write(cluster, 1)
  expect(kept(cluster.leader)).toBeLessThanOrEqual(10)
})
