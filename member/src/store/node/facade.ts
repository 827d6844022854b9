// The one façade of a member. REST, the probes and etcd's services (behind gRPC, the JSON gateway
// and embedding) each hold a `MemberNode`, which exists for the life of the process. It gives them
// the `ServingMember` while the member takes part in its cluster.

import type { Exposure } from '../../../../lib/contracts/exposure.ts'
import type { RaftbaseError } from '../../../../lib/errors.ts'
import type { StateMachine } from '../apply/state-machine.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { AuthNode } from './auth-node.ts'
import type { Access } from './auth/access.ts'
import type { LogFeed } from './feed/log-feed.ts'
import type { LogPage, LogRequest } from './log-page.ts'
import type { KeyNode } from './key-node.ts'
import type { Exporter } from './snapshots/exporter.ts'
import type { ClusterChanges } from './cluster/cluster-changes.ts'
import type { FirstLevel } from './cluster/first-level.ts'
import type { Leases } from './requests/leases.ts'
import type {
  CallOptions,
  CompactionResult,
  Consistency,
  DeleteResult,
  FinalizeRequest,
  FinalizeResult,
  GetResult,
  MembershipOutcome,
  MembershipRequest,
  NodeInfo,
  NodeStatus,
  NotReadyReason,
  PutResult,
  SnapshotExport,
} from './types.ts'
import type { Requests } from './requests/requests.ts'
import type { Watching } from './requests/watching.ts'

export type {
  ChangeRefusal,
  ClusterRequest,
  EtcdMemberView,
} from './cluster/change-rules.ts'
export { isLagError } from './loop/lag-watch.ts'
export type { SizedExport } from './snapshots/exporter.ts'

/** The status of a member, which is available whether or not it participates in its cluster. */
export interface MemberView {
  /** Returns every member as this one sees it, sorted by name. Never waits. */
  nodes(): readonly NodeInfo[]
  /** Never waits, and works without a quorum and during recovery. */
  status(): NodeStatus
  /** True if this member can serve linearizable requests. Never waits. */
  isReady(): boolean
  /** Returns why the member is not ready, or undefined if it is. */
  notReadyReason(): NotReadyReason | undefined
  /**
   * Returns the milliseconds since the core's last tick, or undefined while the core is not
   * running.
   */
  tickAgeMs(): number | undefined
  /**
   * Calls `listener` whenever state, phase, readiness, role, term, leader or membership may have
   * changed. Returns a function that unsubscribes. The listener must not throw.
   */
  onChange(listener: () => void): () => void
}

export interface MemberNode extends MemberView {
  /** This is undefined while the member does not take part in its cluster. */
  readonly serving: ServingMember | undefined
  /** Returns `serving`, or throws NOT_READY with the reason. */
  mustServe(): ServingMember
  readonly keys: KeyNode
  /** This is undefined until the member has read its log, and with it the users. */
  readonly access: AuthNode | undefined
  /** This is set while the operator exposes the cluster outside Kubernetes. */
  readonly exposure?: Exposure | undefined
}

/** `requests` takes callbacks, for the hot path. The methods below wrap it in promises. */
export interface ServingMember {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly term: number
  readonly leader: MemberId | undefined
  /** How long this member has not heard from a leader. It is 0 while a leader is known. */
  readonly leaderSilenceMs: number
  /** This is set while the member cannot follow its cluster, so that its watches would be silent. */
  readonly refusal: RaftbaseError | undefined
  readonly isLearner: boolean
  readonly stateMachine: Pick<
    StateMachine,
    | 'store'
    | 'leases'
    | 'level'
    | 'isNew'
    | 'commonLevel'
    | 'durableBytes'
    | 'alarms'
    | 'auth'
    | 'timeMs'
    | 'lineage'
    | 'revisions'
  >
  /** The median of the members' clocks, in whole ms since 1970. Key deadlines are in this time. */
  clusterTimeMs(): number
  readonly access: Omit<Access, 'applied' | 'changed'>
  /** Never waits. */
  status(): NodeStatus
  readonly clusterChanges: Pick<ClusterChanges, 'change' | 'listedMembers'>
  readonly exporter: Pick<Exporter, 'hash' | 'open'>
  readonly feed: Pick<LogFeed, 'readEncoded' | 'heldBytes'>
  readonly requests: Pick<
    Requests,
    | 'enterWrite'
    | 'checkBatchWrite'
    | 'enterRead'
    | 'abandon'
    | 'propose'
    | 'confirm'
    | 'inSlices'
    | 'load'
  >
  readonly leases: Pick<
    Leases,
    'enter' | 'abandon' | 'list' | 'listInSlices' | 'ttlSecondsMin' | 'freeQuestions'
  >
  readonly firstLevel: Pick<FirstLevel, 'wait'>
  readonly watching: Pick<
    Watching,
    'watch' | 'onCompaction' | 'cancel' | 'resume' | 'isInStep' | 'before'
  >

  /**
   * Rejects with a RaftbaseError. After INVALID_ARGUMENT, REQUEST_TOO_LARGE, OVERLOADED, NO_LEADER,
   * NOT_READY, TIMEOUT, SHUTTING_DOWN or NO_SPACE, the write was not applied and never will be. After
   * OUTCOME_UNKNOWN it may have been. A TTL is refused with LEVEL_UNSUPPORTED below feature level 3.
   */
  put(
    request: { key: Uint8Array; value: Uint8Array; ttlMs?: number },
    options: CallOptions,
  ): Promise<PutResult>
  delete(request: { key: Uint8Array }, options: CallOptions): Promise<DeleteResult>
  /**
   * A linearizable read uses a read index, and a serializable one the local state as it is. Rejects
   * as `put` does, but never with OUTCOME_UNKNOWN.
   */
  get(
    request: { key: Uint8Array; consistency: Consistency; revision?: number },
    options: CallOptions,
  ): Promise<GetResult>
  /**
   * Makes every revision before `revision` unreadable. Their memory is freed gradually. Rejects
   * with REVISION_COMPACTED if that has already happened, with REVISION_FUTURE, and as `put` does.
   */
  compact(request: { revision: number }, options: CallOptions): Promise<CompactionResult>
  /**
   * Exports the state to a client, either with every write that was acknowledged before the call or
   * as it is locally. Rejects as `get` does, and with OVERLOADED if too many exports are in
   * progress.
   */
  exportSnapshot(
    request: { consistency: Consistency },
    options: CallOptions,
  ): Promise<SnapshotExport>
  /**
   * Returns a page of the committed log, to root only. Rejects as `get` does, with
   * LEVEL_UNSUPPORTED below feature level 2, with NOT_READY and with DISK_FAILED.
   */
  readLog(request: LogRequest, options: CallOptions): Promise<LogPage>
  /**
   * Transfers leadership to `target`, or to the most caught-up voter, and waits until the transfer
   * is confirmed. Rejects with NOT_LEADER on a follower.
   */
  transferLeader(target: MemberId | undefined, options: CallOptions): Promise<MemberId>
  /**
   * Works only on the leader and is idempotent: a change that is already in effect succeeds.
   * Rejects as store/node/cluster/membership.ts describes, with MEMBERSHIP_CONFLICT if the newest
   * change is not `expectedEpoch`.
   */
  changeMembership(
    request: MembershipRequest,
    options: CallOptions & { readonly expectedEpoch?: number; readonly mustBeAllowed?: () => void },
  ): Promise<MembershipOutcome>
  /**
   * Works on any member and is idempotent, because a level is never lowered. Rejects with
   * LEVEL_UNSUPPORTED while a member does not support the level, with MEMBERSHIP_CONFLICT, and as
   * `put` does.
   */
  finalize(request: FinalizeRequest, options: CallOptions): Promise<FinalizeResult>
}
