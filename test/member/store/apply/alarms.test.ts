// Tests alarms in the replicated state: their feature level, their limit, snapshots and restores.

import { expect, test } from 'vitest'
import { type AlarmChange, ALARMS_MAX } from '../../../../member/src/store/apply/alarms.ts'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const idOf = (n: number): MemberId => String(n).padStart(16, '0') as MemberId
const URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const CLUSTER = {
  members: [{ id: idOf(1), name: 'n1', version: '0.2.0', level: 1, ...URLS }],
  confState: {
    voters: [idOf(1)],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  },
}
const PUT = { type: 'put', key: Buffer.from('k'), value: Buffer.from('v') } as const

function apply(machine: StateMachine, request: RequestBody): string {
  const data = encodeRequest({ origin: idOf(9), sequence: 1, request })
  const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
  return outcome.type === 'refused' ? outcome.reason : 'done'
}

function change(
  action: AlarmChange['action'],
  n: number,
  alarm: AlarmChange['alarm'] = 'NOSPACE',
): RequestBody {
  return { type: 'alarm', action, memberId: idOf(n), alarm }
}

function finalized(): StateMachine {
  const machine = new StateMachine(CLUSTER)
  apply(machine, { type: 'finalize', level: 1, epoch: undefined })
  return machine
}

test('no alarm is raised while members of 0.1 may come back', () => {
  const machine = new StateMachine(CLUSTER)
  expect([apply(machine, change('raise', 1)), apply(machine, PUT)]).toEqual(['unsupported', 'done'])
})

test('writes resume only when the last alarm is cleared', () => {
  const machine = finalized()
  const requests = [
    change('refuseWrite', 1),
    change('raise', 2),
    change('end', 2),
    PUT,
    change('end', 1),
    PUT,
  ]
  expect(requests.map((one) => apply(machine, one)).join()).toBe(
    'spaceAlarm,done,done,spaceAlarm,done,done',
  )
})

test('the number of alarms stays limited as they are raised and cleared', () => {
  const machine = finalized()
  for (let n = 0; n < ALARMS_MAX; n++) apply(machine, change('raise', n))
  for (let n = ALARMS_MAX; n < 4 * ALARMS_MAX; n++) {
    expect(apply(machine, change('raise', n))).toBe('tooManyAlarms')
    apply(machine, change('end', n - ALARMS_MAX))
    expect(apply(machine, change('raise', n))).toBe('done')
  }
})

test('a snapshot keeps alarms, and a new cluster that is restored from it has none', () => {
  const machine = finalized()
  apply(machine, change('raise', 2, 'CORRUPT'))
  apply(machine, change('raise', 2))
  const restorer = new StateMachineRestorer()
  for (const chunk of machine.capture().chunks()) restorer.addChunk(chunk)
  const restored = restorer.finish()
  expect(restored.alarms.all).toEqual([
    { memberId: idOf(2), alarm: 'CORRUPT' },
    { memberId: idOf(2), alarm: 'NOSPACE' },
  ])
  expect(apply(restored, PUT)).toBe('corrupt')
  expect(
    apply(restored.forNewCluster({ ...CLUSTER, raiseRevisionBy: 0, compacts: false }), PUT),
  ).toBe('done')
})
