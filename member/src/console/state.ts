// What GET /console/state answers: all that the page shows but keys. The member and the page that it serves share these types.
// They are no API: they may change with any version.

/**
 * Requests of one kind that a member has carried out since its process started: how many took at most each of `latencyBoundsMs`,
 * then how many there were at all.
 */
export type RequestCounts = readonly number[]

/** What a member tells of itself. Members of different versions exchange it: fields may be added, and never changed. */
export interface Figures {
  /** Since its process started, by its own clock. */
  readonly uptimeMs: number
  readonly committed: number
  readonly applied: number
  readonly reads: RequestCounts
  readonly writes: RequestCounts
  readonly alarms: readonly string[]
  readonly diskBytes?: number
  readonly diskFreeBytes?: number
  readonly quotaBytes?: number
  readonly quotaUsedBytes: number
  /** Of the leader: how far the log of each peer is known to match, by its id. */
  readonly matches: Readonly<Record<string, number>>
}

export interface MemberState {
  readonly id: string
  readonly name: string
  readonly version: string
  readonly role: 'leader' | 'follower' | 'learner'
  readonly isReachable: boolean
  /** Why it cannot be reached. */
  readonly problem?: string
  /** Committed entries that it lacks; absent where nobody knows. */
  readonly lag?: number
  /** Absent unless it has just told them. */
  readonly figures?: Figures
}

/** A time in which one member led, as the member that answers saw it. */
export interface Leadership {
  /** Its name. */
  readonly leader: string
  readonly term: number
  /** Since the Unix epoch, as are all times here. */
  readonly fromMs: number
  /** Absent while it lasts. */
  readonly untilMs?: number
  /** Whether it began because the leader before it was gone or silent. */
  readonly isFailover: boolean
}

export interface ConsoleState {
  /** Of the member that answers. */
  readonly name: string
  readonly memberId?: string
  readonly clusterId?: string
  readonly nowMs: number
  readonly startedAtMs: number
  /** What /readyz gives as the reason; absent while the member is ready. */
  readonly notReadyReason?: string
  /** What is wrong with its data directory. */
  readonly directoryProblem?: string
  readonly term: number
  readonly revision: number
  readonly keyCount: number
  /** False until the cluster is at feature level 1: before it, members tell each other no figures. */
  readonly sharesFigures: boolean
  readonly members: readonly MemberState[]
  /** The newest ones, the oldest first. */
  readonly leaderships: readonly Leadership[]
  readonly latencyBoundsMs: readonly number[]
}
