// Determines the leader and whether there is a quorum. Both are derived from the reports of a
// majority of the voters, never from a single member.

import { quorumOf } from '../../../../lib/health.ts'
import type { MemberView } from './members.ts'
import { type Roster, votersOf } from './roster.ts'

export interface Leadership {
  readonly member: MemberView
  readonly term: number
  /** The number of voters that name this leader, including the leader itself. */
  readonly confirmedBy: number
}

export interface Electorate {
  readonly voters: number
  readonly quorum: number
  /** The number of voters with a recent report. */
  readonly responding: number
  readonly healthy: number
  /**
   * The leader that a majority of the voters names in the highest such term, if it also claims to
   * lead.
   */
  readonly leader: Leadership | undefined
  /** True if a voter has completed a linearizable read in the last few seconds. */
  readonly serves: boolean
  /**
   * True if a majority belongs to this cluster and agrees on a leader that has committed an entry.
   */
  readonly hasFormed: boolean
}

/** Voters are counted by Raft ID, so another incarnation with the same name has no vote. */
export function electorateOf(
  members: readonly MemberView[],
  { roster, clusterId }: { readonly roster: Roster; readonly clusterId: string },
): Electorate {
  const voters = new Set(votersOf(roster).map(({ raftId }) => raftId))
  const quorum = quorumOf(voters.size)
  const reporting = members.filter(
    ({ report }) => report?.state === 'running' && isOf(voters, report.memberId),
  )
  const leader = leaderOf(reporting, quorum)
  const formed = reporting.filter(({ report }) => report?.clusterId === clusterId)
  return {
    voters: voters.size,
    quorum,
    responding: reporting.length,
    healthy: reporting.filter(({ healthy }) => healthy).length,
    leader,
    serves: leader !== undefined && reporting.some(isServing),
    hasFormed:
      formed.length >= quorum && leader !== undefined && (leader.member.report?.committed ?? 0) > 0,
  }
}

/** A deleted pod serves until it receives SIGTERM. */
function isServing({ healthy, reason, report }: MemberView): boolean {
  return healthy || (reason === 'Terminating' && report?.ready === true)
}

function isOf(voters: ReadonlySet<string>, id: string | undefined): boolean {
  return id !== undefined && voters.has(id)
}

/**
 * A leader that was replaced while paused still claims its old term, but the majority is in a newer
 * one. A leader that has just lost its majority is not confirmed by the others.
 */
function leaderOf(reporting: readonly MemberView[], quorum: number): Leadership | undefined {
  const votes = new Map<string, { term: number; id: string; count: number }>()
  for (const { report } of reporting) {
    if (report?.leader === undefined || report.term === undefined) continue
    const key = `${report.term}/${report.leader}`
    const entry = votes.get(key) ?? { term: report.term, id: report.leader, count: 0 }
    entry.count += 1
    votes.set(key, entry)
  }
  const confirmed = [...votes.values()]
    .filter(({ count }) => count >= quorum)
    .toSorted((left, right) => right.term - left.term)[0]
  if (confirmed === undefined) return undefined
  const member = reporting.find(
    ({ report }) =>
      report?.memberId === confirmed.id &&
      report.role === 'leader' &&
      report.term === confirmed.term,
  )
  if (member === undefined) return undefined
  return { member, term: confirmed.term, confirmedBy: confirmed.count }
}
