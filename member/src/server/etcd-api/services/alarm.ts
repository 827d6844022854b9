// The Alarm method of etcd's Maintenance service lists, raises and disarms the cluster's alarms. A
// member whose own quota or disk is full also lists that as an alarm, which ends when its cause
// does.

import { invariant } from '../../../../../lib/assert.ts'
import { ALARM_LEVEL } from '../../../store/apply/request.ts'
import type { RaisedAlarm } from '../../../store/apply/state-machine.ts'
import { ROOT } from '../../../store/node/auth-node.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import {
  AlarmRequestAlarmAction as Action,
  type AlarmRequest,
  AlarmType,
  decodeAlarmRequest,
  writeAlarmResponse,
} from '../../../wire/maintenance.gen.ts'
import { idNumber } from './cluster.ts'
import { status } from '../../../net/grpc/status.ts'
import { type UnaryCall, unary } from '../unary.ts'

type AlarmCall = UnaryCall<AlarmRequest>

const STILL_FULL = status(
  'failedPrecondition',
  'etcdserver: not capable: the quota or the disk of this member is still full; its alarm ends by itself once there is room',
)
const NEEDS_LEVEL = status(
  'failedPrecondition',
  'etcdserver: not capable: raising an alarm needs version 0.2 on every member, and `raftbase finalize` after that',
)
const UNKNOWN = status('invalidArgument', 'etcdserver: unknown alarm or action')
const NAMES = ['NOSPACE', 'CORRUPT'] as const

export const alarm = unary<AlarmRequest>({
  decode: decodeAlarmRequest,
  begin(call) {
    const { action, alarm: type } = call.request
    const isKnown =
      Object.values<number>(Action).includes(action) &&
      Object.values<number>(AlarmType).includes(type)
    if (isKnown) call.read()
    else call.end(UNKNOWN)
  },
  confirmed(call, member) {
    const { action, memberID } = call.request
    if (action !== Action.GET && !call.authorize(ROOT)) return
    const name = NAMES.find((one) => AlarmType[one] === call.request.alarm)
    const memberId = memberID.toString(16).padStart(16, '0') as RaisedAlarm['memberId']
    if (action === Action.GET) {
      const listed = alarmsOf(member).filter((one) => name === undefined || one.alarm === name)
      respond(call, member, listed)
    } else if (name === undefined) respond(call, member, [])
    else if (action === Action.ACTIVATE) raise(call, member, { memberId, alarm: name })
    else disarm(call, member, { memberId, alarm: name })
  },
  applied(call, member, outcome) {
    invariant(outcome.type === 'alarm', 'an alarm was answered as something else')
    respond(call, member, outcome.alarms)
  },
})

/** Returns the cluster's alarms, plus this member's local alarms of other types. */
export function alarmsOf(member: ServingMember): readonly RaisedAlarm[] {
  const { alarms } = member.stateMachine
  const own = member.status().alarms.filter((name) => !alarms.has(name))
  return [...alarms.all, ...own.map((name) => ({ memberId: member.memberId, alarm: name }))]
}

function raise(call: AlarmCall, member: ServingMember, one: RaisedAlarm): void {
  member.firstLevel.wait(() => {
    if (member.stateMachine.level < ALARM_LEVEL) call.end(NEEDS_LEVEL)
    else call.write({ type: 'alarm', action: 'raise', ...one })
  })
}

function disarm(call: AlarmCall, member: ServingMember, one: RaisedAlarm): void {
  const matches = (other: RaisedAlarm): boolean =>
    other.memberId === one.memberId && other.alarm === one.alarm
  if (member.stateMachine.alarms.all.some(matches))
    call.write({ type: 'alarm', action: 'end', ...one })
  else if (alarmsOf(member).some(matches)) call.end(STILL_FULL)
  else respond(call, member, [])
}

function respond(call: AlarmCall, member: ServingMember, raised: readonly RaisedAlarm[]): void {
  const alarms = raised.map((one) => ({
    memberID: idNumber(one.memberId),
    alarm: AlarmType[one.alarm],
  }))
  const w = call.newResponse(member.stateMachine.store.revision)
  writeAlarmResponse(w, { header: undefined, alarms })
  call.respond(w)
}
