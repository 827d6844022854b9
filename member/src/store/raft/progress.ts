// Tracks the leader's view of one follower's log, and decides whether the leader may send it more.
// A follower is in one of three states:
//
// - `probe`: The leader does not know where the two logs diverge, so it sends one MsgApp at a time.
// - `replicate`: The logs are known to match, so the leader pipelines messages within a window.
// - `snapshot`: A snapshot is in flight, and the leader sends no entries.

import { Inflights } from './inflights.ts'
import type { Index, MemberId } from '../../wire/raft-types.ts'

interface ProgressOptions {
  readonly id: MemberId
  readonly next: Index
  readonly now: number
  readonly countMax: number
  readonly bytesMax: number
}

export class Progress {
  readonly id: MemberId
  isLearner = false
  /** The highest index that the follower is known to have on disk. Invariant: match < next. */
  match: Index = 0
  /** The next entry to send. */
  next: Index
  state: 'probe' | 'replicate' | 'snapshot' = 'probe'
  readonly inflights: Inflights
  /** In `probe`, this is true while a MsgApp is in flight, which pauses replication. */
  probeSent = false
  /** Forces a MsgApp even without new entries, because earlier messages may have been lost. */
  mustSend = false
  /** The commit index in the last MsgApp. */
  sentCommit: Index = 0
  /** True if the follower rejected the very first entry, because it has no configuration yet. */
  needsSnapshot = false
  /**
   * In `snapshot`, this is the index of the snapshot that the leader offered. Replication pauses
   * meanwhile, because the follower cannot append entries before it has the snapshot. When the
   * transfer succeeds, probing resumes after this index.
   */
  pendingSnapshot: Index = 0
  /** No further snapshot is offered before this tick. */
  snapshotNotBefore = 0
  /** The tick at which the follower was last heard, or at which the leader began to track it. */
  lastContact: number
  /** True once the follower has responded to this leader. */
  hasResponded = false
  /** The newest ReadIndex round that the follower has acknowledged. */
  acknowledgedRound = 0

  constructor(options: ProgressOptions) {
    this.id = options.id
    this.next = options.next
    this.lastContact = options.now
    this.inflights = new Inflights(options)
  }

  get isPaused(): boolean {
    switch (this.state) {
      case 'probe':
        return this.probeSent
      case 'replicate':
        return this.inflights.isFull
      default:
        return true
    }
  }

  becomeProbe(): void {
    // A delivered snapshot may have moved the follower beyond its last acknowledgement.
    const known =
      this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) : this.match
    this.#become('probe')
    this.next = known + 1
  }

  becomeReplicate(): void {
    this.#become('replicate')
    this.next = this.match + 1
  }

  becomeSnapshot(index: Index): void {
    this.#become('snapshot')
    this.pendingSnapshot = index
  }

  /** Records that the follower has the log up to `index`. Returns whether `match` rose. */
  maybeUpdate(index: Index): boolean {
    this.next = Math.max(this.next, index + 1)
    if (index <= this.match) return false
    this.match = index
    return true
  }

  /**
   * Lowers `next` after the follower rejected the entries that follow `rejected`. Its log may match
   * up to `hint`. Returns false if the rejection is stale.
   */
  maybeDecrease(rejected: Index, hint: Index): boolean {
    if (this.state === 'snapshot') return false
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.becomeProbe()
      this.next = Math.max(this.match + 1, Math.min(rejected, hint + 1))
      return true
    }
    if (this.next - 1 !== rejected) return false
    this.next = Math.max(this.match + 1, Math.min(rejected, hint + 1))
    this.probeSent = false
    return true
  }

  #become(state: Progress['state']): void {
    this.state = state
    this.probeSent = false
    this.mustSend = false
    this.pendingSnapshot = 0
    this.needsSnapshot = false
    this.sentCommit = 0
    this.inflights.clear()
  }
}
