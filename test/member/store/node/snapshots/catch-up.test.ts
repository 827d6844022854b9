// A follower needs a snapshot while writes continue. One snapshot is enough, and the entries that
// the leader keeps for it are bounded.

import { expect, test } from 'vitest'
import { MemberCluster, put } from '../../../../support/member-cluster.ts'

const VALUE = 'v'.repeat(1024 * 1024)

/** The leader keeps no tail, and its first snapshot stays in transit until `arrive`. */
async function duringTransfer() {
  const cluster = await MemberCluster.started({ count: 3, settings: { tailBytesMax: () => 0 } })
  const { leader } = cluster
  const follower = cluster.followers[0]!
  const indexes: number[] = []
  /** Returns how many of the values the leader has in its log afterwards. */
  const write = async (mebibytes: number): Promise<number> => {
    for (let i = 0; i < mebibytes; i++) {
      const written = put(leader, 'key', VALUE)
      await cluster.until('the write', () => written.outcome === 'done')
      indexes.push(leader.member!.status().lastIndex)
    }
    const { firstIndex } = leader.member!.status()
    return indexes.filter((index) => index >= firstIndex).length
  }
  cluster.kill(follower)
  await cluster.pass(2000)
  await write(2)
  const transport = cluster.network.find(leader.id)!
  const send = transport.sendSnapshot.bind(transport)
  const held = Promise.withResolvers<void>()
  let transfers = 0
  transport.sendSnapshot = async (...args) => {
    transfers++
    await held.promise
    return send(...args)
  }
  await cluster.start(follower)
  await cluster.until('a transfer', () => transfers > 0)
  /** Returns how many snapshots it took. */
  const arrive = async (): Promise<number> => {
    held.resolve()
    const { applied } = leader.member!.status()
    await cluster.until('the follower', () => follower.member!.status().applied >= applied)
    await cluster.pass(200)
    return transfers
  }
  return { cluster, follower, write, arrive }
}

test('entries written during a transfer are sent from the log, and dropped afterwards', async () => {
  const { write, arrive } = await duringTransfer()
  await write(3)
  expect(await arrive()).toBe(1)
  expect(await write(1)).toBe(0)
})

test('with a small state, the leader keeps at most 16 MiB for the follower', async () => {
  const { write, arrive } = await duringTransfer()
  expect([await write(15), await write(2)]).toEqual([15, 0])
  expect(await arrive()).toBe(2)
})

test('the leader keeps nothing for a follower that no longer responds', async () => {
  const { cluster, follower, write } = await duringTransfer()
  expect(await write(2)).toBe(2)
  cluster.kill(follower)
  await cluster.pass(2000)
  expect(await write(1)).toBe(0)
})
