// What the record of a recovery means for the members: whether they are told to stay out, which of them is told to make a new
// cluster, and who belongs to that. Only what is on record in the status is ever told to them. Pure.

import type {
  MembershipDocument,
  MembershipEntry,
  RecoveryOrder,
} from '../../../../lib/contracts/membership-file.ts'
import { expectedRaftId, memberUrl, ordinalOf, PORTS } from '../../api/names.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'

/** Nobody takes part. */
export function isFenced({ status }: RaftCluster): boolean {
  return status.recovery?.phase === 'Fencing' || status.recovery?.phase === 'Rewriting'
}

/** As membership.json shall have it. While members are fenced for a new request, an old order would be taken for a new one. */
export function orderOf(
  { status }: RaftCluster,
  recorded: MembershipDocument | undefined,
): RecoveryOrder | undefined {
  const { phase, requestId = '', survivor = '', term = 0, index = 0 } = status.recovery ?? {}
  if (phase === 'Rewriting' || phase === 'Growing') {
    return { requestId, survivor, lastLogTerm: term, lastIndex: index }
  }
  return phase !== 'Fencing' && recorded?.phase === 'Running' ? recorded.recovery : undefined
}

/** The document with the members that a recovery leaves: the survivor as it has told of itself, and in the new cluster nobody else. */
export function withSurvivor(
  cluster: RaftCluster,
  document: MembershipDocument,
): MembershipDocument {
  const { recovery, clusterId } = cluster.status
  if (recovery?.phase !== 'Growing' || document.clusterId === clusterId) return document
  return { ...document, members: survivorEntries(cluster, document.token) }
}

/** The same entries, with the survivor among them while it has its order. */
export function withOrdered(
  cluster: RaftCluster,
  token: string,
  entries: readonly MembershipEntry[],
): readonly MembershipEntry[] {
  const { recovery } = cluster.status
  if (recovery?.phase !== 'Rewriting') return entries
  const others = entries.filter(({ name }) => name !== recovery.survivor)
  return [...others, ...survivorEntries(cluster, token)].toSorted(
    (left, right) => left.ordinal - right.ordinal,
  )
}

function survivorEntries(cluster: RaftCluster, token: string): readonly MembershipEntry[] {
  const { survivor: name = '', incarnation = 1 } = cluster.status.recovery ?? {}
  const ordinal = ordinalOf(cluster.metadata.name, name) ?? 0
  const raftId = expectedRaftId(token, name, incarnation)
  const peerUrl = memberUrl(cluster, name, PORTS.peer)
  return [{ name, ordinal, incarnation, raftId, state: 'Voter', peerUrl }]
}
