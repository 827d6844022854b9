// What becomes of a request when it is applied. It is the same on all members.

import type { AuthRefusal, Caller } from '../auth/auth-store.ts'
import type { LeaseGrant } from '../lease/lessor.ts'
import type { DeleteResult, PutResult, RefusalReason, TxnResult } from '../mvcc/store.ts'
import type { ConfState } from '../raft/types.ts'
import type { RaisedAlarm } from './alarms.ts'
import type { Login } from './request.ts'

export type ApplyRefusal =
  | RefusalReason
  | AuthRefusal
  /** Over the quota the request carries; nothing changed. */
  | 'noSpace'
  /** A key or value longer than any store can hold. */
  | 'tooLarge'
  /** No request that this cluster has been raised to. */
  | 'unsupported'
  /** A member does not understand the feature level. */
  | 'levelTooHigh'
  /** The membership is another one by now. */
  | 'epochDiffers'
  | 'memberNotFound'
  | 'leaseExists'
  | 'tooManyLeases'
  /** The alarm CORRUPT is raised. */
  | 'corrupt'
  /** The alarm NOSPACE is raised. */
  | 'spaceAlarm'
  | 'tooManyAlarms'

export interface LogPosition {
  readonly index: number
  readonly term: number
}

export type ApplyOutcome =
  | { readonly type: 'put'; readonly put: PutResult }
  | { readonly type: 'deleteRange'; readonly delete: DeleteResult }
  | { readonly type: 'txn'; readonly txn: TxnResult }
  /** The store's revision, which a compaction leaves alone. */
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
      readonly caller?: Caller | undefined
    } & LeaseGrant)
  /** With the revision after all of its keys are gone. */
  | { readonly type: 'leaseRevoke'; readonly id: string; readonly revision: number }
  /** What was raised or ended. */
  | { readonly type: 'alarm'; readonly alarms: readonly RaisedAlarm[] }
  /** Users, roles or whether they are asked for. */
  | { readonly type: 'auth' }
  /** With the position of its entry. */
  | ({ readonly type: 'login'; readonly caller: Caller } & Login & LogPosition)
  /** Nothing changed. The store's revisions at the time. */
  | {
      readonly type: 'refused'
      readonly reason: ApplyRefusal
      readonly revision: number
      readonly compactRevision: number
    }

export interface ApplyResult {
  /** Who waits for it, if still there. */
  readonly origin: string
  readonly sequence: number
  readonly outcome: ApplyOutcome
}
