// What the services of etcd's API ask of a member that takes part in its cluster.

import type { StateMachine } from '../apply/state-machine.ts'
import type { MemberId } from '../raft/types.ts'
import type { Access } from './auth/access.ts'
import type { Exporter } from './snapshots/exporter.ts'
import type { ClusterChanges } from './cluster/cluster-changes.ts'
import type { FirstLevel } from './cluster/first-level.ts'
import type { Leases } from './requests/leases.ts'
import type { MemberRequests, NodeStatus } from './member-node.ts'
import type { Requests } from './requests/requests.ts'
import type { Watching } from './requests/watching.ts'

export type { ChangeRefusal, ClusterRequest, ShownMember } from './cluster/change-rules.ts'
export type { SizedExport } from './snapshots/exporter.ts'

export interface ServingMember {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly term: number
  readonly leader: MemberId | undefined
  readonly isLearner: boolean
  readonly stateMachine: Pick<StateMachine, 'store' | 'leases' | 'level' | 'alarms' | 'auth'>
  readonly access: Omit<Access, 'applied' | 'changed'>
  /** Never waits. */
  status(): NodeStatus
  readonly transferLeader: MemberRequests['transferLeader']
  readonly clusterChanges: Pick<ClusterChanges, 'change' | 'members'>
  readonly exporter: Pick<Exporter, 'hash' | 'open'>
  readonly requests: Pick<Requests, 'enterWrite' | 'enterRead' | 'abandon' | 'propose' | 'confirm'>
  readonly leases: Pick<Leases, 'enter' | 'abandon' | 'list' | 'ttlSecondsMin'>
  readonly firstLevel: Pick<FirstLevel, 'wait'>
  readonly watching: Pick<Watching, 'watch' | 'cancel' | 'resume' | 'isInStep' | 'before'>
}
