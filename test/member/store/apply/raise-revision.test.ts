// Tests the request that raises the revision: its feature level, its limit, and that it changes no
// key.

import { expect, test } from 'vitest'
import {
  encodeRequest,
  RAISED_REVISION_MAX,
  type RequestBody,
} from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const id = '0000000000000001' as MemberId
const CLUSTER = {
  members: [
    { id, name: 'n1', version: '0.2.0', level: 1, peerUrls: [], clientUrls: [], apiUrls: [] },
  ],
  confState: { voters: [id], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
}
const PUT = { type: 'put', key: Buffer.from('k'), value: Buffer.from('v') } as const
const FINALIZE = { type: 'finalize', level: 1, epoch: undefined } as const

const raise = (revision: number): RequestBody => ({ type: 'raiseRevision', revision })

/** Returns the store's revision after each request, or the reason why the request was refused. */
function story(...requests: RequestBody[]): (number | string)[] {
  const machine = new StateMachine(CLUSTER)
  return requests.map((request) => {
    const data = encodeRequest({ origin: id, sequence: 1, request })
    const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
    return outcome.type === 'refused' ? outcome.reason : machine.store.revision
  })
}

test('no revision is raised while members of 0.1 may come back', () => {
  expect(story(raise(100), PUT)).toEqual(['unsupported', 2])
})

test('writes continue above a raised revision, and a repeated raise changes nothing', () => {
  expect(story(FINALIZE, PUT, raise(100), PUT, raise(100), raise(0))).toEqual([
    1, 2, 100, 101, 101, 101,
  ])
})

test('a raise leaves revisions for later writes', () => {
  const highest = RAISED_REVISION_MAX
  expect(story(FINALIZE, raise(highest + 1), raise(highest), PUT)).toEqual([
    1,
    'future',
    highest,
    highest + 1,
  ])
})

test('no revision is raised under the alarm CORRUPT', () => {
  const alarm = { type: 'alarm', action: 'raise', memberId: id, alarm: 'CORRUPT' } as const
  expect(story(FINALIZE, alarm, raise(100))).toEqual([1, 1, 'corrupt'])
})
