// Tests peer watermarks. A member that falls below its watermark counts as rolled back, so a
// watermark must exclude anything that a healthy member can lose.

import { expect, test } from 'vitest'
import { appendResp, lone, vote, voteResp } from './builders.ts'
import { confStateOf, memberId } from './cluster.ts'

test('an acknowledged entry counts only once it is committed, because others may be truncated (§5.3)', () => {
  const member = lone({ confState: confStateOf([1, 2, 3, 4, 5]) })
  member.campaign()
  for (const type of ['MsgPreVoteResp', 'MsgVoteResp'] as const) {
    for (const from of [2, 3]) member.step(voteResp({ from, term: 1, type }))
  }
  member.step(appendResp({ from: 2, term: 1, index: 1 }))
  expect(member.node.watermarkOf(memberId(2))).toEqual({ term: 1, index: 0 })
  member.step(appendResp({ from: 3, term: 1, index: 1 }))
  expect(member.node.watermarkOf(memberId(2))).toEqual({ term: 1, index: 1 })
})

test('the term of a vote request counts, but the future term of a pre-vote does not (§9.6)', () => {
  const member = lone({ terms: [1] })
  member.step(vote({ from: 3, term: 9, last: [1, 1], type: 'MsgPreVote' }))
  expect(member.node.watermarkOf(memberId(3))).toEqual({ term: 0, index: 0 })
  member.step(vote({ from: 3, term: 9, last: [1, 1] }))
  expect(member.node.watermarkOf(memberId(3))).toEqual({ term: 9, index: 0 })
})
