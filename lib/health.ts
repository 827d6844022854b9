// Decides a cluster's quorum, fault tolerance and health. The console, the operator and the plugin
// gather the facts and word the result. This module is pure and imports nothing, because the console
// serves it to the browser.

/**
 * A member that lags by at most this many entries has caught up, because replication alone causes
 * some lag. Beyond it, the leader does not promote a learner, the operator disrupts no other member,
 * and the console reports the member as behind.
 */
export const CAUGHT_UP_ENTRIES = 1000

/** These degrade a cluster that has a quorum and a leader. The worst comes first. */
const SYMPTOMS = [
  'corrupt',
  'noSpace',
  'memberDown',
  'memberNotReady',
  'lagging',
  'nearlyFull',
  'certificateExpiring',
] as const

type Symptom = (typeof SYMPTOMS)[number]

interface Observation<Report> {
  readonly voters: number
  /** The number of voters that the observer reaches. */
  readonly reachable: number
  /** The observer has reason to think that it cannot see every voter that works. */
  readonly isViewPartial: boolean
  readonly hasLeader: boolean
  /** The observer's report of each symptom that it sees. */
  readonly symptoms: { readonly [Name in Symptom]?: Report | undefined }
}

export type Health<Report> =
  | { readonly state: 'healthy' }
  | { readonly state: 'degraded'; readonly worst: Report }
  | { readonly state: 'unavailable'; readonly cause: 'noQuorum' | 'noLeader' }

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1
}

/** Returns how many more voters may fail. The result is negative when the quorum is lost. */
export function faultToleranceOf(count: {
  readonly voters: number
  readonly healthy: number
}): number {
  return count.healthy - quorumOf(count.voters)
}

export function healthOf<Report>(observation: Observation<Report>): Health<Report> {
  const { voters, reachable, isViewPartial, hasLeader, symptoms } = observation
  if (reachable < quorumOf(voters) && !isViewPartial) {
    return { state: 'unavailable', cause: 'noQuorum' }
  }
  if (!hasLeader) return { state: 'unavailable', cause: 'noLeader' }
  const worst = SYMPTOMS.map((name) => symptoms[name]).find((report) => report !== undefined)
  return worst === undefined ? { state: 'healthy' } : { state: 'degraded', worst }
}
