// Checks that no member applies a request that a raised alarm forbids, or refuses a request because
// of an alarm that is not raised. The state hash already checks that members have the same alarms.

import type { RequestBody } from '../../store/apply/request.ts'
import type { SimMember } from '../member.ts'
import { type AppliedEntry, CheckFailure, type Checker } from './checker.ts'

const RULES = [
  { alarm: 'NOSPACE', refusal: 'spaceAlarm' },
  { alarm: 'CORRUPT', refusal: 'corrupt' },
] as const

type Alarms = readonly (typeof RULES)[number]['alarm'][]

/** This repeats the rules of the members on purpose, so that it can find a mistake in them. */
const FORBIDDEN_UNDER: Readonly<Record<string, Alarms>> = {
  put: ['NOSPACE', 'CORRUPT'],
  increment: ['NOSPACE', 'CORRUPT'],
  leaseGrant: ['NOSPACE', 'CORRUPT'],
  txn: ['CORRUPT'],
  touch: ['CORRUPT'],
  deleteRange: ['CORRUPT'],
  expire: ['CORRUPT'],
  compaction: ['CORRUPT'],
  trimHistory: ['CORRUPT'],
  raiseRevision: ['CORRUPT'],
  leaseRevoke: ['CORRUPT'],
  batch: [],
  memberAttributes: [],
  finalize: [],
  alarm: [],
  auth: [],
  login: [],
  tokens: [],
} satisfies Record<RequestBody['type'], Alarms>

export class AlarmsObeyed implements Checker {
  readonly name = 'alarms'

  onApplied(member: SimMember, { index, result, stateMachine }: AppliedEntry): void {
    if (result === undefined) return
    const { outcome } = result
    const what = outcome.type === 'refused' ? outcome.reason : outcome.type
    const forbidding = FORBIDDEN_UNDER[outcome.type] ?? []
    for (const { alarm, refusal } of RULES) {
      const isRaised = stateMachine.alarms.all.some((one) => one.alarm === alarm)
      if (isRaised ? !forbidding.includes(alarm) : what !== refusal) continue
      throw new CheckFailure(
        this.name,
        `entry ${index} is ${what} on ${member.name}, ${isRaised ? 'with' : 'without'} ${alarm}`,
      )
    }
  }
}
