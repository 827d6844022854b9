// Clearing the NOSPACE alarm also clears the member's own report: it forgets the writes that it
// refused for lack of space.

import { expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const NO_OTHERS = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const QUOTA_BYTES = 10_000

test('a store that refused a large write is full until the alarm is cleared, and again after the next', () => {
  const machine = new StateMachine({
    members: [{ id: ID, name: 'n1', version: '0.2.0', level: 1, ...URLS }],
    confState: { voters: [ID], ...NO_OTHERS },
  })
  const isFullAfter = (request: RequestBody): boolean => {
    const data = encodeRequest({ origin: ID, sequence: 1, quotaBytes: QUOTA_BYTES, request })
    machine.applyNormal(machine.appliedIndex + 1, 1, data)
    return machine.isFull(QUOTA_BYTES)
  }
  const large = { type: 'put', key: Buffer.from('k'), value: Buffer.alloc(6000) } as const
  const alarm = { type: 'alarm', memberId: ID, alarm: 'NOSPACE' } as const
  isFullAfter({ type: 'finalize', level: 1, epoch: undefined })
  expect(isFullAfter(large)).toBe(false)
  for (let round = 0; round < 2; round++) {
    expect(isFullAfter(large)).toBe(true)
    expect(isFullAfter({ ...alarm, action: 'raise' })).toBe(true)
    expect(isFullAfter({ ...alarm, action: 'end' })).toBe(false)
  }
})
