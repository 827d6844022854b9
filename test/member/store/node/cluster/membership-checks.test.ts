// The checks that a leader makes before it proposes a membership change, with one thing wrong at a
// time (F50, F53).

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import {
  Membership,
  type MembershipChange,
} from '../../../../../member/src/store/node/cluster/membership.ts'
import type { ConfChange, MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { watch } from '../../../../support/member-cluster.ts'

const idOf = (letter: string): MemberId => letter.repeat(16) as MemberId
const [A, B, C, D, E] = ['a', 'b', 'c', 'd', 'e'].map(idOf) as [
  MemberId,
  MemberId,
  MemberId,
  MemberId,
  MemberId,
]
const CALL = { timeoutMs: 1000 }

const addOnce = ({ read }: { read: () => unknown }, propose: (sequence: number) => void) => {
  propose(1)
  return { answer: Promise.resolve(read()) }
}

/** `a` leads `b` and `c`; `d` and `e` are learners that have caught up. */
function scene() {
  const timers = new ManualTimers()
  const members = new Map(
    [A, B, C, D, E].map((id) => [
      id,
      { id, name: id.slice(0, 1), peerUrls: [`http://${id[0]}`], version: '1' },
    ]),
  )
  const confState = { voters: [A, B, C], votersOutgoing: [] as MemberId[], learners: [D, E] }
  const state = { members, removed: new Set(), confState, membershipEpoch: 5 }
  const progress = [B, C, D, E].map((id) => ({
    id,
    match: 5000,
    state: 'replicate',
    recentlyActive: true,
  }))
  const world = { proposed: '', onConfirm: (): void => undefined, onPropose: (): void => undefined }
  const driver = {
    leader: A,
    raft: { role: 'leader', status: () => ({ lastIndex: 5000, progress }) },
    proposeConfChange({ changes }: ConfChange): void {
      world.proposed = changes.map(({ type, memberId }) => `${type} ${memberId[0]}`).join()
      world.onPropose()
    },
  }
  const membership = new Membership({
    id: A,
    token: 'checks',
    origin: '1'.repeat(16),
    driver,
    proposals: { addOnce },
    stateMachine: () => state,
    timers,
    confirm: async () => world.onConfirm(),
  } as never)
  const set = (id: MemberId, changed: object): void =>
    void Object.assign(progress.find((peer) => peer.id === id)!, changed)
  return { timers, state, confState, world, driver, membership, set }
}

type Scene = ReturnType<typeof scene>
const SILENT = { recentlyActive: false }
const BOTH = { type: 'promote', ids: [D, E] } as const
const REPLACE = { type: 'replace', removed: C, promoted: D } as const
const inJoint = ({ confState }: Scene): void =>
  void Object.assign(confState, { voters: [A, B, D], votersOutgoing: [A, B, C], learners: [E] })

test.each<readonly [string, MembershipChange, (scene: Scene) => void, string]>([
  [
    'two learners are promoted in one change',
    BOTH,
    ({ set }) => set(E, { match: 4000 }),
    'addVoter d,addVoter e',
  ],
  [
    'neither learner is promoted while the second is behind',
    BOTH,
    ({ set }) => set(E, { match: 3999 }),
    'NOT_READY',
  ],
  [
    'neither is promoted while the second is silent',
    BOTH,
    ({ set }) => set(E, SILENT),
    'NOT_READY',
  ],
  [
    'neither is promoted while the second gets a snapshot',
    BOTH,
    ({ set }) => set(E, { state: 'snapshot' }),
    'NOT_READY',
  ],
  [
    'of a voter and a learner, only the learner is promoted',
    { type: 'promote', ids: [B, E] },
    () => undefined,
    'addVoter e',
  ],
  ['a learner replaces a dead voter', REPLACE, ({ set }) => set(C, SILENT), 'addVoter d,remove c'],
  [
    'a learner that is behind replaces no voter',
    REPLACE,
    ({ set }) => set(D, { match: 0 }),
    'NOT_READY',
  ],
  [
    'the learner counts for the majority after it',
    REPLACE,
    ({ set }) => set(B, SILENT),
    'addVoter d,remove c',
  ],
  [
    'a replacement whose voter is gone still promotes',
    REPLACE,
    ({ state, confState }) => {
      state.members.delete(C)
      state.removed.add(C)
      confState.voters.pop()
    },
    'addVoter d,remove c',
  ],
  [
    'a replacement whose learner votes still removes',
    { ...REPLACE, promoted: B },
    () => undefined,
    'addVoter b,remove c',
  ],
  ['a replacement that is in force is done already', REPLACE, inJoint, ''],
  ['the removal of an outgoing voter is done already', { type: 'remove', id: C }, inJoint, ''],
  [
    'the removal of a remaining voter has to wait',
    { type: 'remove', id: B },
    inJoint,
    'MEMBERSHIP_CONFLICT',
  ],
  [
    'a leader that leaves does not count for the rest',
    { type: 'remove', id: A },
    ({ set }) => set(B, SILENT),
    'MEMBERSHIP_UNSAFE',
  ],
  [
    'a learner that moves stays a learner',
    { type: 'update', id: D, peerUrls: ['http://x'] },
    () => undefined,
    'addLearner d',
  ],
  [
    'a member keeps its own address beside a new one',
    { type: 'update', id: B, peerUrls: ['http://b', 'http://x'] },
    () => undefined,
    'addVoter b',
  ],
  [
    'an update must not include the address of another member',
    { type: 'update', id: B, peerUrls: ['http://x', 'http://c'] },
    () => undefined,
    'INVALID_ARGUMENT',
  ],
  [
    'two members without a name share no address',
    { type: 'addLearner', id: idOf('f'), name: '', peerUrls: ['http://d'] },
    ({ state }) => {
      state.members.get(D)!.name = ''
    },
    'INVALID_ARGUMENT',
  ],
  [
    'an address is free whose member turns out to have moved',
    { type: 'addLearner', id: idOf('f'), name: 'n', peerUrls: ['http://d'] },
    ({ state, world }) => {
      world.onConfirm = () => void (state.members.get(D)!.peerUrls = ['http://x'])
    },
    'addLearner f',
  ],
  [
    'a leader that is deposed while it catches up reports no success',
    { type: 'update', id: B, peerUrls: ['http://b'] },
    ({ world, driver }) => {
      world.onConfirm = () => void (driver.leader = B)
    },
    'NOT_LEADER',
  ],
])('%s', async (_, change, prepare, expected) => {
  const made = scene()
  prepare(made)
  const asked = watch(made.membership.change(change, CALL))
  await asked.ended
  expect(asked.outcome === 'done' ? made.world.proposed : asked.outcome).toBe(expected)
})

test('a caller that lost its permission while the leader caught up changes nothing', async () => {
  const { membership, world } = scene()
  let isAllowed = true
  world.onConfirm = () => void (isAllowed = false)
  const mustBeAllowed = (): void => {
    if (!isAllowed) throw new RaftbaseError('PERMISSION_DENIED', 'no')
  }
  const asked = watch(
    membership.change(
      { type: 'update', id: B, peerUrls: ['http://x'] },
      { ...CALL, mustBeAllowed },
    ),
  )
  await asked.ended
  expect([asked.outcome, world.proposed]).toEqual(['PERMISSION_DENIED', ''])
})

test('all callers of a joint change get the epoch after its second half, or the earlier epoch after a second', async () => {
  const made = scene()
  const { membership, world, state, timers } = made
  world.onPropose = () => inJoint(made)
  const late = membership.request(REPLACE, CALL)
  await setImmediate()
  timers.advance(1000)
  expect((await late).epoch).toBe(5)

  const both = Promise.all([1, 2].map(() => membership.request(REPLACE, CALL)))
  await setImmediate()
  membership.changed()
  await setImmediate()
  state.confState.votersOutgoing = []
  state.membershipEpoch = 6
  membership.changed()
  expect([(await both).map(({ epoch }) => epoch), timers.count]).toEqual([[6, 6], 0])
})
