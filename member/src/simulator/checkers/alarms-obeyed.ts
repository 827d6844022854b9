// Checks that no member applies a request that a raised alarm forbids, or refuses a request because
// of an alarm that is not raised. The state hash already checks that members have the same alarms.

import type { SimMember } from '../member.ts'
import { type AppliedEntry, CheckFailure, type Checker } from './checker.ts'

const RULES = [
  { alarm: 'NOSPACE', refusal: 'spaceAlarm', forbidden: ['put', 'increment', 'leaseGrant'] },
  {
    alarm: 'CORRUPT',
    refusal: 'corrupt',
    forbidden: [
      'put',
      'touch',
      'increment',
      'expire',
      'leaseGrant',
      'deleteRange',
      'txn',
      'compaction',
      'leaseRevoke',
    ],
  },
]

export class AlarmsObeyed implements Checker {
  readonly name = 'alarms'

  onApplied(member: SimMember, { index, result, stateMachine }: AppliedEntry): void {
    if (result === undefined) return
    const { outcome } = result
    const what = outcome.type === 'refused' ? outcome.reason : outcome.type
    for (const { alarm, refusal, forbidden } of RULES) {
      const isRaised = stateMachine.alarms.all.some((one) => one.alarm === alarm)
      if (isRaised ? !forbidden.includes(what) : what !== refusal) continue
      throw new CheckFailure(
        this.name,
        `entry ${index} is ${what} on ${member.name}, ${isRaised ? 'with' : 'without'} ${alarm}`,
      )
    }
  }
}
