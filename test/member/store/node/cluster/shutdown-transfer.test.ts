// A stopping leader tries to transfer leadership until a timeout. The requester of a transfer waits
// for the new leader.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { transferBeforeStop } from '../../../../../member/src/store/node/cluster/shutdown-transfer.ts'
import { LeaderWatch } from '../../../../../member/src/store/node/cluster/leader-watch.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { MemberCluster, watch } from '../../../../support/member-cluster.ts'

const [TARGET, OTHER] = ['0000000000000002', '0000000000000003'] as [MemberId, MemberId]
const ELECTION_MS = 1000

/**
 * Each attempt uses its whole timeout and fails with `code`, until `succeedsAfter` attempts have
 * failed.
 */
async function leave(options: {
  code?: 'TIMEOUT' | 'NO_LEADER'
  succeedsAfter?: number
  hasOthers?: boolean
}) {
  const { code = 'TIMEOUT', succeedsAfter = Infinity, hasOthers = true } = options
  const timers = new ManualTimers()
  const attempts: number[] = []
  const ended: { atMs?: number } = {}
  const over = transferBeforeStop({
    timeoutMs: 5000,
    isLeader: () => true,
    hasOthers: () => hasOthers,
    transfer: (timeoutMs) => {
      attempts.push(timeoutMs)
      if (attempts.length > succeedsAfter) return Promise.resolve()
      return new Promise((_, reject) => {
        timers.after(timeoutMs, () => reject(new RaftbaseError(code, 'not handed over')))
      })
    },
    clock: timers,
    timers,
    log: { warn: () => undefined },
    settings: { raft: { electionTicks: 100 }, tickMs: ELECTION_MS / 100 } as never,
  }).then(() => (ended.atMs = timers.monotonicMs()))
  while (ended.atMs === undefined && timers.monotonicMs() < 20_000) {
    await setImmediate()
    timers.advance(10)
  }
  await over
  return { attempts, endedAtMs: ended.atMs! }
}

test('a stopping leader retries until its timeout, each time for as long as the core tries', async () => {
  const { attempts, endedAtMs } = await leave({})
  expect(attempts.slice(0, 2)).toEqual([2 * ELECTION_MS, 2 * ELECTION_MS])
  expect(attempts).toHaveLength(3)
  expect(endedAtMs).toBeGreaterThan(4900)
  expect(endedAtMs).toBeLessThanOrEqual(5100)
})

test('the transfer ends as soon as another member has taken over', async () => {
  const { attempts, endedAtMs } = await leave({ succeedsAfter: 1 })
  expect(attempts).toHaveLength(2)
  expect(endedAtMs).toBeLessThan(2 * ELECTION_MS + 200)
})

test('a stopping leader does not wait if no voter can take over', async () => {
  expect((await leave({ hasOthers: false })).attempts).toEqual([])
  expect((await leave({ code: 'NO_LEADER' })).attempts).toHaveLength(1)
})

/** Elects a leader to which no follower's response gets through. */
async function justElected() {
  const cluster = await MemberCluster.started({ count: 3 })
  const member = cluster.followers[0]!.member!
  await cluster.pass(100)
  cluster.network.lose(({ type }) => type === 'MsgAppResp' || type === 'MsgHeartbeatResp')
  const election = watch(cluster.leader.member!.transferLeader(member.memberId, { timeoutMs: 500 }))
  await cluster.until('the election', () => election.outcome === 'done')
  return { cluster, member }
}

test.each([
  ['transfers leadership once a follower responds', true],
  ['gives up if no follower ever responds', false],
])('a leader that stops right after its election %s', async (_, doesHeal) => {
  const { cluster, member } = await justElected()
  const stop = watch(member.transferBeforeStop(5000))
  if (doesHeal) cluster.network.lose(() => false)
  await cluster.pass(ELECTION_MS * (doesHeal ? 0.2 : 1.5))
  expect([stop.outcome, member.driver.leader === member.memberId]).toEqual(['done', false])
})

test('a new leader that has halted waits for no follower', async () => {
  const { cluster, member } = await justElected()
  const transfer = watch(member.transferLeader(undefined, { timeoutMs: 60_000 }))
  member.driver.halt()
  await cluster.pass(50)
  expect(transfer.outcome).toBe('NO_LEADER')
})

test("a wait for a transfer's target reports who took over, or a timeout, and leaves no timer", async () => {
  const timers = new ManualTimers()
  const watch = new LeaderWatch(timers)
  const taken = watch.waitForLeader(TARGET, { timeoutMs: 100 })
  const missed = watch.waitForLeader(OTHER, { timeoutMs: 100 })
  watch.onSoftState({ leader: undefined, role: 'follower' })
  expect(timers.count).toBe(2)
  watch.onSoftState({ leader: TARGET, role: 'follower' })
  await taken
  await expect(missed).rejects.toMatchObject({ code: 'NOT_LEADER', details: { leader: TARGET } })
  expect(timers.count).toBe(0)
  const late = watch.waitForLeader(TARGET, { timeoutMs: 100 })
  timers.advance(100)
  await expect(late).rejects.toMatchObject({ code: 'TIMEOUT' })
})
