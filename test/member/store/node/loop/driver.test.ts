// The loop around the core while its own work takes time, or its disk does not respond.

import { expect, test } from 'vitest'
import { ELECTION_MS, type Host, MemberCluster, put } from '../../../../support/member-cluster.ts'

test('a long queue is applied to its end, slice by slice, even if nothing else happens', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  const [host] = cluster.hosts as [Host]
  const { stateMachine } = host.member!
  const { time } = cluster
  // Each entry takes two milliseconds, which the timers do not see.
  let workMs = 0
  const monotonicMs = time.monotonicMs.bind(time)
  time.monotonicMs = () => monotonicMs() + workMs
  const applyNormal = stateMachine.applyNormal.bind(stateMachine)
  stateMachine.applyNormal = (...entry) => {
    workMs += 2
    return applyNormal(...entry)
  }
  const writes = Array.from({ length: 100 }, (_, i) => put(host, `k${i}`))
  // This is shorter than a tick of the core.
  await cluster.pass(5)
  expect(writes.filter(({ outcome }) => outcome !== 'done')).toEqual([])
  expect(workMs).toBe(200)
})

test('an fsync that does not return stops the member, but a slow one does not', async () => {
  const fsyncHungMs = 500
  const cluster = await MemberCluster.started({ count: 1, settings: { fsyncHungMs } })
  const [host] = cluster.hosts as [Host]
  const isHung: unknown = expect.objectContaining({ code: 'DISK_FAILED' })
  for (const [heldMs, failure] of [
    [fsyncHungMs - 50, undefined],
    [fsyncHungMs + 50, isHung],
  ] as const) {
    const gate = Promise.withResolvers<void>()
    host.fs.delay = ({ kind }) => (kind === 'writeAndFlush' ? gate.promise : Promise.resolve())
    put(host, 'a')
    await cluster.pass(heldMs)
    expect(host.failure).toEqual(failure)
    gate.resolve()
    await cluster.pass(5)
  }
})

test('a pause of the process during an fsync does not count as a hung disk', async () => {
  const fsyncHungMs = 500
  const cluster = await MemberCluster.started({ count: 1, settings: { fsyncHungMs } })
  const [host] = cluster.hosts as [Host]
  const gate = Promise.withResolvers<void>()
  host.fs.delay = ({ kind }) => (kind === 'writeAndFlush' ? gate.promise : Promise.resolve())
  put(host, 'a')
  await cluster.pass(20)
  const { time } = cluster
  const monotonicMs = time.monotonicMs.bind(time)
  time.monotonicMs = () => monotonicMs() + 100 * fsyncHungMs
  await cluster.pass(100)
  expect(host.failure).toBeUndefined()
  await cluster.pass(fsyncHungMs)
  expect(host.failure).toMatchObject({ code: 'DISK_FAILED' })
})

test('a wait for the local log ends with the fsync that covers its entry, also after earlier fsyncs', async () => {
  const cluster = await MemberCluster.started({ count: 1 })
  const [host] = cluster.hosts as [Host]
  const { driver } = host.member!
  const last = driver.raft.status().lastIndex
  const resolved: number[] = []
  for (const more of [1, 2, 3]) {
    void driver.persistedUpTo(last + more).then(() => resolved.push(more))
  }
  for (const more of [1, 2, 3]) {
    put(host, 'a')
    await cluster.pass(5)
    expect(resolved.at(-1)).toBe(more)
  }
})

test('a leader that was frozen sees the elapsed time before it proposes, even if a turn was already scheduled', async () => {
  const cluster = await MemberCluster.started({ count: 3 })
  const { leader, time } = cluster
  for (const follower of cluster.followers) cluster.kill(follower)
  // The last thing before the pause is a tick at which nothing was due.
  put(leader, 'a')
  await cluster.pass(35)
  const thawedMs = time.monotonicMs() + 5 * ELECTION_MS
  time.monotonicMs = () => thawedMs
  const { driver } = leader.member!
  driver.wake()
  expect(driver.proposeHere(Uint8Array.of(1))).toEqual({ accepted: false, reason: 'notLeader' })
})
