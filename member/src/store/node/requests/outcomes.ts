// Translates the outcome of a request into the results and errors that front ends use.

import { RaftbaseError, type ErrorCode } from '../../../../../lib/errors.ts'
import { invariant, unreachable } from '../../../../../lib/assert.ts'
import type {
  ApplyOutcome,
  ApplyRefusal,
  ApplyResult,
  IncrementResult,
  StateMachine,
  TouchResult,
} from '../../apply/state-machine.ts'
import type { AuthRefusal } from '../../auth/auth-store.ts'
import type { RangeResult, Refusal, TxnResult } from '../../mvcc/store.ts'
import type { ForwardRefused } from '../../transport/transport.ts'
import type {
  CompactionResult,
  DeleteResult,
  FinalizeResult,
  GetResult,
  PutResult,
} from '../types.ts'
import { checkOverdue, type Reader } from '../time/overdue.ts'
import { COUNTER_REFUSALS } from '../../../wire/counter.ts'
import { DISPOSABLE_REFUSALS } from '../../../wire/disposable.ts'
import type { NodeSettings } from '../settings.ts'
import { compactsAtQuota } from '../status.ts'

const AUTH_REFUSALS = {
  userEmpty: ['UNAUTHENTICATED', 'authentication is on, and the request names no user'],
  invalidToken: ['UNAUTHENTICATED', 'the token is unknown or has expired: log in again'],
  authFailed: ['UNAUTHENTICATED', 'the user name or the password is wrong'],
  noPassword: ['UNAUTHENTICATED', 'the user has no password, and is known by a certificate only'],
  oldRevision: ['UNAUTHENTICATED', 'users or roles have changed since the login: log in again'],
  authNotEnabled: ['UNAUTHENTICATED', 'authentication is off: nobody needs to log in'],
  cannotSign: ['UNAUTHENTICATED', 'this member has no private key to sign a token with'],
  permissionDenied: ['PERMISSION_DENIED', 'the roles of the user do not allow the request'],
  userNotFound: ['PERMISSION_DENIED', 'there is no such user'],
  rootUserMissing: ['INVALID_ARGUMENT', 'there is no user root'],
  rootRoleMissing: ['INVALID_ARGUMENT', 'the user root does not have the role root'],
  userExists: ['INVALID_ARGUMENT', 'the user already exists'],
  roleEmpty: ['INVALID_ARGUMENT', 'the name of the role is empty'],
  roleExists: ['INVALID_ARGUMENT', 'the role already exists'],
  roleNotFound: ['INVALID_ARGUMENT', 'there is no such role'],
  roleNotGranted: ['INVALID_ARGUMENT', 'the user does not have the role'],
  permissionNotGranted: ['INVALID_ARGUMENT', 'the role does not have the permission'],
  invalidAuthChange: [
    'INVALID_ARGUMENT',
    'root must keep its permissions, and a range must have a key',
  ],
  authFull: ['NO_SPACE', 'the cluster has reached its limit on users, roles and permissions'],
} as const satisfies Record<AuthRefusal, readonly [ErrorCode, string]>

const REFUSALS = {
  ...AUTH_REFUSALS,
  keyNotProvided: ['INVALID_ARGUMENT', 'the key is missing'],
  invalidSortOption: ['INVALID_ARGUMENT', 'the sort option is not known'],
  valueProvided: [
    'INVALID_ARGUMENT',
    'the request gives a value but also asks to keep the current one',
  ],
  leaseProvided: [
    'INVALID_ARGUMENT',
    'the request gives a lease but also asks to keep the current one',
  ],
  keyNotFound: ['INVALID_ARGUMENT', 'there is no such key whose value or lease could be kept'],
  tooManyOps: ['INVALID_ARGUMENT', 'the transaction has too many operations'],
  duplicateKey: ['INVALID_ARGUMENT', 'the transaction writes one key twice'],
  compacted: ['REVISION_COMPACTED', 'the revision has been compacted'],
  future: ['REVISION_FUTURE', 'the store has not reached the revision yet'],
  leaseNotFound: ['INVALID_ARGUMENT', 'there is no such lease'],
  noSpace: [
    'NO_SPACE',
    'the store has no space for the write: delete keys that are not needed, or raise -quota-backend-bytes',
  ],
  tooLarge: ['REQUEST_TOO_LARGE', 'a key or a value is larger than any store can hold'],
  unsupported: [
    'INTERNAL',
    'the request needs a feature level that the cluster has not been raised to',
  ],
  levelTooHigh: ['LEVEL_UNSUPPORTED', 'a member does not support the feature level'],
  epochDiffers: ['MEMBERSHIP_CONFLICT', 'the membership has changed since the expected epoch'],
  memberNotFound: ['MEMBER_REMOVED', 'the member does not belong to the cluster'],
  leaseExists: ['INVALID_ARGUMENT', 'a lease with this id already exists'],
  tooManyLeases: ['OVERLOADED', 'the cluster has reached the maximum number of leases'],
  corrupt: [
    'CLUSTER_CORRUPT',
    'the alarm CORRUPT is raised: find out which members hold the correct data before you replace any or run `etcdctl alarm disarm`',
  ],
  spaceAlarm: [
    'NO_SPACE',
    'the alarm NOSPACE is raised: compact the history or delete keys, then run `etcdctl alarm disarm`',
  ],
  tooManyAlarms: ['OVERLOADED', 'the cluster has reached the maximum number of alarms'],
  invalidTtl: [
    'INVALID_ARGUMENT',
    'the time to live must be between 1 ms and 9,000,000,000 seconds',
  ],
  unknownClass: ['INVALID_ARGUMENT', DISPOSABLE_REFUSALS.unknownClass],
  exceedsClass: ['NO_SPACE', DISPOSABLE_REFUSALS.exceedsClass],
  fenceLost: ['LOCK_LOST', 'the lock that guards the write is no longer held'],
  notCounter: ['INVALID_ARGUMENT', COUNTER_REFUSALS.notCounter],
  counterOverflow: ['INVALID_ARGUMENT', COUNTER_REFUSALS.counterOverflow],
} as const satisfies Record<ApplyRefusal, readonly [ErrorCode, string]>

export function putResult({ outcome }: ApplyResult): PutResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'put', 'a put was answered as something else', { type: outcome.type })
  const { revision, version, createRevision } = outcome.put
  return { revision, version, createRevision }
}

export function txnResult({ outcome }: ApplyResult): TxnResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'txn', 'a transaction was answered as something else', {
    type: outcome.type,
  })
  return outcome.txn
}

export function touchResult({ outcome }: ApplyResult): TouchResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'touch', 'a touch has another outcome', { type: outcome.type })
  return outcome
}

export function incrementResult({ outcome }: ApplyResult): IncrementResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'increment', 'an increment has another outcome', {
    type: outcome.type,
  })
  return outcome
}

export function deleteResult({ outcome }: ApplyResult): DeleteResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'deleteRange', 'a delete was answered as something else', {
    type: outcome.type,
  })
  const { revision, deleted } = outcome.delete
  return { revision, deleted }
}

export function compactionResult({ outcome }: ApplyResult): CompactionResult {
  mustBeDone(outcome)
  invariant(outcome.type === 'compaction', 'a compaction was answered as something else', {
    type: outcome.type,
  })
  return { revision: outcome.revision }
}

/** The log index of a login. */
export function loginIndex({ outcome }: ApplyResult): number {
  mustBeDone(outcome)
  invariant(outcome.type === 'login', 'a login was answered as something else', {
    type: outcome.type,
  })
  return outcome.token.index
}

/** The error reveals nothing about the store. */
export function authError(reason: AuthRefusal): RaftbaseError {
  const [code, message] = AUTH_REFUSALS[reason]
  return new RaftbaseError(code, message, { details: { reason } })
}

/**
 * Returns the highest feature level that all members support. Throws NOT_READY on a joining member
 * that does not know the members yet.
 */
export function commonLevel({ members, commonLevel: level }: StateMachine): number {
  if (members.size > 0) return level
  throw new RaftbaseError('NOT_READY', "this member has not received the cluster's membership yet")
}

/**
 * The error names the members that lack the level. `stateMachine` is the state right after the
 * request.
 */
export function finalizeResult(
  { outcome }: ApplyResult,
  { membershipEpoch: epoch, members }: StateMachine,
  level: number,
): FinalizeResult {
  if (outcome.type === 'refused' && outcome.reason === 'levelTooHigh') {
    const old = [...members.values()].filter((member) => member.level < level)
    throw new RaftbaseError('LEVEL_UNSUPPORTED', 'a member does not support the feature level', {
      details: { level, epoch, members: old.map(({ id, name }) => (name === '' ? id : name)) },
    })
  }
  if (outcome.type === 'refused' && outcome.reason === 'epochDiffers') {
    const details = { epoch }
    throw new RaftbaseError(
      'MEMBERSHIP_CONFLICT',
      'the membership has changed since the expected epoch',
      {
        details,
      },
    )
  }
  return { level: finalizedLevel({ outcome }), epoch }
}

/** Throws if the level could not be raised. */
export function finalizedLevel({ outcome }: Pick<ApplyResult, 'outcome'>): number {
  mustBeDone(outcome)
  invariant(outcome.type === 'finalize', 'a finalize was answered as something else', {
    type: outcome.type,
  })
  return outcome.level
}

/** Reads one key from the state as it is. Throws as `rangeResult` and `checkOverdue` do. */
export function getResult(
  member: Reader,
  request: { readonly key: Uint8Array; readonly revision?: number },
): GetResult {
  const { kvs: records, ...result } = rangeResult(member.stateMachine.store.range(request))
  checkOverdue(member, request, records)
  return { revision: result.revision, kv: records.length === 0 ? undefined : records.at(0) }
}

/** Throws INVALID_ARGUMENT, REVISION_COMPACTED or REVISION_FUTURE. */
export function rangeResult(result: RangeResult | Refusal): RangeResult {
  if (!result.ok) throw refused(result.reason, result)
  return result
}

export function mustBeDone(
  outcome: ApplyOutcome,
): asserts outcome is Exclude<ApplyOutcome, { type: 'refused' }> {
  if (outcome.type === 'refused') throw refused(outcome.reason, outcome)
}

function refused(
  reason: ApplyRefusal,
  { revision, compactRevision }: { readonly revision: number; readonly compactRevision: number },
): RaftbaseError {
  if (reason in AUTH_REFUSALS) return authError(reason as AuthRefusal)
  const [code, message] = REFUSALS[reason]
  return new RaftbaseError(code, message, {
    details: { reason, revision, compactRevision },
  })
}

/** The write was definitely not applied. A compaction frees space. */
export function historyFull(
  stateMachine: StateMachine,
  settings: Pick<NodeSettings, 'compactAtQuota'>,
): RaftbaseError {
  const { revision, compactRevision } = stateMachine.store
  const message = compactsAtQuota(stateMachine, settings)
    ? 'keys and leases fill the quota, and too little history is left to compact: delete keys, revoke unused leases, or raise -quota-backend-bytes'
    : `keys and their history fill the quota: compact the history (raftbase compaction ${revision}), set -compact-at-quota to do that automatically, revoke unused leases, or raise -quota-backend-bytes`
  return new RaftbaseError('NO_SPACE', message, {
    details: { reason: 'history', revision, compactRevision },
  })
}

/** The write was definitely not applied, and durable writes still succeed. */
export function disposableHistoryFull({ store }: StateMachine): RaftbaseError {
  const { revision, compactRevision } = store
  const message = `disposable writes are refused, because their history would take the space of durable keys: set -compact-at-quota, or compact the history (raftbase compaction ${revision})`
  return new RaftbaseError('NO_SPACE', message, {
    details: { reason: 'disposableHistory', revision, compactRevision },
  })
}

export function deadlinesUnsupported(): RaftbaseError {
  return new RaftbaseError(
    'LEVEL_UNSUPPORTED',
    'deadlines and counters need feature level 3: upgrade and start every member, then run `raftbase finalize`',
  )
}

export function overloaded(): RaftbaseError {
  return new RaftbaseError('OVERLOADED', 'the leader has too many uncommitted entries')
}

export function noSpace(): RaftbaseError {
  return new RaftbaseError(
    'NO_SPACE',
    "no space on the leader's disk: free some there, or enlarge the volume; writes then resume automatically",
  )
}

/** Returns the error with which a forwarded request fails, or undefined if it should be retried. */
export function refusalOf(reason: ForwardRefused['reason']): RaftbaseError | undefined {
  switch (reason) {
    case 'overloaded':
      return overloaded()
    case 'noSpace':
      return noSpace()
    case 'notLeader':
    case 'transferring':
      return undefined
    default:
      return unreachable(reason)
  }
}
