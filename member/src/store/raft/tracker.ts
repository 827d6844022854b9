// Tracks the leader's view of every member's progress, and computes what a quorum has reached.

import { Progress } from './progress.ts'
import { majorityValue } from './quorum.ts'
import type { RaftConfig } from './config.ts'
import type { ConfState, Index, MemberId } from '../../wire/raft-types.ts'

interface TrackerMoment {
  readonly now: number
  readonly lastIndex: Index
}

export class Tracker {
  readonly #config: RaftConfig
  #members = new Map<MemberId, Progress>()
  #voters: Progress[] = []
  #votersOutgoing: Progress[] = []
  #peers: Progress[] = []
  /** Every quorum computation reuses this array, so that it allocates nothing. */
  readonly #scratch: number[] = []

  constructor(config: RaftConfig) {
    this.#config = config
  }

  /** All members except this one, sorted by ID. */
  get peers(): readonly Progress[] {
    return this.#peers
  }

  get(id: MemberId): Progress | undefined {
    return this.#members.get(id)
  }

  /** Switches to a configuration. Members that remain keep their progress. */
  configure(confState: ConfState, moment: TrackerMoment): void {
    const { voters, votersOutgoing, learners } = confState
    const old = this.#members
    const ids = [...new Set([...voters, ...votersOutgoing, ...learners])].sort()
    this.#members = new Map(ids.map((id) => [id, old.get(id) ?? this.#create(id, moment)]))
    this.#voters = voters.map((id) => this.#members.get(id)!)
    this.#votersOutgoing = votersOutgoing.map((id) => this.#members.get(id)!)
    this.#peers = ids.filter((id) => id !== this.#config.id).map((id) => this.#members.get(id)!)
    for (const progress of this.#members.values()) {
      progress.isLearner = learners.includes(progress.id)
    }
  }

  /** Resets every member's progress when this member becomes the leader. */
  reset(confState: ConfState, moment: TrackerMoment): void {
    this.#members.clear()
    this.configure(confState, moment)
  }

  /** Returns the highest index that a quorum has on disk, or Infinity without voters. */
  quorumMatch(): Index {
    const incoming = this.#count(this.#voters, matchOf)
    if (this.#votersOutgoing.length === 0) return incoming
    return Math.min(incoming, this.#count(this.#votersOutgoing, matchOf))
  }

  /**
   * Returns the highest index on every peer's disk, including learners, or Infinity without peers.
   */
  lowestPeerMatch(): Index {
    let lowest = Infinity
    for (const { match } of this.#peers) lowest = Math.min(lowest, match)
    return lowest
  }

  /** Returns the newest ReadIndex round that a quorum has acknowledged. */
  quorumRound(): number {
    const incoming = this.#count(this.#voters, roundOf)
    return Math.min(incoming, this.#count(this.#votersOutgoing, roundOf))
  }

  /** Returns the latest tick at or after which a quorum has been heard. */
  quorumContact(): number {
    const incoming = this.#count(this.#voters, contactOf)
    return Math.min(incoming, this.#count(this.#votersOutgoing, contactOf))
  }

  #count(members: readonly Progress[], valueOf: (progress: Progress) => number): number {
    // Setting an array's length is a call into the runtime, and 0 also frees its storage.
    if (members.length === 0) return Infinity
    const values = this.#scratch
    if (values.length !== members.length) values.length = members.length
    for (let i = 0; i < members.length; i++) values[i] = valueOf(members[i]!)
    return majorityValue(values)
  }

  #create(id: MemberId, { now, lastIndex }: TrackerMoment): Progress {
    const { maxInflightMessages: countMax, maxInflightBytes: bytesMax } = this.#config
    const progress = new Progress({ id, next: lastIndex + 1, now, countMax, bytesMax })
    if (id === this.#config.id) {
      // A leader is always in contact with itself and confirms its own rounds. Its entries count
      // only once they are durable.
      progress.lastContact = Infinity
      progress.acknowledgedRound = Infinity
    }
    return progress
  }
}

function matchOf(progress: Progress): number {
  return progress.match
}

function roundOf(progress: Progress): number {
  return progress.acknowledgedRound
}

function contactOf(progress: Progress): number {
  return progress.lastContact
}
