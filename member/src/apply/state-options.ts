// The input of a new state machine: the members of a new cluster, or a restored state.

import type { AuthState } from '../auth/auth-store.ts'
import type { LeaseGrant } from '../lease/lessor.ts'
import type { Store } from '../mvcc/store.ts'
import type { ConfState, MemberId } from '../raft/types.ts'
import type { RaisedAlarm } from './alarms.ts'
import type { MemberRecord } from './request.ts'
import type { RestoredTime } from './time-state.ts'

export interface StateMachineOptions {
  readonly members: readonly MemberRecord[]
  /** Invariant: names exactly the members that have a record. */
  readonly confState: ConfState
  /** Without this, the state is empty and at index 0. */
  readonly restored?: RestoredPosition
  /** The highest feature level that this program supports. Tests override it. */
  readonly knownLevel?: number
}

interface RestoredPosition extends RestoredTime {
  readonly store: Store
  readonly index: number
  readonly term: number
  readonly membershipEpoch: number
  readonly removed: readonly MemberId[]
  readonly level: number
  readonly leases: readonly LeaseGrant[]
  readonly alarms?: readonly RaisedAlarm[]
  readonly auth?: AuthState | undefined
}
