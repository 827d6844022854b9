// The core's basic types: positions, entries, persistent and volatile state, and configurations.
// The names follow the Raft paper and etcd. Ranges are half-open: [low, high).

/** A 64-bit member ID as 16 lower-case hex digits. IDs are never reused. */
export type MemberId = string & { readonly __brand: 'MemberId' }

export type Term = number
export type Index = number

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader'

/**
 * A log entry. The `data` of a normal entry is opaque to the core, and is empty in a new leader's
 * no-op (§8).
 */
export interface Entry {
  readonly index: Index
  readonly term: Term
  readonly type: 'normal' | 'confChange'
  /** The log owns these bytes, which must not be modified. They are empty for `confChange`. */
  readonly data: Uint8Array
  /** Set exactly when type is `confChange`. */
  readonly change: ConfChange | undefined
}

/** The state that must be durable before any message that depends on it is sent. */
export interface HardState {
  readonly term: Term
  /** The candidate that this member voted for in `term`. */
  readonly vote: MemberId | undefined
  readonly commit: Index
}

export interface SoftState {
  readonly leader: MemberId | undefined
  readonly role: Role
}

/**
 * The configuration at an index. It is joint while `votersOutgoing` is not empty (§6). The arrays
 * are sorted.
 */
export interface ConfState {
  readonly voters: readonly MemberId[]
  /** The old voters of a joint configuration; empty otherwise. */
  readonly votersOutgoing: readonly MemberId[]
  readonly learners: readonly MemberId[]
  /** Voters of the outgoing half that become learners when the joint configuration is left. */
  readonly learnersNext: readonly MemberId[]
  /** True if the leader automatically leaves the joint configuration once it is applied. */
  readonly autoLeave: boolean
}

export interface ConfChangeSingle {
  readonly type: 'addVoter' | 'addLearner' | 'remove'
  readonly memberId: MemberId
}

/**
 * A configuration change, which takes effect when it is applied. Empty `changes` leave the joint
 * configuration.
 */
export interface ConfChange {
  readonly changes: readonly ConfChangeSingle[]
  /** `auto` uses joint consensus only when more than one voter changes; the others force it. */
  readonly transition: 'auto' | 'jointImplicit' | 'jointExplicit'
  /** Data for the state machine, such as names and URLs. It is opaque to the core. */
  readonly context: Uint8Array
}

/** Identifies a snapshot of the state after applying the log up to and including `index`. */
export interface SnapshotMeta {
  readonly index: Index
  readonly term: Term
  readonly confState: ConfState
}
