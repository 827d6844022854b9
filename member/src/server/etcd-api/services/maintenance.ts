// etcd's Maintenance service: a member's status, and administrative requests to that one member.

import { type ErrorCode, RaftbaseError } from '../../../../../lib/errors.ts'
import { ETCD_CLUSTER_VERSION, ETCD_VERSION } from '../../../config/etcd-version.ts'
import type { NodeStatus } from '../../../store/node/types.ts'
import type { ServingMember } from '../../../store/node/facade.ts'
import {
  decodeDefragmentRequest,
  decodeMoveLeaderRequest,
  decodeStatusRequest,
  type DefragmentRequest,
  type MoveLeaderRequest,
  type StatusRequest,
  type StatusResponse,
  writeStatusResponse,
} from '../../../wire/maintenance.gen.ts'
import { alarmsOf } from './alarm.ts'
import { idNumber } from './cluster.ts'
import { NO_LEADER, NOT_FOR_LEARNERS } from '../error-map.ts'
import { type Status, status } from '../../../net/grpc/status.ts'
import { onceSwept } from '../swept.ts'
import { newMessage, type UnaryCall, unary } from '../unary.ts'

const PAGE_BYTES = 4096
/** etcd reports a disabled quota as the negative setting. The gateway would omit a zero. */
const NO_QUOTA = -1

const NOT_LEADER = status('failedPrecondition', 'etcdserver: not leader')
const BAD_TRANSFEREE = status('failedPrecondition', 'etcdserver: bad leader transferee')
const SILENT_TRANSFEREE = status(
  'failedPrecondition',
  `${BAD_TRANSFEREE.message}: that member does not answer`,
)

/** The statuses for a leadership transfer that did not happen or elected another member. */
const TRANSFER_FAILURES: Partial<Record<ErrorCode, Status>> = {
  NOT_LEADER,
  NO_LEADER: NOT_LEADER,
  NOT_READY: SILENT_TRANSFEREE,
  INVALID_ARGUMENT: BAD_TRANSFEREE,
}

/** Every member responds from its own state, without contacting its peers. */
export const memberStatus = unary<StatusRequest>({
  decode: decodeStatusRequest,
  begin(call, member) {
    const w = call.newResponse(member.stateMachine.store.revision)
    writeStatusResponse(w, statusOf(member))
    call.respond(w)
  },
})

/** Returns the figure that etcd calls its database size. Clients compare it with the quota. */
export function databaseBytes(status: NodeStatus): number {
  return Math.max(status.stateBytes, databaseBytesInUse(status))
}

/** etcd's database uses some pages even when it is empty, so scripts divide by this number. */
export function databaseBytesInUse({ quotaUsedBytes }: NodeStatus): number {
  return Math.max(quotaUsedBytes, PAGE_BYTES)
}

function statusOf(member: ServingMember): StatusResponse {
  const status = member.status()
  const { leader } = status
  return {
    header: undefined,
    version: ETCD_VERSION,
    dbSize: databaseBytes(status),
    leader: leader === undefined ? 0n : idNumber(leader),
    raftIndex: status.committed,
    raftTerm: status.term,
    raftAppliedIndex: status.applied,
    errors: [
      ...(leader === undefined ? [NO_LEADER.message] : []),
      ...alarmsOf(member).map(
        ({ memberId, alarm }) => `memberID:${idNumber(memberId)} alarm:${alarm} `,
      ),
    ],
    dbSizeInUse: databaseBytesInUse(status),
    isLearner: member.isLearner,
    storageVersion: ETCD_CLUSTER_VERSION,
    dbSizeQuota: status.quotaBytes ?? NO_QUOTA,
    downgradeInfo: { enabled: false, targetVersion: '' },
  }
}

/** Responds once the target has become the leader. */
export const moveLeader = unary<MoveLeaderRequest>({
  decode: decodeMoveLeaderRequest,
  begin(call, member) {
    if (member.isLearner) call.end(NOT_FOR_LEARNERS)
    else if (member.leader !== member.memberId) call.end(NOT_LEADER)
    else void transfer(call, member)
  },
})

async function transfer(call: UnaryCall<MoveLeaderRequest>, member: ServingMember): Promise<void> {
  const { members } = member.status()
  const target = members.find(({ id }) => idNumber(id) === call.request.targetID)
  if (target?.role !== 'voter') {
    call.end(BAD_TRANSFEREE)
    return
  }
  try {
    await member.transferLeader(target.id, { timeoutMs: call.timeoutMs })
    call.respond(newMessage())
  } catch (error) {
    const known = error instanceof RaftbaseError ? TRANSFER_FAILURES[error.code] : undefined
    if (known === undefined) call.failed(error)
    else call.end(known)
  }
}

/** Compaction frees memory by itself, so this method only waits until it has done so. */
export const defragment = unary<DefragmentRequest>({
  decode: decodeDefragmentRequest,
  begin(call, member) {
    const { compactRevision } = member.stateMachine.store
    if (member.isLearner) call.end(NOT_FOR_LEARNERS)
    else onceSwept(call, member, compactRevision, () => call.respond(newMessage()))
  },
})
