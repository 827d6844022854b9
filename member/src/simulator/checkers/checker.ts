// What every checker of the simulator is: it watches a run and throws CheckFailure at the first thing that must never be.
// One file each. A checker keeps what it needs itself; it sees members only through what they show.

import type { ApplyResult, StateMachine } from '../../apply/state-machine.ts'
import type { PeerMessage } from '../../raft/message.ts'
import type { Status } from '../../raft/ready.ts'
import type { MemberId } from '../../raft/types.ts'
import type { SimMember } from '../member.ts'
import type { Plan } from '../plan.ts'
import type { CompletedRequest } from '../workload.ts'
import type { Operation } from './history.ts'

export interface View {
  readonly plan: Plan
  readonly members: readonly SimMember[]
  /** Those that belong to the cluster by its newest membership. */
  readonly current: readonly SimMember[]
  /** So many disks were lost that nothing can be decided: who is behind stays so. */
  readonly isStuck: boolean
  readonly nowMs: number
  readonly nameOf: (id: MemberId) => string
}

/** A change of membership that was acknowledged, and the epoch that it was acknowledged with. */
export interface AcknowledgedChange {
  readonly epoch: number
  readonly what: string
  readonly holds: (members: readonly string[]) => boolean
}

/** A peer URL that the cluster was told of, and the applied index of the leader that said so. */
export interface AcknowledgedAddress {
  readonly member: SimMember
  readonly index: number
  readonly url: string
}

/** An entry as a member applied it; without a result where nobody could be told of one. */
export interface AppliedEntry {
  readonly index: number
  readonly term: number
  readonly result: ApplyResult | undefined
  /** As it is now. */
  readonly stateMachine: Pick<StateMachine, 'store' | 'alarms' | 'auth'>
}

/** What a client was told about its lease, or is about to do to it. */
export type LeaseEvent =
  /** Nobody else touches this lease from now on. */
  | { readonly type: 'granting'; readonly id: string }
  /** Its time may begin anew at any moment, until the answer is there. */
  | { readonly type: 'renewing'; readonly id: string }
  /** Its time began anew, as a client had asked at `askedMs`. */
  | { readonly type: 'renewed'; readonly id: string; readonly askedMs: number }
  /** A member that was asked at `askedMs` said that it does not exist. */
  | { readonly type: 'lost'; readonly id: string; readonly askedMs: number }
  /** From now on it may be gone at any moment. */
  | { readonly type: 'revoking'; readonly id: string }

export interface Checker {
  /** As `caughtBy` in mutants.ts names it. */
  readonly name: string
  /** A member sent a message, whether or not it arrives. */
  onMessage?(message: PeerMessage, view: View): void
  /** A message of one member is taken in by another; undefined: not one of the core. */
  onReceived?(from: SimMember, by: SimMember, view: View, message?: PeerMessage): void
  /** A member's log said something. */
  onLog?(
    member: SimMember,
    fields: Readonly<Record<string, unknown>>,
    message: string,
    view: View,
  ): void
  /** Something happened in this member; it is running, and its core has this status. */
  onEvent?(member: SimMember, view: View, status: Status): void
  /** This member has a state that it was not seen to come to: from its disk, or from a snapshot. */
  onState?(state: Pick<StateMachine, 'appliedIndex' | 'leases' | 'store' | 'auth'>): void
  /** This member applied an entry, in order from the state on that `onState` told last. */
  onApplied?(member: SimMember, entry: AppliedEntry, view: View): void
  /** Somebody who holds a lease was told something. */
  onLease?(event: LeaseEvent, view: View): void
  /** A change of membership was acknowledged. */
  onMembership?(change: AcknowledgedChange): void
  /** A member is reached elsewhere by an acknowledged call. */
  onAddress?(address: AcknowledgedAddress): void
  /** Somebody was told that the feature level is this, or higher. */
  onFinalized?(level: number): void
  onResponse?(completed: CompletedRequest, view: View): void
  /** The run is over: all that can run do, and have applied the same. */
  finish?(operations: readonly Operation[], view: View): void
}

type FrequentHook = 'onMessage' | 'onReceived' | 'onLog' | 'onEvent' | 'onApplied'

/** This method of each checker that has it. Asking all of them at every event would cost more than the checks do. */
export function hooksOf<Name extends FrequentHook>(
  checkers: readonly Checker[],
  name: Name,
): readonly NonNullable<Checker[Name]>[] {
  return checkers.flatMap((checker) => checker[name]?.bind(checker) ?? []) as NonNullable<
    Checker[Name]
  >[]
}

export class CheckFailure extends Error {
  readonly checker: string

  constructor(checker: string, what: string) {
    super(what)
    this.checker = checker
  }
}
