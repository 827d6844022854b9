// Tests which members count for votes, commits, reads and leadership during a configuration change
// (§4, §6).

import { describe, expect, test } from 'vitest'
import { append, appendResp, ELECTION_TICKS, lone, voteResp } from './builders.ts'
import { bytesOf, confStateOf, memberId } from './cluster.ts'
import {
  acknowledge,
  confirmedReads,
  respondToHeartbeat,
  changeOf,
  elect,
  JOINT,
  pass,
  read,
  receivers,
  settledLeader,
  route,
} from './leading.ts'

describe.each([
  { what: 'the old voters', heard: [2, 3], isQuorum: false },
  { what: 'the new voters', heard: [4, 5], isQuorum: false },
  { what: 'the old voters and a learner', heard: [2, 3, 6], isQuorum: false },
  { what: 'the new voters and a learner', heard: [4, 5, 6], isQuorum: false },
  { what: 'a voter of each half', heard: [3, 5], isQuorum: true },
])('in a joint configuration it is $isQuorum that $what', ({ heard, isQuorum }) => {
  test('win a pre-vote', () => {
    const member = lone({ confState: JOINT })
    expect(receivers(member.campaign(), 'MsgPreVote').toSorted((a, b) => a - b)).toEqual([
      2, 3, 4, 5,
    ])
    for (const from of heard) member.step(voteResp({ from, term: 1, type: 'MsgPreVoteResp' }))
    expect(member.node.role === 'candidate').toBe(isQuorum)
  })

  test('confirm a read (§6.4)', () => {
    const leader = settledLeader({ confState: JOINT })
    const round = read(leader, 'r')
    for (const from of heard) respondToHeartbeat(leader, from, round)
    expect(confirmedReads(leader)).toEqual(isQuorum ? ['r'] : [])
  })

  test('keep a leader from stepping down', () => {
    const leader = settledLeader({ confState: JOINT })
    pass(leader, ELECTION_TICKS, heard)
    expect(leader.node.role === 'leader').toBe(isQuorum)
  })
})

test.each([true, false])(
  'a new leader leaves an inherited joint configuration only with autoLeave: %s',
  (autoLeave) => {
    const leader = elect(lone({ confState: { ...JOINT, autoLeave } }))
    for (const from of [2, 4, 2, 4]) acknowledge(leader, from)
    expect(leader.node.confState).toEqual(autoLeave ? confStateOf([1, 4, 5], [6]) : JOINT)
  },
)

test('a pending read completes as soon as a smaller configuration has confirmed it', () => {
  const leader = settledLeader({ confState: confStateOf([1, 2, 3, 4]) })
  leader.node.proposeConfChange(changeOf('remove', 4))
  respondToHeartbeat(leader, 2, read(leader, 'r'))
  expect(confirmedReads(leader)).toEqual([])
  for (const from of [2, 3]) acknowledge(leader, from)
  expect(confirmedReads(leader)).toEqual(['r'])
})

test('a new voter has a whole timeout to respond, however long the leader has led', () => {
  const leader = settledLeader({ confState: confStateOf([1]) })
  pass(leader, 3 * ELECTION_TICKS, [])
  leader.node.proposeConfChange(changeOf('addVoter', 2))
  expect(receivers(leader.flush(), 'MsgApp')).toEqual([2])
  pass(leader, ELECTION_TICKS - 1, [])
  expect(leader.node.role).toBe('leader')
  pass(leader, 1, [])
  expect(leader.node.role).toBe('follower')
})

test('a promoted learner keeps its progress', () => {
  const leader = settledLeader({ confState: confStateOf([1, 2], [3]) })
  const third = (): unknown => leader.node.status().progress.at(-1)
  expect(third()).toMatchObject({ learner: true, match: 1 })
  leader.node.proposeConfChange(changeOf('addVoter', 3))
  leader.flush()
  acknowledge(leader, 2)
  expect(third()).toMatchObject({ learner: false, match: 1, state: 'replicate' })
})

test('a peer is active from its first response until it has been silent for a timeout', () => {
  const leader = elect(lone())
  const isActive = (): boolean => leader.node.status().progress.at(-1)!.recentlyActive
  for (const speak of [acknowledge, respondToHeartbeat]) {
    expect(isActive()).toBe(false)
    speak(leader, 3)
    pass(leader, ELECTION_TICKS - 1, [2])
    expect(isActive()).toBe(true)
    pass(leader, 1, [2])
  }
})

test('a leader announces the commit of a configuration change only once that is on its disk', () => {
  const leader = settledLeader()
  const { node } = leader
  node.proposeConfChange(changeOf('addLearner', 4))
  node.propose([bytesOf('a')])
  leader.flush()
  for (const from of [2, 3]) node.step(appendResp({ from, term: 1, index: 3 }))
  node.propose([bytesOf('b')])
  node.tick()
  node.step({ ...route(leader, 2), ...PRE_VOTE })
  const { messages, number } = leader.ready()
  const announced = messages.flatMap((one) =>
    'commit' in one ? [`${one.type} ${one.commit}`] : [],
  )
  expect(new Set(announced)).toEqual(new Set(['MsgHeartbeat 1', 'MsgPreVoteResp 1', 'MsgApp 1']))
  node.advance({ persisted: number })
  expect(leader.ready().messages).toMatchObject([{ commit: 3 }, { commit: 3 }])
})

const PRE_VOTE = {
  type: 'MsgPreVote',
  term: 2,
  lastIndex: 3,
  lastTerm: 1,
  transfer: false,
  commit: 0,
  commitTerm: 0,
} as const

test('a removed member receives the commit index of its removal', () => {
  const leader = settledLeader()
  leader.node.proposeConfChange(changeOf('remove', 3))
  leader.flush()
  const notice = expect.objectContaining({ type: 'MsgApp', to: memberId(3), commit: 2 })
  expect(acknowledge(leader, 2)).toContainEqual(notice)
  expect(receivers(pass(leader, 1, [2]), 'MsgHeartbeat')).toEqual([2])
})

test('changes that are applied together all take effect in order', () => {
  const member = lone()
  const changes = [changeOf('addLearner', 4), changeOf('addVoter', 4), changeOf('remove', 3)]
  const data = new Uint8Array(0)
  const entries = changes.map(
    (change, i) => ({ index: i + 1, term: 1, type: 'confChange', data, change }) as const,
  )
  member.step({ ...append({ from: 2, term: 1, prev: [0, 0], commit: 3 }), entries })
  expect(member.node.confState).toEqual(confStateOf([1, 2, 4]))
})

test('a change that a snapshot has replaced does not block later entries', () => {
  const member = lone()
  const change = changeOf('addVoter', 4)
  const entry = { index: 1, term: 1, type: 'confChange', data: new Uint8Array(0), change } as const
  member.step({ ...append({ from: 2, term: 1, prev: [0, 0] }), entries: [entry] })
  const snapshot = { index: 5, term: 2, confState: confStateOf([1, 2, 3]) }
  member.step({ type: 'MsgSnap', ...route(member, 3), term: 2, snapshot })
  member.node.advance({ applied: 5 })
  member.step(append({ from: 3, term: 2, prev: [5, 2], terms: [2], commit: 6 }))
  expect([member.node.status().applied, member.node.confState]).toEqual([6, snapshot.confState])
})
