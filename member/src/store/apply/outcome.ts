// The outcome of applying a request, which is the same on all members.

import type { AuthRefusal, Principal, Token } from '../auth/auth-store.ts'
import type { LeaseGrant } from '../lease/lessor.ts'
import type { DeleteResult, PutResult, RefusalReason, TxnResult } from '../mvcc/store.ts'
import type { ConfState } from '../../wire/raft-types.ts'
import type { RaisedAlarm } from './alarms.ts'

export type ApplyRefusal =
  | RefusalReason
  | AuthRefusal
  /** The write would exceed the quota that the request carries. Nothing has changed. */
  | 'noSpace'
  /** A key or value is longer than any store can hold. */
  | 'tooLarge'
  /** The request is unknown at the cluster's feature level. */
  | 'unsupported'
  /** A member does not understand the feature level. */
  | 'levelTooHigh'
  /** The membership has changed since the request was made. */
  | 'epochDiffers'
  | 'memberNotFound'
  | 'leaseExists'
  | 'tooManyLeases'
  /** The alarm CORRUPT is raised. */
  | 'corrupt'
  /** The alarm NOSPACE is raised. */
  | 'spaceAlarm'
  | 'tooManyAlarms'
  /** A TTL or deadline is out of range, or a put has both. */
  | 'invalidTtl'
  /** A write names a disposable class that does not exist. */
  | 'unknownClass'
  /** A disposable write is larger than the whole limit of its class. */
  | 'exceedsClass'
  /** The key of the request's fence is gone, or has been created again. */
  | 'fenceLost'
  | 'notCounter'
  | 'counterOverflow'

export interface LogPosition {
  readonly index: number
  readonly term: number
}

export interface TouchResult {
  /** The store's revision afterwards. */
  readonly revision: number
  /** The key's new deadline, or 0 if the key is missing or past its deadline. */
  readonly deadlineMs: number
  /** The cluster time of the entry. */
  readonly timeMs: number
}

export interface IncrementResult {
  readonly revision: number
  readonly value: number
  /** The counter's deadline, or 0 without one. */
  readonly deadlineMs: number
  /** The lease that the key had and keeps, or ''. */
  readonly lease: string
  /** The cluster time of the entry. */
  readonly timeMs: number
}

export interface BatchOutcome {
  readonly type: 'batch'
  /** These are encoded as `KeptBatch.results`, or undefined if they are not kept for this caller. */
  readonly results: Uint8Array | undefined
  /** Only the first copy of a batch has these. A write that its proposer refused has none. */
  readonly outcomes: readonly (ApplyOutcome | undefined)[] | undefined
}

export type ApplyOutcome =
  | BatchOutcome
  | { readonly type: 'sessionOpened'; readonly session: number }
  /** No batch of the session was applied within `idleMs`. */
  | { readonly type: 'sessionForgotten'; readonly idleMs: number }
  | { readonly type: 'put'; readonly put: PutResult }
  | { readonly type: 'deleteRange'; readonly delete: DeleteResult }
  | { readonly type: 'txn'; readonly txn: TxnResult }
  | ({ readonly type: 'touch' } & TouchResult)
  | ({ readonly type: 'increment' } & IncrementResult)
  /** `hasMore` is true if the batch was full and left keys that are due. */
  | { readonly type: 'expire'; readonly deleted: number; readonly hasMore: boolean }
  /** `revision` is the store's revision, which a compaction does not change. */
  | { readonly type: 'compaction'; readonly revision: number }
  /** The store's revision afterwards. */
  | { readonly type: 'trimHistory'; readonly revision: number }
  | { readonly type: 'raiseRevision'; readonly revision: number }
  | { readonly type: 'memberAttributes' }
  /** The feature level afterwards. */
  | { readonly type: 'finalize'; readonly level: number }
  | { readonly type: 'confChange'; readonly confState: ConfState }
  | ({
      readonly type: 'leaseGrant'
      readonly revision: number
      readonly caller?: Principal | undefined
    } & LeaseGrant)
  /** `revision` is the store's revision after the lease's keys were deleted. */
  | { readonly type: 'leaseRevoke'; readonly id: string; readonly revision: number }
  /** `alarms` lists the alarms that were raised or cleared. */
  | { readonly type: 'alarm'; readonly alarms: readonly RaisedAlarm[] }
  /** A user or role has changed, or authentication was turned on or off. */
  | { readonly type: 'auth' }
  | LoginOutcome
  | { readonly type: 'tokens'; readonly renewed: readonly Token[] }
  /** Nothing has changed. The revisions are the store's at that time. */
  | {
      readonly type: 'refused'
      readonly reason: ApplyRefusal
      readonly revision: number
      readonly compactRevision: number
    }

export interface LoginOutcome {
  readonly type: 'login'
  readonly token: Token
  /** If this is false, the token is not part of the state, and each member must remember it. */
  readonly isReplicated: boolean
  /** The term and the cluster time of the login's entry. */
  readonly term: number
  readonly timeMs: number
}

export interface ApplyResult {
  /** The process that waits for the result, if it is still running. */
  readonly origin: string
  readonly sequence: number
  readonly outcome: ApplyOutcome
}
