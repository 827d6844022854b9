// Each member of the cluster as one pass sees it: its pod, its volume and its own words put together. Pure.

import { unreachable } from '../../../../lib/assert.ts'
import { memberName } from '../../api/names.ts'
import type { MemberRole } from '../../api/raft-cluster.ts'
import type {
  ClaimFacts,
  MemberReport,
  MemberObservation,
  Observed,
  PodFacts,
} from '../observed.ts'
import type { Roster, RosterEntry } from './roster.ts'
import { troubleOf } from './trouble.ts'

/**
 * A member whose log is behind by no more has caught up: replication alone makes some. Beyond it the leader gives no vote, and no
 * other member is taken away.
 */
export const CAUGHT_UP_ENTRIES = 1000

/** A report counts this long at most, which is a little more than the time between two passes. */
const REPORT_FRESH_SECONDS = 15

/** A single lost answer is no failure, but a member that ignores requests for this long is down. */
const SILENCE_SECONDS = 3

/** Of members that are up and get there by themselves. */
export const COMING_REASONS: ReadonlySet<string | undefined> = new Set(['NotReady', 'Starting'])

export interface MemberView {
  readonly name: string
  readonly ordinal: number
  /** Its newest identity in the roster; undefined for a name that is not in it. */
  readonly entry: RosterEntry | undefined
  /** A vote of this name counts, whichever process answers under it now. */
  readonly isVoter: boolean
  readonly pod: PodFacts | undefined
  readonly claim: ClaimFacts | undefined
  /** Recent, and of a pod that is alive. */
  readonly report: MemberReport | undefined
  /** The report is of this pass. */
  readonly isFresh: boolean
  readonly role: MemberRole
  /** It answers, takes part in this cluster and serves. */
  readonly healthy: boolean
  readonly reason: string | undefined
  readonly message: string | undefined
}

/** What members say, by name, where it still counts. */
export function reportsOf(observed: Observed): ReadonlyMap<string, MemberReport> {
  return new Map(
    observed.pods.flatMap((pod) => {
      const report = reportOf(pod, observationOf(observed, pod.name))
      return report === undefined ? [] : [[pod.name, report] as const]
    }),
  )
}

/** Everybody with an ordinal below `count`. */
export function viewMembers(
  observed: Observed,
  known: { readonly roster: Roster; readonly count: number; readonly clusterId: string },
): readonly MemberView[] {
  const { metadata, status } = observed.cluster
  const hasStartedBefore = status.clusterId !== undefined
  return Array.from({ length: known.count }, (_, ordinal) => {
    const name = memberName(metadata.name, ordinal)
    const pod = observed.pods.find((candidate) => candidate.name === name)
    const observation = observationOf(observed, name)
    const report = reportOf(pod, observation)
    const claim = observed.claims.find((candidate) => candidate.ordinal === ordinal)
    const own = known.roster.entries.filter((entry) => entry.name === name)
    const { clusterId, roster } = known
    const trouble = troubleOf(observed, {
      name,
      pod,
      claim,
      observation,
      report,
      clusterId,
      roster,
    })
    return {
      name,
      ordinal,
      entry: own.at(-1),
      isVoter: own.some(({ role }) => role === 'voter'),
      pod,
      claim,
      report,
      isFresh: report !== undefined && observation?.ageSeconds === 0,
      role: roleOf(report, hasStartedBefore || pod?.hasStarted === true),
      healthy: trouble === undefined,
      reason: trouble?.reason,
      message: trouble?.message,
    }
  })
}

function observationOf({ statusCache }: Observed, name: string): MemberObservation | undefined {
  return statusCache.find((candidate) => candidate.name === name)
}

/** A process that is gone says nothing any more, however young its last report. */
function reportOf(
  pod: PodFacts | undefined,
  observation: MemberObservation | undefined,
): MemberReport | undefined {
  if (pod === undefined || pod.container !== 'running') return undefined
  if (observation?.report === undefined || observation.ageSeconds >= REPORT_FRESH_SECONDS) {
    return undefined
  }
  return (observation.silentSeconds ?? 0) < SILENCE_SECONDS ? observation.report : undefined
}

function roleOf(report: MemberReport | undefined, hasStartedBefore: boolean): MemberRole {
  if (report === undefined) return hasStartedBefore ? 'Unknown' : 'Joining'
  if (report.state === 'parked') {
    return report.dataDirectory.state === 'Tombstoned' ? 'Removed' : 'Parked'
  }
  switch (report.role) {
    case 'leader':
      return 'Leader'
    case 'follower':
      return 'Follower'
    case 'preCandidate':
    case 'candidate':
      return 'Candidate'
    case 'learner':
      return 'Learner'
    case undefined:
      return 'Joining'
    default:
      return unreachable(report.role)
  }
}

/** Each with its reason. */
export function describeMembers(members: readonly MemberView[]): string {
  return members
    .map(
      ({ name, reason, message }) => `${name}: ${reason ?? 'healthy'} (${message ?? 'it serves'})`,
    )
    .join('; ')
}

export function namesOf(members: readonly MemberView[]): string {
  return members.map(({ name }) => name).join(', ')
}
