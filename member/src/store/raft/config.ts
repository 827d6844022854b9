// The settings of the Raft core. Times are in ticks, whose length only the driver knows.

import { invariant } from '../../../../lib/assert.ts'
import type { MemberId } from '../../wire/raft-types.ts'

export interface RaftConfig {
  /** The ID of this member. */
  readonly id: MemberId
  /**
   * The election timeout. A follower that has not heard from its leader for this long, plus jitter,
   * starts a pre-vote. It rejects other members' vote requests for exactly this long. A leader that
   * has not heard from a quorum for this long steps down.
   */
  readonly electionTicks: number
  /** A follower's timeout is uniform in [electionTicks, electionTicks + electionJitterTicks). */
  readonly electionJitterTicks: number
  readonly heartbeatTicks: number
  /** Limits the entry bytes in one MsgApp. A single entry is sent even if it is larger. */
  readonly maxBytesPerMessage: number
  /** These limit the unacknowledged MsgApp to one peer, and the bytes of their entries. */
  readonly maxInflightMessages: number
  readonly maxInflightBytes: number
  /** Limits the leader's uncommitted proposals. Further ones are rejected as `overloaded`. */
  readonly maxUncommittedBytes: number
  /**
   * Limits the bytes in `Ready.committedEntries`. A single entry is returned even if it is larger.
   */
  readonly maxCommittedBytesPerReady: number
  /**
   * Limits the reads that wait on this member, and rejects further ones. It applies separately to
   * the reads that a leader has queued and to those that a follower has forwarded.
   */
  readonly maxPendingReads: number
}

/**
 * Throws an InvariantViolation if the settings are inconsistent. Code that derives them from user
 * input must validate that input first.
 */
export function checkRaftConfig(config: RaftConfig): void {
  const { id, electionTicks, heartbeatTicks } = config
  invariant(/^[0-9a-f]{16}$/.test(id), 'member id is not 16 hex digits', { id })
  for (const [name, value] of Object.entries(config)) {
    if (name === 'id') continue
    invariant(Number.isSafeInteger(value) && value > 0, 'setting is not a positive integer', {
      name,
      value,
    })
  }
  invariant(electionTicks >= 2 * heartbeatTicks, 'election timeout below two heartbeats', {
    electionTicks,
    heartbeatTicks,
  })
}
