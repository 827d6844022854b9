// The interface of the simulator's checkers. A checker observes a run and throws CheckFailure at
// the first violation. Each checker has its own file and its own state, and sees only what members
// expose.

import type { DecodedRequest } from '../../store/apply/request.ts'
import type { ApplyResult, StateMachine } from '../../store/apply/state-machine.ts'
import type { PeerMessage } from '../../wire/raft-message.ts'
import type { Status } from '../../store/raft/ready.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { SimMember } from '../member.ts'
import type { Plan } from '../plan.ts'
import type { CompletedRequest } from '../workload.ts'
import type { Operation } from './history.ts'

export interface View {
  readonly plan: Plan
  readonly members: readonly SimMember[]
  /** The members that belong to the newest membership. */
  readonly current: readonly SimMember[]
  /** True if so many disks were lost that no quorum is left. Lagging members cannot catch up. */
  readonly isStuck: boolean
  readonly nowMs: number
  readonly nameOf: (id: MemberId) => string
}

/** An acknowledged membership change, with the epoch that the response carried. */
export interface AcknowledgedChange {
  readonly epoch: number
  readonly what: string
  readonly holds: (members: readonly string[]) => boolean
}

/** An acknowledged update of a peer URL, with the leader's applied index at that time. */
export interface AcknowledgedAddress {
  readonly member: SimMember
  readonly index: number
  readonly url: string
}

/** An entry that a member has applied. `result` is undefined if no client could receive one. */
export interface AppliedEntry {
  readonly index: number
  readonly term: number
  /** This is undefined if the entry is empty or malformed. */
  readonly decoded: DecodedRequest | undefined
  readonly result: ApplyResult | undefined
  /** The member's current state. */
  readonly stateMachine: Pick<StateMachine, 'store' | 'alarms' | 'auth' | 'durableBytes' | 'level'>
}

/** Something that a client has learned about its lease, or is about to do to it. */
export type LeaseEvent =
  /** From now on no other client uses this lease. */
  | { readonly type: 'granting'; readonly id: string }
  /** The lease's TTL may restart at any moment until the response arrives. */
  | { readonly type: 'renewing'; readonly id: string }
  /** The lease's TTL restarted in response to a request sent at `askedMs`. */
  | { readonly type: 'renewed'; readonly id: string; readonly askedMs: number }
  /** A member responded to a request sent at `askedMs` that the lease does not exist. */
  | { readonly type: 'lost'; readonly id: string; readonly askedMs: number }
  /** From now on the lease may disappear at any moment. */
  | { readonly type: 'revoking'; readonly id: string }

export interface Checker {
  /** The name that `caughtBy` in mutants.ts refers to. */
  readonly name: string
  /** A member sent a message, whether or not it arrives. */
  onMessage?(message: PeerMessage, view: View): void
  /** A member received a peer's message. `message` is undefined unless it is a Raft message. */
  onReceived?(from: SimMember, by: SimMember, view: View, message?: PeerMessage): void
  /** A member logged a line. */
  onLog?(
    member: SimMember,
    fields: Readonly<Record<string, unknown>>,
    message: string,
    view: View,
  ): void
  /** An event ran in this member. The member is running, and its core has this status. */
  onEvent?(member: SimMember, view: View, status: Status): void
  /** A member has loaded a state from its disk or from a snapshot, without applying entries. */
  onState?(state: Pick<StateMachine, 'appliedIndex' | 'leases' | 'store' | 'auth' | 'timeMs'>): void
  /** A member applied an entry. Entries follow in order from the state last passed to `onState`. */
  onApplied?(member: SimMember, entry: AppliedEntry, view: View): void
  /** A lease holder has learned something about its lease, or is about to act on it. */
  onLease?(event: LeaseEvent, view: View): void
  /** A change of membership was acknowledged. */
  onMembership?(change: AcknowledgedChange): void
  /** An update of a member's peer URL was acknowledged. */
  onAddress?(address: AcknowledgedAddress): void
  /** A member has responded that the feature level is at least `level`. */
  onFinalized?(level: number): void
  onResponse?(completed: CompletedRequest, view: View): void
  /**
   * The run is over. Every member that can run is running, and all have applied the same entries.
   */
  finish?(operations: readonly Operation[], view: View): void
}

type FrequentHook = 'onMessage' | 'onReceived' | 'onLog' | 'onEvent' | 'onApplied'

/**
 * Returns the named method of each checker that has it. Looking the method up on every checker for
 * every event would cost more than the checks themselves.
 */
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
