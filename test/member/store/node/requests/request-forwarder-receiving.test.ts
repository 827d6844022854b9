// The requests that other members forward to a leader. One that was refused permanently is never
// applied (guarantee 4).

import { expect, test } from 'vitest'
import type { ApplyResult } from '../../../../../member/src/store/apply/state-machine.ts'
import { Proposals } from '../../../../../member/src/store/node/requests/proposals.ts'
import { RequestForwarder } from '../../../../../member/src/store/node/requests/request-forwarder.ts'
import type { RawNode } from '../../../../../member/src/store/raft/raw-node.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import type { Forward, NodeMessage } from '../../../../../member/src/store/transport/transport.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const [LEADER, PEER] = ['0000000000000001', '0000000000000002'] as [MemberId, MemberId]
const FORWARD: Forward = {
  type: 'Forward',
  term: 1,
  origin: '00000000000000aa',
  requests: [{ sequence: 7, data: new Uint8Array(1) }],
}

/** Returns a leader whose log and disk accept requests according to `state`. */
function scene() {
  const state = { hasRoom: true, hasSpace: true, isTransferring: false, proposedCount: 0 }
  const responses: NodeMessage[] = []
  const contacts: MemberId[] = []
  const clock = new ManualTimers()
  const raft = {
    status: () => ({ term: 1, role: 'leader' }),
    noteContact: (peer: MemberId) => contacts.push(peer),
    propose: () => {
      if (state.isTransferring) return { accepted: false, reason: 'transferring' }
      if (!state.hasRoom) return { accepted: false, reason: 'overloaded' }
      state.proposedCount++
      return { accepted: true, term: 1, firstIndex: state.proposedCount }
    },
  }
  const carrier = new RequestForwarder({
    id: LEADER,
    origin: '00000000000000bb',
    raft: raft as unknown as RawNode,
    propose: raft.propose as RawNode['propose'],
    disk: { mayPropose: () => (state.hasSpace ? 'yes' : 'no') },
    transport: {
      sendToNode: (_, message) => responses.push(message) > 0,
      peerStatus: () => ({ connected: true, lastHeardMs: 0 }),
    },
    proposals: new Proposals<ApplyResult>({
      clock,
      limits: { proposalsMax: 1, proposalBytesMax: 1 },
    }),
    clock,
    heartbeatMs: 100,
    batchBytesMax: 1000,
  })
  return { state, answers: responses, contacts, carrier }
}

test('forwarded requests count as contact with a follower only in the term of the leader', () => {
  const { contacts, carrier } = scene()
  carrier.onForward(PEER, { ...FORWARD, term: 0 })
  expect(contacts).toEqual([])
  carrier.onForward(PEER, { ...FORWARD, requests: [] })
  expect(contacts).toEqual([PEER])
})

test.each([
  ['overloaded', { hasRoom: false }],
  ['noSpace', { hasSpace: false }],
])('a request that was refused as %s is not proposed from a later copy', (reason, lack) => {
  const { state, answers: responses, carrier } = scene()
  Object.assign(state, lack)
  carrier.onForward(PEER, FORWARD)
  expect(responses).toMatchObject([{ type: 'ForwardRefused', reason, sequences: [7] }])
  Object.assign(state, { hasRoom: true, hasSpace: true })
  carrier.onForward(PEER, FORWARD)
  expect(state.proposedCount).toBe(0)
  carrier.onForward(PEER, { ...FORWARD, requests: [{ sequence: 8, data: new Uint8Array(1) }] })
  expect(state.proposedCount).toBe(1)
})

test('a request that arrived during a failed leadership transfer is proposed when it is resent', () => {
  const { state, answers: responses, carrier } = scene()
  state.isTransferring = true
  carrier.onForward(PEER, FORWARD)
  expect(responses).toMatchObject([{ type: 'ForwardRefused', reason: 'transferring' }])
  state.isTransferring = false
  carrier.onForward(PEER, FORWARD)
  expect(state.proposedCount).toBe(1)
})
