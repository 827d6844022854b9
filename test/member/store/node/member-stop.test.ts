// A stopped member has completed every request and left no timer, lock or message behind, whatever
// it was doing.

import { expect, test } from 'vitest'
import type { ApplyResult } from '../../../../member/src/store/apply/state-machine.ts'
import type { WaitingLease } from '../../../../member/src/store/node/requests/leases.ts'
import {
  ELECTION_MS,
  type Host,
  MemberCluster,
  put,
  read,
  type Watched,
  watch,
} from '../../../support/member-cluster.ts'

const LEASE = '00000000000000aa'
const CALL = { timeoutMs: 60_000 }

/** Starts every kind of request that a client may wait for, at a member whose peers are silent. */
function askEverything(host: Host, peer: Host): readonly Watched[] {
  const member = host.member!
  const question = new Promise((resolve, reject) => {
    const asked = { lease: LEASE, renews: true, number: 0, timeoutAtMs: 0, sentAtMs: undefined }
    const waiting: WaitingLease = { ...asked, responded: resolve, failed: reject }
    member.leases.enter(waiting, CALL.timeoutMs)
  })
  const grant = { type: 'leaseGrant', id: LEASE, ttlSeconds: 60 } as const
  return [
    put(host, 'a', '1', CALL.timeoutMs),
    read(host, 'a', 'linearizable', CALL.timeoutMs),
    watch(question),
    watch(member.requests.propose(grant, CALL, ({ outcome }: ApplyResult) => outcome)),
    watch(member.changeMembership({ type: 'remove', id: peer.id }, CALL)),
  ]
}

test.each(['leader', 'follower'] as const)(
  'a %s that stops with work in progress fails every request and leaves nothing behind',
  async (role) => {
    const autoCompaction = { mode: 'periodic', retentionMs: 1000 } as const
    const cluster = await MemberCluster.started({
      count: 3,
      settings: { raisesNewCluster: true, autoCompaction, snapshotLogBytes: 1000 },
    })
    await cluster.pass(ELECTION_MS / 4)
    const host = role === 'leader' ? cluster.leader : cluster.followers[0]!
    const others = cluster.hosts.filter((other) => other !== host)
    for (const other of others) {
      cluster.network.isolate(other.id)
      const stopped = watch(other.member!.stop(0))
      await cluster.until('the stop', () => stopped.outcome === 'done', 100)
    }
    const waiting = askEverything(host, others[0]!)
    await cluster.pass(10)
    const stopped = watch(host.member!.stop(0))
    await cluster.until('the stop', () => stopped.outcome === 'done', 100)
    // Sent requests have an unknown outcome, and all others were not applied.
    const outcomes = new Set(waiting.map(({ outcome }) => outcome))
    expect(outcomes.has('pending')).toBe(false)
    expect(outcomes.has('done')).toBe(false)
    await cluster.pass(10)
    expect(cluster.time.count).toBe(0)
    for (const { fs, failure } of cluster.hosts) {
      const lock = await fs.lock('/data')
      await lock.release()
      expect(failure).toBe(undefined)
    }
  },
)
