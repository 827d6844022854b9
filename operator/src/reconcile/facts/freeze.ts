// Detects states that must never be repaired automatically: members of two clusters under one name,
// or a voter that the operator did not add. The reconcile only reports them.

import { hasOldDomain } from './domain.ts'
import type { MemberView } from './members.ts'
import { expectedRaftId, incarnationOf, ordinalOf } from '../../api/names.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'

export interface Freeze {
  readonly reason: 'ClusterIdMismatch' | 'UnknownVoter'
  readonly message: string
}

export function freezeOf(
  members: readonly MemberView[],
  known: { readonly cluster: RaftCluster; readonly token: string; readonly clusterId: string },
): Freeze | undefined {
  // A member that has not learned of a recovery yet parks when it does, and its peers ignore it
  // until then.
  const lostId = known.cluster.status.recovery?.previousClusterId
  for (const { name, pod, report } of members) {
    if (report?.state !== 'running' || report.clusterId === undefined) continue
    if (report.clusterId === lostId || report.clusterId === known.clusterId) continue
    const isOld = hasOldDomain(known.cluster, pod)
    // This initial member has never met its peers, and its pod is about to be replaced.
    if (isOld && (report.committed ?? 0) === 0) continue
    const message = isOld
      ? `the cluster had formed with ${name} as ${pod?.peerUrl} before spec.clusterDomain was changed: change it back`
      : `${name} belongs to cluster ${report.clusterId}, this one is ${known.clusterId}`
    return { reason: 'ClusterIdMismatch', message }
  }
  for (const { name, report } of members) {
    if (report?.state !== 'running') continue
    const id = report.memberId
    if (id !== undefined && id !== expectedRaftId(known.token, name, report.incarnation ?? 1)) {
      return {
        reason: 'UnknownVoter',
        message: `${name} calls itself ${id}, which is not its identity in this cluster`,
      }
    }
    const unknownVoter = report.configuration.find(
      (other) => other.role === 'voter' && other.name !== '' && !isOurs(other, known),
    )
    if (unknownVoter !== undefined) {
      return {
        reason: 'UnknownVoter',
        message: `${name} counts a voter ${unknownVoter.name} (${unknownVoter.id}) that does not belong to this cluster`,
      }
    }
  }
  return undefined
}

/** Describes the alarm CORRUPT if the leader reports it. Any volume may then be the last good one. */
export function corruptAlarmOf(leader: MemberView | undefined): string | undefined {
  if (leader?.report?.alarms.includes('CORRUPT') !== true) return undefined
  return 'the alarm CORRUPT is raised, by damage or by a move to another cluster: writes are refused, and no member is restarted, removed or replaced until it is disarmed'
}

/** True if the name and ID fit a member of this cluster, at any size. */
function isOurs(
  { id, name }: { readonly id: string; readonly name: string },
  { cluster, token }: { readonly cluster: RaftCluster; readonly token: string },
): boolean {
  return (
    ordinalOf(cluster.metadata.name, name) !== undefined &&
    incarnationOf(token, name, id) !== undefined
  )
}
