// Determines the cluster's membership. The sources, in order, are the configuration that the
// members have applied, the membership file, and the initial members. Members report only committed
// configurations, so the newest report wins.

import type {
  MembershipDocument,
  MembershipEntry,
} from '../../../../lib/contracts/membership-file.ts'
import {
  expectedRaftId,
  incarnationOf,
  memberName,
  memberUrl,
  ordinalOf,
  PORTS,
} from '../../api/names.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'
import type { MemberReport } from '../observed.ts'

/** One incarnation of a member. A name has two entries while its member is being replaced. */
export interface RosterEntry {
  readonly name: string
  readonly ordinal: number
  readonly incarnation: number
  readonly raftId: string
  readonly role: 'voter' | 'learner'
}

export interface Roster {
  /** Sorted by ordinal, then by incarnation. */
  readonly entries: readonly RosterEntry[]
  /** The membership epoch of these entries. Undefined if no member has reported a configuration. */
  readonly epoch: number | undefined
}

interface Known {
  readonly cluster: RaftCluster
  readonly token: string
  readonly clusterId: string
}

export function rosterOf(
  reports: ReadonlyMap<string, MemberReport>,
  known: Known & {
    readonly recorded: MembershipDocument | undefined
    readonly initialCount: number
  },
): Roster {
  const newest = newestConfiguration([...reports.values()], known.clusterId)
  const recorded = known.recorded
  const entries =
    newest !== undefined
      ? newest.configuration.flatMap((member) => entryOf(member, known) ?? [])
      : recorded !== undefined
        ? recorded.members.map((member) => recordedEntry(member, known.token))
        : initialEntriesOf(known)
  return {
    entries: entries.toSorted(
      (left, right) => left.ordinal - right.ordinal || left.incarnation - right.incarnation,
    ),
    epoch: newest?.membershipEpoch,
  }
}

/** Reports with the same epoch are interchangeable. */
function newestConfiguration(
  reports: readonly MemberReport[],
  clusterId: string,
): MemberReport | undefined {
  return reports
    .filter(
      ({ state, configuration, membershipEpoch, ...report }) =>
        state === 'running' &&
        report.clusterId === clusterId &&
        configuration.length > 0 &&
        membershipEpoch !== undefined,
    )
    .toSorted((left, right) => (right.membershipEpoch ?? 0) - (left.membershipEpoch ?? 0))[0]
}

/** Returns undefined if the name and ID do not fit this cluster. freeze.ts handles such members. */
function entryOf(
  member: MemberReport['configuration'][number],
  { cluster, token }: Known,
): RosterEntry | undefined {
  const { id: raftId, role } = member
  // A member that has not published its name yet is an initial member.
  const name = member.name === '' ? initialMemberNameOf(raftId, { cluster, token }) : member.name
  if (name === undefined) return undefined
  const ordinal = ordinalOf(cluster.metadata.name, name)
  const incarnation = incarnationOf(token, name, raftId)
  if (ordinal === undefined || incarnation === undefined) return undefined
  return { name, ordinal, incarnation, raftId, role }
}

/** The maximum number of initial members. */
export const INITIAL_MEMBERS_MAX = 9

function initialMemberNameOf(
  raftId: string,
  { cluster, token }: Omit<Known, 'clusterId'>,
): string | undefined {
  for (let ordinal = 0; ordinal < INITIAL_MEMBERS_MAX; ordinal += 1) {
    const name = memberName(cluster.metadata.name, ordinal)
    if (expectedRaftId(token, name, 1) === raftId) return name
  }
  return undefined
}

function recordedEntry(
  { name, ordinal, incarnation, state }: MembershipEntry,
  token: string,
): RosterEntry {
  const raftId = expectedRaftId(token, name, incarnation)
  const role = state === 'Voter' ? 'voter' : 'learner'
  return { name, ordinal, incarnation, raftId, role }
}

function initialEntriesOf(
  known: Known & { readonly initialCount: number },
): readonly RosterEntry[] {
  const { cluster, token, initialCount } = known
  return Array.from({ length: initialCount }, (_, ordinal) => {
    const name = memberName(cluster.metadata.name, ordinal)
    const raftId = expectedRaftId(token, name, 1)
    return { name, ordinal, incarnation: 1, raftId, role: 'voter' as const }
  })
}

export function votersOf({ entries }: Roster): readonly RosterEntry[] {
  return entries.filter(({ role }) => role === 'voter')
}

export function learnersOf({ entries }: Roster): readonly RosterEntry[] {
  return entries.filter(({ role }) => role === 'learner')
}

/** Returns one more than the highest ordinal in `entries`. */
export function ordinalsBelow(entries: readonly RosterEntry[]): number {
  return Math.max(-1, ...entries.map(({ ordinal }) => ordinal)) + 1
}

/**
 * Returns the entries for the membership file: the newest incarnation of each name. A member that
 * was once listed as a voter stays listed as one, because an empty disk may join as a learner only
 * under an ID that never had a vote. A member with data follows its log, so a learner can be listed
 * as a voter before its promotion.
 */
export function membershipEntries(
  { entries }: Roster,
  known: {
    readonly cluster: RaftCluster
    readonly recorded: MembershipDocument | undefined
    readonly hasData: (entry: RosterEntry) => boolean
  },
): readonly MembershipEntry[] {
  const newest = entries.filter(
    (entry) =>
      !entries.some((other) => other.name === entry.name && other.incarnation > entry.incarnation),
  )
  return newest.map((entry) => {
    const { name, ordinal, incarnation, raftId, role } = entry
    const before = known.recorded?.members.find(
      (member) => member.name === name && member.incarnation === incarnation,
    )
    const isVoter = role === 'voter' || before?.state === 'Voter' || known.hasData(entry)
    const peerUrl = memberUrl(known.cluster, name, PORTS.peer)
    const state = isVoter ? 'Voter' : 'Learner'
    return { name, ordinal, incarnation, raftId, state, peerUrl }
  })
}
