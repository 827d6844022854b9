// The host that front ends hold while members start and stop in one process. Each member is
// released completely, and none is mistaken for another.

import { expect, test } from 'vitest'
import { MemberHost } from '../../../../member/src/store/node/host.ts'
import { type Host, MemberCluster, put } from '../../../support/member-cluster.ts'

const EVERYTHING = { prefix: new Uint8Array(0) }
const NOT_READY = expect.objectContaining({ code: 'NOT_READY' }) as Error

async function setUp() {
  const cluster = await MemberCluster.started({ count: 1 })
  const [{ member }] = cluster.hosts as [Host]
  const { time } = cluster
  const options = { name: 'a', version: '1', electionMs: 1000, clock: time, timers: time }
  return { cluster, member: member!, host: new MemberHost(options), timerCount: time.count }
}

test('a member serves once it participates, and is ready once one of its reads has succeeded', async () => {
  const { cluster, member, host } = await setUp()
  expect(() => host.mustServe()).toThrow(NOT_READY)
  host.enter('readingLog')
  host.attach(member)
  expect(() => host.mustServe()).toThrow(NOT_READY)
  host.complete()
  expect([host.mustServe(), host.notReadyReason()]).toEqual([member, 'unconfirmed'])
  await cluster.until('readiness', () => host.isReady(), 100)
  host.stopping()
  // Requests are served until the end.
  expect([host.mustServe(), host.notReadyReason()]).toEqual([member, 'stopping'])
})

test('a member declines the lead of a slow leader while it drains or stops', async () => {
  const { cluster, member, host } = await setUp()
  host.attach(member)
  await cluster.until('a pace', () => member.paceWatch.pace !== undefined, 10_000)
  for (const draining of [true, false]) {
    host.reportMembershipFile(() => ({ draining }))
    expect(member.paceWatch.pace?.mayLead).toBe(!draining)
  }
  host.stopping()
  expect(member.paceWatch.pace?.mayLead).toBe(false)
})

test('a parked member is released, its watchers are notified, and the next member does not inherit its readiness', async () => {
  const { cluster, member, host, timerCount } = await setUp()
  host.attach(member)
  host.complete()
  await cluster.until('readiness', () => host.isReady(), 100)
  const heard: string[] = []
  const listener = {
    changed: () => heard.push('changed') > 0,
    compacted: () => undefined,
    ended: () => void heard.push('ended'),
  }
  host.keys.watch(EVERYTHING, listener)
  let changes = 0
  const unsubscribe = host.onChange(() => changes++)
  host.park({ state: 'Corrupt' })
  expect([heard, changes]).toEqual([['ended'], 1])
  expect([host.notReadyReason(), host.status().alarms]).toEqual(['parked', ['CORRUPT']])
  expect(() => host.keys.watch(EVERYTHING, listener)).toThrow(NOT_READY)
  // The host is not notified of anything that the old member still does.
  const write = put(cluster.hosts[0]!, 'a')
  await cluster.until('an answer', () => write.outcome === 'done')
  member.onRemovalReported()
  const stopped = member.stop(0)
  await cluster.pass(5)
  await stopped
  expect([heard.length, changes]).toEqual([1, 1])
  const next = await cluster.start(cluster.hosts[0]!)
  await cluster.agreedLeader()
  host.attach(next)
  host.complete()
  expect([host.mustServe(), host.notReadyReason()]).toEqual([next, 'unconfirmed'])
  unsubscribe()
  changes = 0
  host.stopped()
  expect([changes, host.notReadyReason()]).toEqual([0, 'stopping'])
  expect(cluster.time.count).toBeLessThanOrEqual(timerCount)
})
