// Combines each member's pod, volume claim and status report into one view for the reconcile.

import { unreachable } from '../../../../lib/assert.ts'
import { memberName } from '../../api/names.ts'
import type { MemberRole } from '../../api/crd-types.gen.ts'
import type {
  ClaimFacts,
  MemberReport,
  MemberObservation,
  Observed,
  PodFacts,
} from '../observed.ts'
import type { Roster, RosterEntry } from './roster.ts'
import { diagnoseMember } from './member-problem.ts'

/** A report is valid for at most this long, which is slightly more than the reconcile interval. */
const REPORT_FRESH_SECONDS = 15

/**
 * A single lost response is not a failure, but a member that ignores requests for this long is
 * down.
 */
const SILENCE_SECONDS = 3

/** The reasons of members that are running and will become ready on their own. */
export const STARTING_REASONS: ReadonlySet<string | undefined> = new Set(['NotReady', 'Starting'])

export interface MemberView {
  readonly name: string
  readonly ordinal: number
  /** The member's newest incarnation in the roster. Undefined if its name is not in the roster. */
  readonly entry: RosterEntry | undefined
  /**
   * True if any incarnation of this name is a voter, whichever process currently responds under it.
   */
  readonly isVoter: boolean
  readonly pod: PodFacts | undefined
  readonly claim: ClaimFacts | undefined
  /** The member's report, if it is recent and its container is running. */
  readonly report: MemberReport | undefined
  /** True if the report was received in this reconcile. */
  readonly isFresh: boolean
  readonly role: MemberRole
  /** True if the member responds, participates in this cluster and is serving. */
  readonly healthy: boolean
  readonly reason: string | undefined
  readonly message: string | undefined
}

/** Returns the reports that are still valid, by member name. */
export function reportsOf(observed: Observed): ReadonlyMap<string, MemberReport> {
  return new Map(
    observed.pods.flatMap((pod) => {
      const report = reportOf(observed, pod)
      return report === undefined ? [] : [[pod.name, report] as const]
    }),
  )
}

/** Returns a view of every member with an ordinal below `count`. */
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
    const report = reportOf(observed, pod)
    const claim = observed.claims.find((candidate) => candidate.ordinal === ordinal)
    const own = known.roster.entries.filter((entry) => entry.name === name)
    const { clusterId, roster } = known
    const problem = diagnoseMember(observed, {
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
      healthy: problem === undefined,
      reason: problem?.reason,
      message: problem?.message,
    }
  })
}

function observationOf({ statusCache }: Observed, name: string): MemberObservation | undefined {
  return statusCache.find((candidate) => candidate.name === name)
}

/** The report of a process that has exited is ignored, however recent it is. */
function reportOf(observed: Observed, pod: PodFacts | undefined): MemberReport | undefined {
  if (pod === undefined || pod.container !== 'running') return undefined
  const observation = observationOf(observed, pod.name)
  if (observation?.report === undefined || observation.ageSeconds >= REPORT_FRESH_SECONDS) {
    return undefined
  }
  const { report, silentSeconds } = observation
  if (silentSeconds === undefined) return report
  // The others have already given up on a silent leader if they are in a later term.
  const isDeposed =
    report.role === 'leader' &&
    observed.statusCache.some((other) => (other.report?.term ?? 0) > (report.term ?? 0))
  return silentSeconds < SILENCE_SECONDS && !isDeposed ? report : undefined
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

/** Lists the members, each with its reason. */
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
