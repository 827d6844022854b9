// The requests of this process on their way to the leader. A request that is refused temporarily
// keeps its place, one that is refused permanently fails, and none that may have been applied is
// reported as not applied (guarantee 4).

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { RaftbaseError } from '../../../../../lib/errors.ts'
import type { ApplyResult } from '../../../../../member/src/store/apply/state-machine.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { RequestForwarder } from '../../../../../member/src/store/node/requests/request-forwarder.ts'
import type { ProposeResult } from '../../../../../member/src/store/raft/ready.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import type { Forward } from '../../../../../member/src/store/transport/transport.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const [SELF, OTHER] = ['0000000000000001', '0000000000000002'] as [MemberId, MemberId]
const ORIGIN = '00000000000000aa'
const TAKEN: ProposeResult = { accepted: true, term: 1, firstIndex: 1 }

function scene() {
  const world = {
    result: TAKEN,
    disk: 'yes' as 'yes' | 'later' | 'no',
    isConnected: true,
    backlogBytes: 0,
    leader: SELF as MemberId | undefined,
  }
  const proposed: number[] = []
  const carried: number[][] = []
  const clock = new ManualTimers()
  const limits = { proposalsMax: 10, proposalBytesMax: 1000 }
  const proposals = new Proposals<ApplyResult>({ clock, limits })
  const carrier = new RequestForwarder({
    id: SELF,
    origin: ORIGIN,
    raft: {
      status: () => ({ term: 1, leader: world.leader }) as never,
      noteContact() {},
    },
    propose(batch) {
      if (world.result.accepted) proposed.push(...batch.map(([first]) => first!))
      return world.result
    },
    disk: { mayPropose: () => world.disk },
    transport: {
      sendToNode(_, message) {
        if (world.isConnected) carried.push((message as Forward).requests.map((r) => r.sequence))
        return world.isConnected
      },
      peerStatus: () => ({ connected: true, lastHeardMs: 0, backlogBytes: world.backlogBytes }),
    },
    proposals,
    clock,
    heartbeatMs: 100,
    batchBytesMax: 2,
  })
  const outcomes: string[] = []
  const add = (): void => {
    const place = outcomes.push('pending') - 1
    proposals
      .add({ data: Uint8Array.of(place + 1), timeoutMs: 100, read: () => 'done' })
      .then((outcome) => (outcomes[place] = outcome))
      .catch((error: unknown) => (outcomes[place] = (error as RaftbaseError).code))
  }
  return { world, proposed, carried, proposals, carrier, outcomes, add }
}

test('queued requests are proposed once, in order and in batches', () => {
  const { proposed, carrier, add } = scene()
  for (let i = 0; i < 5; i++) add()
  carrier.propose(SELF)
  carrier.propose(SELF)
  expect(proposed).toEqual([1, 2, 3, 4, 5])
})

test('requests are not forwarded while the connection to the leader has a backlog', () => {
  const { world, carried, carrier, add } = scene()
  Object.assign(world, { leader: OTHER, backlogBytes: 1024 * 1024 })
  add()
  carrier.propose(OTHER)
  expect(carried).toEqual([])
  world.backlogBytes--
  carrier.propose(OTHER)
  expect(carried).toEqual([[1]])
})

test.each([
  ['the core transfers leadership', { result: { accepted: false, reason: 'transferring' } }],
  ['the disk may be full for a moment only', { disk: 'later' }],
])('while %s, requests keep their places', (_, problem) => {
  const { world, proposed, carrier, outcomes, add } = scene()
  const before = { ...world }
  for (let i = 0; i < 3; i++) add()
  Object.assign(world, problem)
  carrier.propose(SELF)
  expect([proposed, outcomes]).toEqual([[], Array(3).fill('pending')])
  Object.assign(world, before)
  carrier.propose(SELF)
  expect(proposed).toEqual([1, 2, 3])
})

test.each([
  ['OVERLOADED', { result: { accepted: false, reason: 'overloaded' } }],
  ['NO_SPACE', { disk: 'no' }],
])(
  'a request that a leader cannot accept fails with %s, unless it may already be in a log',
  async (code, problem) => {
    const { world, carried, proposals, carrier, outcomes, add } = scene()
    add()
    world.leader = OTHER
    carrier.propose(OTHER)
    expect(carried).toEqual([[1]])
    // The connection is reopened, and this member leads by now.
    world.leader = SELF
    proposals.sendAgain(1)
    add()
    Object.assign(world, problem)
    carrier.propose(SELF)
    await setImmediate()
    expect(outcomes).toEqual(['pending', code])
  },
)

test('a request is not forwarded to a leader that the core has just given up', () => {
  const { world, carried, proposals, carrier, add } = scene()
  add()
  world.leader = undefined
  carrier.propose(OTHER)
  expect([carried, proposals.hasUnsent]).toEqual([[], true])
})

test('requests that cannot be sent to the leader wait and are sent later', () => {
  const { world, carried, proposals, carrier, add } = scene()
  for (let i = 0; i < 3; i++) add()
  world.leader = OTHER
  world.isConnected = false
  carrier.propose(OTHER)
  expect(proposals.hasUnsent).toBe(true)
  world.isConnected = true
  carrier.propose(OTHER)
  expect([carried, proposals.hasUnsent]).toEqual([[[1, 2], [3]], false])
})

test.each([
  ['overloaded', 'OVERLOADED'],
  ['noSpace', 'NO_SPACE'],
  ['transferring', 'pending'],
  ['notLeader', 'pending'],
] as const)(
  'a refusal as %s leaves the request %s, and a refusal for an earlier process is ignored',
  async (reason, expected) => {
    const { world, proposals, carrier, outcomes, add } = scene()
    add()
    world.leader = OTHER
    carrier.propose(OTHER)
    const refusal = { type: 'ForwardRefused', term: 1, sequences: [1], reason } as const
    carrier.onRefused({ ...refusal, origin: '00000000000000bb' })
    await setImmediate()
    expect(outcomes).toEqual(['pending'])
    carrier.onRefused({ ...refusal, origin: ORIGIN })
    await setImmediate()
    expect(outcomes).toEqual([expected])
    proposals.retryRefused()
    expect(proposals.hasUnsent).toBe(expected === 'pending')
  },
)
