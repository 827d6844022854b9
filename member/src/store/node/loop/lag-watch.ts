// Decides what a member refuses while its cluster commits entries without it, so that it costs the
// others no more than a crash would (docs/internals/decisions/storage.md#0014). A majority has stored every
// committed entry, so disks that fill up or hang together never make all members refuse.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { PeerMessage } from '../../../wire/raft-message.ts'
import type { RawNode } from '../../raft/raw-node.ts'
import type { Index, MemberId } from '../../../wire/raft-types.ts'
import type { Applier } from './applier.ts'
import type { Persister } from './persister.ts'

/** `patience` is how long the state may stand still, in multiples of `fsyncSlowMs`. */
const CAUSES = {
  diskFull: {
    patience: 1,
    text: 'its disk is full',
    cure: 'free space on the disk of its data directory, or enlarge it',
  },
  diskStalled: {
    patience: 2,
    text: 'its disk does not respond',
    cure: 'check the disk of its data directory',
  },
  catchingUp: {
    patience: 5,
    text: 'it waits for entries or a snapshot',
    cure: 'if this lasts, check its network and its disk',
  },
} as const

type Reason = keyof typeof CAUSES

/** A write that takes this multiple of `fsyncSlowMs` is reported even if no request is refused. */
const REPORTED_STALL_FACTOR = 5

interface LagWatchOptions {
  readonly persister: Pick<Persister, 'fullMs' | 'stalledMs'>
  readonly raft: Pick<RawNode, 'role' | 'status'>
  readonly applier: Pick<Applier, 'hasWork' | 'stateMachine'>
  readonly log: Pick<Logger, 'info' | 'warn'>
  readonly fsyncSlowMs: number
  /** Called when `refusal` has changed. */
  readonly onLagChanged: () => void
}

export class LagWatch {
  readonly #options: LagWatchOptions
  /** The highest index that any leader has reported as committed. */
  #clusterCommit: Index = 0
  #applied: Index = 0
  /** The last time at which the state advanced, or had no reason to. */
  #followedMs = 0
  #lacksSnapshotSpace = false
  #isStallReported = false
  /** The error for writes, linearizable reads and watches, while the state stands still. */
  refusal: RaftbaseError | undefined
  /**
   * The error for granting and renewing leases. It begins earlier, while the member still applies
   * entries from memory, because a lock needs its whole TTL to move.
   */
  leaseRefusal: RaftbaseError | undefined

  constructor(options: LagWatchOptions) {
    this.#options = options
  }

  get clusterCommit(): Index {
    return this.#clusterCommit
  }

  /** True while `check` has a standstill to time or a refusal to end. */
  get isBehind(): boolean {
    const { appliedIndex } = this.#options.applier.stateMachine
    return appliedIndex < this.#clusterCommit || this.leaseRefusal !== undefined
  }

  onMessage(message: PeerMessage): void {
    if (message.type !== 'MsgApp' && message.type !== 'MsgHeartbeat') return
    const index = message.type === 'MsgApp' ? message.commit : message.held
    this.#clusterCommit = Math.max(this.#clusterCommit, index)
  }

  /** A disk can have space for the log, but not for the snapshot that the member needs. */
  onSnapshotEnded({ lacksSpace }: { readonly lacksSpace: boolean }): void {
    this.#lacksSnapshotSpace = lacksSpace
  }

  /** Runs at each tick. */
  check(nowMs: number, leader: MemberId | undefined): void {
    const { persister, raft, applier, fsyncSlowMs } = this.#options
    const { appliedIndex } = applier.stateMachine
    const stalledMs = persister.stalledMs(nowMs)
    const isFull = persister.fullMs(nowMs) !== undefined || this.#lacksSnapshotSpace
    const reason = isFull ? 'diskFull' : stalledMs > fsyncSlowMs ? 'diskStalled' : 'catchingUp'
    const isDiskAtFault = reason !== 'catchingUp'
    // A leader transfers leadership instead, and a missing leader is reported as such.
    const isExempt = raft.role === 'leader' || (leader === undefined && !isDiskAtFault)
    const goal = isExempt ? 0 : this.#clusterCommit
    if (appliedIndex >= goal || appliedIndex > this.#applied || applier.hasWork) {
      this.#followedMs = nowMs
      this.#lacksSnapshotSpace = false
    }
    this.#applied = appliedIndex
    const isStuck = nowMs - this.#followedMs > CAUSES[reason].patience * fsyncSlowMs
    const refusesLeases = isStuck || (isDiskAtFault && raft.status().persistedIndex < goal)
    if (!refusesLeases) this.leaseRefusal = undefined
    else if (this.leaseRefusal?.details['reason'] !== reason) this.leaseRefusal = lagError(reason)
    this.#setRefusal(isStuck ? this.leaseRefusal : undefined, reason)
    this.#reportStall(stalledMs)
  }

  #setRefusal(refusal: RaftbaseError | undefined, reason: Reason): void {
    if (refusal === this.refusal) return
    const { log, onLagChanged } = this.#options
    this.refusal = refusal
    const { text: problem, cure } = CAUSES[reason]
    // A line with a cure reaches a program without a logger. Catching up rarely needs a person.
    const fields = reason === 'catchingUp' ? { problem } : { problem, cure }
    if (refusal === undefined) log.info('accepting requests again')
    else log.warn(fields, 'cannot follow the cluster, refusing requests')
    onLagChanged()
  }

  #reportStall(stalledMs: number): void {
    const { log, fsyncSlowMs } = this.#options
    const isLong = stalledMs > REPORTED_STALL_FACTOR * fsyncSlowMs
    if (isLong && !this.#isStallReported) {
      log.warn({ stalledMs, cure: CAUSES.diskStalled.cure }, 'the disk does not respond')
    }
    this.#isStallReported = isLong
  }
}

/** True if a `LagWatch` has caused the error. */
export function isLagError({ details }: RaftbaseError): boolean {
  return Object.hasOwn(CAUSES, String(details['reason']))
}

function lagError(reason: Reason): RaftbaseError {
  const { text, cure } = CAUSES[reason]
  const message = `the member cannot follow its cluster, because ${text}: ${cure}`
  return new RaftbaseError('NOT_READY', message, { details: { reason } })
}
