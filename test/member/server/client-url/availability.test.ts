// Tests when a member invites clients, for the cases that real processes reach only slowly.

import { expect, test } from 'vitest'
import { Availability } from '../../../../member/src/server/client-url/availability.ts'
import type { NotReadyReason } from '../../../../member/src/store/node/types.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const LEADER = '00000000000000aa' as MemberId

/** Returns a member that has read its data and knows no leader. */
function started({ isManaged = false } = {}) {
  const clock = new ManualTimers()
  const member = {
    leader: undefined as MemberId | undefined,
    leaderSilenceMs: 0,
    isLearner: false,
    isRemoved: false,
    clusterCommit: 0,
    stateMachine: { appliedIndex: 10 },
  }
  const host = {
    serving: member,
    isDraining: false,
    reason: 'noLeader' as NotReadyReason | undefined,
    notReadyReason: () => host.reason,
  }
  const availability = new Availability({ host, isManaged, electionMs: 1000, clock })
  const after = (seconds: number): boolean => {
    for (let passed = 0; passed < seconds; passed++) {
      availability.check()
      clock.advance(1000)
    }
    return availability.check()
  }
  return { member, host, after }
}

test.each([undefined, LEADER])(
  'a member that lacks nothing waits for five elections (leader %s)',
  (leader) => {
    const { member, after } = started()
    member.leader = leader
    expect([after(4), after(1)]).toEqual([false, true])
  },
)

test('a member that is far behind waits until it is ready, and then stays through an outage', () => {
  const { member, host, after } = started()
  Object.assign(member, { leader: LEADER, clusterCommit: 1000 })
  expect(after(600)).toBe(false)
  host.reason = undefined
  expect(after(0)).toBe(true)
  host.reason = 'catchingUp'
  expect(after(600)).toBe(true)
})

test('a member that served alone withdraws while it catches up, unless the leader is lost again', () => {
  const { member, after } = started()
  expect(after(5)).toBe(true)
  Object.assign(member, { leader: LEADER, clusterCommit: 1000 })
  expect([after(0), after(1)]).toEqual([true, false])
  member.leader = undefined
  expect(after(5)).toBe(true)
})

test.each([true, false])(
  'a learner waits for its promotion only under the operator (%s)',
  (isManaged) => {
    const { member, after } = started({ isManaged })
    Object.assign(member, { leader: LEADER, isLearner: true })
    expect(after(60)).toBe(!isManaged)
  },
)

test('a draining member withdraws once the routes have changed, unless the quorum is lost or the drain ends', () => {
  const { member, host, after } = started({ isManaged: true })
  Object.assign(host, { reason: undefined, isDraining: true })
  expect([after(2), after(1)]).toEqual([true, false])
  member.leaderSilenceMs = 5000
  expect(after(0)).toBe(true)
  member.leaderSilenceMs = 0
  host.isDraining = false
  expect(after(0)).toBe(true)
  member.isRemoved = true
  expect(after(0)).toBe(false)
})
