// Lists and changes the members of a cluster through etcd's Cluster and Maintenance services. The
// members decide what is safe. This file resolves names, and retries in such a way that a lost
// response never causes a change to be made twice or to another member.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import type { RpcClient } from '../client/rpc-client.ts'
import type { CallOptions } from '../client/channel.ts'
import { type Access, dial } from '../client/dial.ts'
import { MEMBER_LIST, MEMBER_REMOVE, MOVE_LEADER, STATUS } from '../client/methods.ts'
import { CODES } from '../net/grpc/status.ts'
import type { CallTimeout } from './call-timeout.ts'

const MEMBER_ID = /^[0-9a-f]{16}$/

export interface ClusterMember {
  /** The id has 16 hex digits and is never used for another member. */
  readonly id: string
  /** The name is empty until the member has started for the first time. */
  readonly name: string
  /** It is true if the member was added as a learner and waits to be promoted by hand. */
  readonly isLearner: boolean
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
}

/** This is a linearizable read. */
export async function listMembers(rpc: RpcClient, call: CallOptions): Promise<ClusterMember[]> {
  const { members } = await rpc.call(MEMBER_LIST, { linearizable: true }, call)
  return members.map(({ ID, name, isLearner, peerURLs, clientURLs }) => ({
    id: idText(ID),
    name,
    isLearner,
    peerUrls: peerURLs,
    clientUrls: clientURLs,
  }))
}

/** Returns the id to remove. An unknown id is accepted, so that a removal by id is idempotent. */
export function idToRemove(members: readonly ClusterMember[], nameOrId: string): string {
  if (MEMBER_ID.test(nameOrId) && matching(members, nameOrId).length === 0) return nameOrId
  const { id } = findMember(members, nameOrId)
  if (isLastVoter(members, id)) throw lastVoterError(id)
  return id
}

function isLastVoter(members: readonly ClusterMember[], id: string): boolean {
  return members.every((other) => other.id === id || other.isLearner)
}

function lastVoterError(id: string): RaftbaseError {
  const message =
    'the last voter cannot be removed: let another member join first, or stop it with close()'
  return new RaftbaseError('MEMBERSHIP_UNSAFE', message, { details: { member: id } })
}

export async function removeById(rpc: RpcClient, id: string, timeout: CallTimeout): Promise<void> {
  const isLast = await timeout.retry(async () => {
    try {
      await rpc.call(MEMBER_REMOVE, { ID: BigInt(`0x${id}`) }, timeout.call)
    } catch (error) {
      // The others may have left meanwhile. etcd's refusal then blames members that never started.
      if (isTooFewStarted(error) && isLastVoter(await listMembers(rpc, timeout.call), id)) {
        return true
      }
      // An earlier attempt or another program has removed it.
      if (!hasCode(error, 'NOT_FOUND')) throw error
    }
    return false
  })
  if (isLast) throw lastVoterError(id)
}

function isTooFewStarted(error: unknown): boolean {
  if (!(error instanceof RaftbaseError)) return false
  return error.code === 'MEMBERSHIP_UNSAFE' && error.details['grpcCode'] === CODES.unknown
}

/** Returns the new leader. Only the leader takes the request, so it may have to be dialled. */
export async function moveLeader(
  rpc: RpcClient,
  { to, access }: { readonly to: string | undefined; readonly access: () => Access },
  timeout: CallTimeout,
): Promise<ClusterMember> {
  let firstLeaderId: string | undefined
  return timeout.retry(async () => {
    const members = await listMembers(rpc, timeout.call)
    const status = await rpc.call(STATUS, {}, timeout.call)
    const leader = members.find(({ id }) => id === idText(status.leader))
    const isLocal = status.header?.memberId === status.leader
    if (leader === undefined || (!isLocal && leader.clientUrls.length === 0)) {
      throw new RaftbaseError('NO_LEADER', 'no leader with a client URL is known')
    }
    firstLeaderId ??= leader.id
    const targets =
      to === undefined
        ? members.filter(({ id, isLearner }) => id !== firstLeaderId && !isLearner)
        : [findMember(members, to)]
    if (targets.includes(leader)) return leader
    const atLeader = isLocal ? rpc : dial(leader.clientUrls, access())
    try {
      return await moveToFirst(atLeader, targets, timeout)
    } finally {
      if (!isLocal) atLeader.close()
    }
  })
}

async function moveToFirst(
  atLeader: RpcClient,
  targets: readonly ClusterMember[],
  timeout: CallTimeout,
): Promise<ClusterMember> {
  for (const target of targets) {
    try {
      await atLeader.call(MOVE_LEADER, { targetID: BigInt(`0x${target.id}`) }, timeout.call)
      return target
    } catch (error) {
      const isTargetProblem = hasCode(error, 'NOT_READY') || hasCode(error, 'INVALID_ARGUMENT')
      if (!isTargetProblem || target === targets.at(-1)) throw error
    }
  }
  const message = 'no other voter can take over: let another member join first'
  throw new RaftbaseError('INVALID_ARGUMENT', message)
}

function findMember(members: readonly ClusterMember[], nameOrId: string): ClusterMember {
  const found = matching(members, nameOrId)
  if (found.length === 1) return found[0]!
  const details = { field: 'member', given: nameOrId }
  if (found.length === 0) {
    const names = members.map(({ id, name }) => name || `${id} (never started)`).join(', ')
    const message = `there is no member ${nameOrId}: the members are ${names}`
    throw new RaftbaseError('NOT_FOUND', message, { details })
  }
  const ids = found.map(({ id }) => id).join(', ')
  const message = `several members are called ${nameOrId}: give one of the ids ${ids}`
  throw new RaftbaseError('INVALID_ARGUMENT', message, { details })
}

function matching(members: readonly ClusterMember[], nameOrId: string): ClusterMember[] {
  return members.filter(({ id, name }) => id === nameOrId || name === nameOrId)
}

export function idText(id: bigint): string {
  return id.toString(16).padStart(16, '0')
}
