// A Ready is the core's only output. It says what to store, send and apply, and what has changed.
// The driver takes one Ready per event loop turn and reports its progress with advance(). It may
// take the next Ready while an earlier one is still being fsynced.

import type { PeerMessage } from '../../wire/raft-message.ts'
import type {
  Entry,
  HardState,
  Index,
  MemberId,
  SnapshotMeta,
  SoftState,
  Term,
} from '../../wire/raft-types.ts'
import type { TraceEvent } from './trace.ts'

export interface ReadState {
  readonly context: string
  /** The read is linearizable once the state machine has applied this index. */
  readonly index: Index
}

export interface Ready {
  /** Counts from 1, and is the value for `advance({ persisted })`. Readies are stored in order. */
  readonly number: number
  /** Set when leader or role changed since the last Ready. */
  readonly softState: SoftState | undefined
  /** Set when term, vote or commit changed since the last Ready. */
  readonly hardState: HardState | undefined
  /**
   * The entries to store after `snapshot`. If the first one has an index that was written before,
   * it truncates the log there.
   */
  readonly entries: readonly Entry[]
  /** A snapshot to install before the rest of this Ready. Its file is already durable. */
  readonly snapshot: SnapshotMeta | undefined
  /**
   * True if this Ready needs an fsync, because it has entries, a snapshot, or a new term or vote. A
   * new commit index needs one only if it commits a configuration change.
   */
  readonly mustSync: boolean
  /** These messages may be sent immediately. */
  readonly messages: readonly PeerMessage[]
  /**
   * These messages vouch for stored state, so they may be sent only once this Ready and all earlier
   * ones are durable.
   */
  readonly messagesAfterPersist: readonly PeerMessage[]
  /**
   * The entries to apply, in order. A majority has stored them, so they may be applied before this
   * member's own fsync.
   */
  readonly committedEntries: readonly Entry[]
  readonly readStates: readonly ReadState[]
  /**
   * The contexts of local reads that failed and should be retried, for example because the leader
   * changed or too many were pending.
   */
  readonly refusedReads: readonly string[]
  readonly trace: readonly TraceEvent[]
}

/** The driver's report to the core. No field ever decreases. */
export interface Progress {
  /** All Readies up to this number are durable. */
  readonly persisted?: number
  /** The state machine's applied index. Configuration changes up to it now take effect. */
  readonly applied?: Index
  /**
   * The core may discard entries up to this index, because a snapshot of the state machine can
   * replace them. It is at most `applied`.
   */
  readonly compacted?: Index
}

export type ProposeResult =
  | { readonly accepted: true; readonly term: Term; readonly firstIndex: Index }
  | { readonly accepted: false; readonly reason: ProposeRefusal }

export type ProposeRefusal =
  | 'notLeader'
  | 'transferring'
  | 'overloaded'
  | 'confChangePending'
  | 'confChangeInvalid'
  | 'notReady'

export interface Status {
  readonly id: MemberId
  readonly term: Term
  readonly leader: MemberId | undefined
  readonly role: SoftState['role']
  readonly committed: Index
  readonly applied: Index
  readonly firstIndex: Index
  readonly lastIndex: Index
  readonly persistedIndex: Index
  readonly transferTarget: MemberId | undefined
  /** The leader's view of each peer, excluding itself. It is empty in other roles. */
  readonly progress: readonly PeerProgress[]
}

export interface PeerProgress {
  readonly id: MemberId
  readonly state: 'probe' | 'replicate' | 'snapshot'
  readonly match: Index
  readonly next: Index
  readonly recentlyActive: boolean
  readonly learner: boolean
  readonly inflightMessages: number
}
