// RaftState holds all of the core's state and its outbox. The other modules (roles, election,
// replication, read-index, membership) are functions over it, and run one at a time. Code outside
// this directory sees only RawNode.

import type { Prng } from '../../../../lib/prng.ts'
import type { RaftConfig } from './config.ts'
import { isVoter } from './conf-change.ts'
import { RaftLog } from './log.ts'
import type { LogPosition } from './log.ts'
import type { PeerMessage } from '../../wire/raft-message.ts'
import { ReadRounds } from './read-rounds.ts'
import type { ReadState } from './ready.ts'
import type { TraceEvent } from './trace.ts'
import { Tracker } from './tracker.ts'
import { PeerWatermarks } from './peer-watermarks.ts'
import type {
  ConfState,
  Entry,
  HardState,
  Index,
  MemberId,
  Role,
  SnapshotMeta,
  Term,
} from '../../wire/raft-types.ts'

/**
 * The state that a member recovers from its disk. It is empty for a member that has yet to join.
 */
export interface InitialState {
  /**
   * The commit index is capped at the last entry, because it may have been stored without the
   * entries that it refers to.
   */
  readonly hardState: HardState
  /** The configuration at `applied`. */
  readonly confState: ConfState
  /** The state machine's applied index, which is at least `logStart.index`. */
  readonly applied: Index
  /** The position before the first entry: that of a snapshot, or index 0 and term 0. */
  readonly logStart: LogPosition
  /** Durable, consecutive entries. */
  readonly entries: readonly Entry[]
}

/** The output that accumulates for the next Ready. */
export interface Outbox {
  messages: PeerMessage[]
  messagesAfterPersist: PeerMessage[]
  snapshot: SnapshotMeta | undefined
  readStates: ReadState[]
  refusedReads: string[]
  trace: TraceEvent[]
}

export class RaftState {
  readonly id: MemberId
  readonly config: RaftConfig
  readonly prng: Prng
  readonly log: RaftLog
  readonly tracker: Tracker
  readonly watermarks = new PeerWatermarks()

  /** Invariant: the term never decreases. */
  term: Term
  /** Invariant: within a term, the vote changes at most once, from undefined. */
  vote: MemberId | undefined
  role: Role = 'follower'
  leader: MemberId | undefined
  confState: ConfState
  /**
   * The highest committed index on every member's disk, according to the last heartbeat. It
   * decreases when a member is added.
   */
  heldByAll: Index = 0

  /** Ticks since the start. */
  now = 0
  /** Ticks since this member last heard its leader, granted a vote or requested votes. */
  electionElapsed = 0
  /** The value of `electionElapsed` at which to campaign. Each role change randomizes it. */
  electionTimeout = 0
  heartbeatElapsed = 0
  /** True if the leader is unreachable or has resigned. It then no longer counts as heard. */
  leaderLost = false
  /**
   * Ticks until an early campaign. The countdown starts when the leader is lost, when a lost leader
   * is heard just once, or when a vote is refused to a candidate with an outdated log.
   */
  earlyCampaignTicks: number | undefined
  /** The leader of this term, if it was lost and has not been heard twice since. */
  suspect: MemberId | undefined
  /** The tick of the suspect's first message since it was lost. */
  suspectHeardAt: number | undefined
  readonly votes = new Map<MemberId, boolean>()
  /**
   * The votes of this member's timed-out election, and the configuration in which they count.
   * Invariant: the election belongs to the current term, and this member has never known a leader
   * of that term.
   */
  timedOutElection:
    | { readonly votes: Map<MemberId, boolean>; readonly confState: ConfState }
    | undefined
  /** The term and vote on disk. Messages of a later term wait for their fsync. */
  durableTerm: Term
  durableVote: MemberId | undefined

  // The following fields belong to the leader role.
  /** The index of the leader's no-op. The commit index is reliable once that entry commits. */
  termStart: Index = 0
  /** True if there are new entries or commits to send to the peers. */
  replicationDue = false
  uncommittedBytes = 0
  /** No further configuration change is proposed until this index is applied. */
  pendingConfIndex: Index = 0
  transfer: { readonly target: MemberId; readonly startedAt: number } | undefined

  readonly reads: ReadRounds
  /** A snapshot that was handed to the driver and is not yet applied. */
  pendingSnapshot: SnapshotMeta | undefined
  readyNumber = 0
  outbox: Outbox = emptyOutbox()

  constructor(options: {
    readonly config: RaftConfig
    readonly prng: Prng
    readonly initial: InitialState
  }) {
    const { config, prng, initial } = options
    const { hardState, logStart, entries, applied } = initial
    this.id = config.id
    this.config = config
    this.prng = prng
    const lastIndex = logStart.index + entries.length
    const committed = Math.max(applied, Math.min(hardState.commit, lastIndex))
    this.log = new RaftLog({ logStart, entries, committed, applied })
    this.term = hardState.term
    this.vote = hardState.vote
    this.durableTerm = hardState.term
    this.durableVote = hardState.vote
    this.confState = initial.confState
    this.tracker = new Tracker(config)
    this.tracker.configure(this.confState, { now: 0, lastIndex })
    this.reads = new ReadRounds(config.maxPendingReads)
  }

  /** True if this member is a voter and is not installing a snapshot. */
  get isPromotable(): boolean {
    return isVoter(this.confState, this.id) && this.pendingSnapshot === undefined
  }

  /** True if an undecided election is waiting for this member's vote to reach its disk. */
  get isStoringVote(): boolean {
    if (this.leader !== undefined || this.vote === undefined) return false
    return this.durableTerm !== this.term || this.durableVote !== this.vote
  }

  /**
   * True if this leader has committed an entry of its own term. Only then does it know the
   * cluster's commit index (§6.4).
   */
  get hasCommittedInTerm(): boolean {
    return this.role === 'leader' && this.log.committed >= this.termStart
  }

  /**
   * True if reads are waiting and a round can begin. `hasReady` must use this same condition, or
   * the driver would spin.
   */
  get canBeginRound(): boolean {
    return this.reads.hasWaiting && this.hasCommittedInTerm
  }

  trace(event: TraceEvent): void {
    this.outbox.trace.push(event)
  }

  send(message: PeerMessage): void {
    const { messages, messagesAfterPersist } = this.outbox
    if (!this.#mustWaitForFsync(message)) {
      messages.push(message)
      return
    }
    const last = messagesAfterPersist.at(-1)
    if (last !== undefined && supersedes(message, last)) messagesAfterPersist.pop()
    messagesAfterPersist.push(message)
  }

  /** True if `message` depends on state that is not yet on this member's disk. */
  #mustWaitForFsync(message: PeerMessage): boolean {
    switch (message.type) {
      case 'MsgPreVote':
      case 'MsgPreVoteResp':
        // A pre-vote is not binding.
        return false
      case 'MsgVote':
        return true
      case 'MsgVoteResp':
        return !message.reject || this.term > this.durableTerm
      case 'MsgAppResp':
        if (!message.reject && message.index > this.log.persisted) return true
        return this.term > this.durableTerm
      default:
        return this.term > this.durableTerm
    }
  }
}

export function emptyOutbox(): Outbox {
  return {
    messages: [],
    messagesAfterPersist: [],
    snapshot: undefined,
    readStates: [],
    refusedReads: [],
    trace: [],
  }
}

/** True if `message` is an acknowledgement that makes the acknowledgement `last` redundant. */
function supersedes(message: PeerMessage, last: PeerMessage): boolean {
  if (message.type !== 'MsgAppResp' || last.type !== 'MsgAppResp') return false
  if (message.reject || last.reject || message.to !== last.to) return false
  return message.term === last.term && message.index >= last.index
}
