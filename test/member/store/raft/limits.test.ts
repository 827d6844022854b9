// The core's limits must not leak: completed, lost and rejected work frees its capacity.

import { expect, test } from 'vitest'
import type { PeerMessage } from '../../../../member/src/wire/raft-message.ts'
import {
  append,
  appendResp,
  ELECTION_TICKS,
  heartbeat,
  lone,
  type LoneNode,
  vote,
} from './builders.ts'
import { bytesOf, memberId } from './cluster.ts'

/** Proposes until the leader rejects, at most 100 times, and returns the number accepted. */
function fill(leader: LoneNode): number {
  let count = 0
  for (; count < 100; count++) {
    const result = leader.node.propose([bytesOf('0123456789')])
    leader.flush()
    if (result.accepted) continue
    expect(result.reason).toBe('overloaded')
    break
  }
  return count
}

function acknowledge(leader: LoneNode, from = 2): void {
  const { term, lastIndex } = leader.node.status()
  leader.step(appendResp({ from, term, index: lastIndex }))
}

/** Another member leads the next term, and either keeps or replaces the uncommitted entries. */
function depose(member: LoneNode, replaces: boolean): void {
  const { term, committed, lastIndex } = member.node.status()
  const index = replaces ? committed : lastIndex
  const prev = [index, member.node.termAt(index)!] as const
  member.step(append({ from: 3, term: term + 1, prev, terms: [term + 1] }))
  expect(member.node.role).toBe('follower')
}

test("a leader's capacity for uncommitted entries stays the same after commits, elections and truncations", () => {
  const member = lone({ config: { maxUncommittedBytes: 500 } })
  member.lead()
  acknowledge(member)
  const first = fill(member)
  expect(first).toBeGreaterThan(5)
  for (let round = 0; round < 20; round++) {
    acknowledge(member)
    expect(fill(member)).toBe(first)
    if (round % 5 !== 4) continue
    depose(member, round % 10 === 4)
    member.node.tick(2 * ELECTION_TICKS)
    member.lead()
    // Inherited entries do not count, and commit with the leader's first entry.
    acknowledge(member)
    expect(fill(member)).toBe(first)
  }
  // An entry above the limit is accepted if nothing else is uncommitted.
  acknowledge(member)
  expect(member.node.propose([new Uint8Array(1000)]).accepted).toBe(true)
})

/** Requests ten reads in one turn, and returns how many were accepted and the messages sent. */
function ask(
  member: LoneNode,
  name: string,
): { readonly count: number; readonly sent: readonly PeerMessage[] } {
  const before = member.readies.length
  for (let i = 0; i < 10; i++) member.node.readIndex(`${name}.${i}`)
  const sent = member.flush()
  const refused = member.readies.slice(before).flatMap(({ refusedReads }) => refusedReads)
  return { count: 10 - refused.length, sent }
}

test('the capacity for pending reads stays the same however earlier reads ended', () => {
  const member = lone({ config: { maxPendingReads: 4 } })
  for (let round = 0; round < 4; round++) {
    member.lead()
    acknowledge(member)
    for (let i = 0; i < 5; i++) {
      const { count, sent } = ask(member, `leader ${round}.${i}`)
      expect(count).toBe(4)
      // Confirming the last round completes all of them.
      const last = sent.findLast((message) => message.type === 'MsgHeartbeat')!
      const { term, context } = last as PeerMessage & { readonly context: string }
      const way = { from: memberId(2), to: memberId(1), term }
      member.step({ type: 'MsgHeartbeatResp', ...way, context })
    }
    // Pending reads are rejected when the leader is deposed, and forwarded ones when they get no
    // response.
    expect(ask(member, `deposed ${round}`).count).toBe(4)
    depose(member, false)
    for (let i = 0; i < 3; i++) {
      const { count, sent } = ask(member, `follower ${round}.${i}`)
      expect(count).toBe(4)
      const { term } = member.node.status()
      if (i === 1) {
        for (let tick = 0; tick <= ELECTION_TICKS; tick++) {
          member.node.tick()
          member.step(heartbeat({ from: 3, term }))
        }
        continue
      }
      for (const message of sent) {
        if (message.type !== 'MsgReadIndex') continue
        const way = { from: memberId(3), to: memberId(1), term }
        const { context } = message
        member.step({ type: 'MsgReadIndexResp', ...way, context, index: 1, reject: i === 0 })
      }
    }
    member.node.tick(2 * ELECTION_TICKS)
  }
  const answered = member.readies.flatMap(({ readStates }) =>
    readStates.map((read) => read.context),
  )
  const refused = member.readies.flatMap(({ refusedReads }) => refusedReads)
  // Each read has ended once.
  expect(new Set([...answered, ...refused]).size).toBe(answered.length + refused.length)
  expect(answered.length).toBe(4 * (5 * 4 + 4))
})

test('a member that grants a vote waits a whole timeout before it campaigns (§5.2)', () => {
  const member = lone({ terms: [1, 1] })
  member.step(appendResp({ from: 3, term: 2, index: 0 }))
  member.node.tick(ELECTION_TICKS - 1)
  // The first candidate's log is shorter, which schedules an early campaign.
  member.step(vote({ from: 3, term: 2, last: [1, 1] }))
  const granted = member.step(vote({ from: 2, term: 2, last: [2, 1] }))
  expect(granted).toMatchObject([{ type: 'MsgVoteResp', reject: false }])
  member.node.tick(ELECTION_TICKS - 1)
  expect(member.node.role).toBe('follower')
})
