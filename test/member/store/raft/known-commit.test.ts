// Vote messages spread the commit index, and heartbeats reveal a log that has lost its tail.

import { expect, test } from 'vitest'
import type { MsgVoteResp } from '../../../../member/src/wire/raft-message.ts'
import { RawNode } from '../../../../member/src/store/raft/raw-node.ts'
import { SeededPrng } from '../../../../lib/prng.ts'
import { ELECTION_TICKS, entry, heartbeat, lone, vote, voteResp } from './builders.ts'
import { confStateOf, memberId } from './cluster.ts'

/** Returns the response of a voter that knows `commit` to be committed. */
function response(commit: number, commitTerm: number): MsgVoteResp {
  const refused = voteResp({ from: 2, term: 1, type: 'MsgPreVoteResp', reject: true })
  return { ...refused, commit, commitTerm }
}

/** Returns member 1 of {1, 2, 3}. Its last entry adds voter 4, and is not known to be committed. */
function withUncommittedChange(): RawNode {
  const change = {
    changes: [{ type: 'addVoter', memberId: memberId(4) }],
    transition: 'auto',
    context: new Uint8Array(0),
  } as const
  const none = new Uint8Array(0)
  return new RawNode({
    config: {
      id: memberId(1),
      electionTicks: ELECTION_TICKS,
      electionJitterTicks: 10,
      heartbeatTicks: 1,
      maxBytesPerMessage: 1000,
      maxInflightMessages: 10,
      maxInflightBytes: 1000,
      maxUncommittedBytes: 1000,
      maxCommittedBytesPerReady: 1000,
      maxPendingReads: 10,
    },
    prng: new SeededPrng(1),
    initial: {
      hardState: { term: 1, vote: undefined, commit: 1 },
      confState: confStateOf([1, 2, 3]),
      applied: 1,
      logStart: { index: 0, term: 0 },
      entries: [entry(1, 1), { index: 2, term: 1, type: 'confChange', data: none, change }],
    },
  })
}

test('a candidate that learns of a committed configuration change soon campaigns among the new voters', () => {
  const node = withUncommittedChange()
  for (let i = 0; i < 2 * ELECTION_TICKS && node.role === 'follower'; i++) node.tick()
  expect(node.ready().messages.map(({ to }) => to)).toEqual([memberId(2), memberId(3)])
  node.step(response(2, 1))
  expect([node.role, node.status().committed]).toEqual(['follower', 2])
  // It waits until the change is applied, and then campaigns sooner than a follower would.
  for (let i = 0; i < 3 * ELECTION_TICKS; i++) node.tick()
  expect(node.role).toBe('follower')
  const stored = node.ready()
  node.advance({ persisted: stored.number })
  const { committedEntries, number } = node.ready()
  expect(committedEntries).toMatchObject([{ index: 2 }])
  node.advance({ persisted: number, applied: 2 })
  for (let i = 0; i < ELECTION_TICKS && node.role === 'follower'; i++) node.tick()
  expect(node.ready().messages.map(({ to }) => to)).toEqual([2, 3, 4].map(memberId))
})

test('the commit index in a vote counts only if the log has that entry, and never for a leader', () => {
  const member = lone({ terms: [1, 1, 2] })
  member.campaign()
  member.step(response(3, 1))
  expect(member.node.status().committed).toBe(0)
  member.step({ ...vote({ from: 3, term: 3, last: [2, 1] }), commit: 2, commitTerm: 1 })
  expect(member.node.status().committed).toBe(2)
  const leader = lone({ terms: [1, 1] })
  leader.lead()
  leader.step({ ...response(2, 1), term: 2 })
  expect(leader.node.status().committed).toBe(0)
})

test('a follower reports a lost log if a heartbeat commits beyond it, and commits what it has', () => {
  const member = lone({ terms: [1, 1] })
  member.step(heartbeat({ from: 2, term: 1, commit: 2 }))
  const traces = (): unknown[] => member.readies.flatMap(({ trace }) => trace)
  expect(traces().filter((event) => (event as { type: string }).type === 'logLost')).toEqual([])
  member.step(heartbeat({ from: 2, term: 1, commit: 5 }))
  expect(traces()).toContainEqual({ type: 'logLost', acknowledged: 5, lastIndex: 2 })
  expect(member.node.status().committed).toBe(2)
})
