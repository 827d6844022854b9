// etcd's rules for membership changes, and the members as etcd's clients see them. A member that
// was added as a voter counts as one here from the start, although it is a learner until it has
// caught up. This module does no I/O.

import { unreachable } from '../../../../../lib/assert.ts'
import { addedAs } from '../../../../../lib/contracts/identity.ts'
import { quorumOf } from '../../../../../lib/health.ts'
import type { MemberRecord, StateMachine } from '../../apply/state-machine.ts'
import { CLUSTER_MEMBERS_MAX } from '../../../config/limits.ts'
import type { MemberId } from '../../../wire/raft-types.ts'

/** A membership change as an etcd client requests it. */
export type ClusterRequest =
  | { readonly action: 'add'; readonly peerUrls: readonly string[]; readonly isLearner: boolean }
  | { readonly action: 'update'; readonly id: MemberId; readonly peerUrls: readonly string[] }
  | { readonly action: 'promote' | 'remove'; readonly id: MemberId }

/** The reason that a change was not made and never will be. */
export type ChangeRefusal =
  | 'notFound'
  | 'peerUrlsExist'
  | 'notLearner'
  | 'learnerBehind'
  | 'tooManyLearners'
  | 'tooManyMembers'
  | 'notEnoughStarted'
  | 'unhealthy'
  /** Only an operator may change this membership. */
  | 'managed'
  /** A member of version 0.1.0 prevents the change, or may do so. */
  | 'needsLevel'

export interface ChangeSettings {
  /** These two are etcd's --max-learners and --strict-reconfig-check. */
  readonly learnersMax: number
  readonly isStrict: boolean
  /** This member has a membership file. */
  readonly isManaged: boolean
}

export interface EtcdMemberView extends MemberRecord {
  readonly isLearner: boolean
  readonly hasStarted: boolean
}

export interface ChangeView {
  readonly members: readonly EtcdMemberView[]
  readonly settings: ChangeSettings
  /**
   * Returns how long the validating member has been connected to `id`. The result is Infinity for
   * the member itself, and undefined without a connection.
   */
  readonly connectedMs: (id: MemberId) => number | undefined
}

/** As in etcd, a connection that is younger than this says nothing about a member's health. */
const STEADY_MS = 5000

/** Returns the members sorted by ID. */
export function etcdMemberViews(
  { members, confState }: Pick<StateMachine, 'members' | 'confState'>,
  token: string,
): readonly EtcdMemberView[] {
  return [...members.values()]
    .map((member) => ({
      ...member,
      isLearner: confState.learners.includes(member.id) && addedAs(token, member.id) !== 'voter',
      hasStarted: member.version !== '',
    }))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
}

/**
 * Returns undefined if this member has no objection. Only the leader knows whether a learner has
 * caught up.
 */
export function validateChange(
  request: ClusterRequest,
  view: ChangeView,
): ChangeRefusal | undefined {
  if (request.action === 'add') return validateAdd(request, view)
  const target = view.members.find(({ id }) => id === request.id)
  if (target === undefined) return 'notFound'
  const others = view.members.filter((member) => member !== target)
  switch (request.action) {
    case 'update':
      return isTaken(request.peerUrls, others) ? 'peerUrlsExist' : undefined
    case 'promote':
      return validatePromote(target, view)
    case 'remove':
      return validateRemove(target, view)
    default:
      return unreachable(request)
  }
}

function validateAdd(
  { peerUrls, isLearner }: Extract<ClusterRequest, { action: 'add' }>,
  view: ChangeView,
): ChangeRefusal | undefined {
  const { members, settings } = view
  const voters = votersOf(members)
  // The new member counts as down. Without the exception for a single voter, no cluster could ever
  // grow.
  if (settings.isStrict && voters.length > 1) {
    const needed = quorumOf(voters.length + 1)
    if (!isLearner && startedCount(voters) < needed) return 'notEnoughStarted'
    if (steadyCount(voters, view) < needed) return 'unhealthy'
  }
  if (isTaken(peerUrls, members)) return 'peerUrlsExist'
  if (isLearner && members.length - voters.length >= settings.learnersMax) return 'tooManyLearners'
  return members.length >= CLUSTER_MEMBERS_MAX ? 'tooManyMembers' : undefined
}

function validatePromote(target: EtcdMemberView, view: ChangeView): ChangeRefusal | undefined {
  if (!target.isLearner) return 'notLearner'
  const voters = votersOf(view.members)
  const isEnough = startedCount(voters) + 1 >= quorumOf(voters.length + 1)
  return isEnough || !view.settings.isStrict ? undefined : 'notEnoughStarted'
}

function validateRemove(target: EtcdMemberView, view: ChangeView): ChangeRefusal | undefined {
  if (target.isLearner) return undefined
  const voters = votersOf(view.members)
  const staying = voters.filter((voter) => voter !== target)
  if (staying.length === 0) return 'notEnoughStarted'
  if (!view.settings.isStrict) return undefined
  const needed = quorumOf(staying.length)
  if (startedCount(staying) < needed) return 'notEnoughStarted'
  // A member that is down is not part of the working majority.
  if (view.connectedMs(target.id) === undefined) return undefined
  return steadyCount(voters, view) - 1 < needed ? 'unhealthy' : undefined
}

function votersOf(members: readonly EtcdMemberView[]): readonly EtcdMemberView[] {
  return members.filter(({ isLearner }) => !isLearner)
}

function startedCount(members: readonly EtcdMemberView[]): number {
  return members.filter(({ hasStarted }) => hasStarted).length
}

function steadyCount(members: readonly EtcdMemberView[], { connectedMs }: ChangeView): number {
  return members.filter(({ id }) => (connectedMs(id) ?? 0) >= STEADY_MS).length
}

function isTaken(peerUrls: readonly string[], members: readonly EtcdMemberView[]): boolean {
  return members.some((member) => member.peerUrls.some((url) => peerUrls.includes(url)))
}
