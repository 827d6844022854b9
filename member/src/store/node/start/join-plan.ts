// Plans the start of a member with a blank directory that joins an existing cluster
// (-initial-cluster-state existing). The cluster reports its members, and this member must be among
// them as a learner that has never started. It is matched by name or, if it was added without one,
// by its peer URLs. The checks and the error texts are etcd's. This module does no I/O.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import {
  addedAs,
  DEFAULT_TOKEN,
  type InitialMember,
} from '../../../../../lib/contracts/identity.ts'
import { type StateMachine, whyNameTooLong } from '../../apply/state-machine.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import { type Identity, memberIdOf } from '../identity.ts'
import { awaitingReplacement } from './lost-disk-errors.ts'
import type { ConfiguredStart, StartPlan } from './start-plan.ts'

/** A cluster's membership, as one of its members reports it. */
export interface FoundCluster {
  readonly clusterId: string
  readonly epoch: number
  readonly members: readonly {
    readonly id: MemberId
    readonly name: string
    readonly role: 'voter' | 'learner'
    readonly peerUrls: readonly string[]
    /** True if the member has published its attributes. */
    readonly hasStarted: boolean
  }[]
  /**
   * The token is sent only while a member that was added without a name has not started, because
   * that member was not given it.
   */
  readonly token?: string
  /** The feature level. Releases up to 0.2.0 leave it out. */
  readonly level?: number
}

type FoundMember = FoundCluster['members'][number]

export type JoinPlan = Exclude<StartPlan, { readonly type: 'join' }>

/** This is more than the number of disks that one name can plausibly have lost. */
const INCARNATION_MAX = 1000

/**
 * Returns the description that this member sends to joining members, or undefined while it does not
 * know the membership itself.
 */
export function describeCluster(
  { members, confState, membershipEpoch, level }: StateMachine,
  token?: string,
): Omit<FoundCluster, 'clusterId'> | undefined {
  if (members.size === 0) return undefined
  const isAwaited = [...members.values()].some(({ name }) => name === '')
  return {
    ...(isAwaited && token !== undefined ? { token } : {}),
    epoch: membershipEpoch,
    level,
    members: [...members.values()].map(({ id, name, peerUrls, version }) => ({
      id,
      name,
      role: confState.learners.includes(id) ? 'learner' : 'voter',
      peerUrls,
      hasStarted: version !== '',
    })),
  }
}

export function planJoin(
  configured: ConfiguredStart,
  responses: readonly FoundCluster[],
  path: string,
): JoinPlan {
  const { name, initialCluster } = configured
  const newest = responses.toSorted((a, b) => b.epoch - a.epoch)[0]
  if (newest === undefined) {
    const others = initialCluster.map((member) => member.name).filter((other) => other !== name)
    const remedy =
      others.length === 0
        ? `-initial-cluster names nobody but ${name}: give it as "raftbase member add" has shown it`
        : `start ${others.join(' or ')}, or correct -initial-cluster`
    const message = `cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs; ${remedy}`
    const details = { reason: 'noPeerAnswers', initialCluster: describeList(initialCluster) }
    return refuse('PEER_UNREACHABLE', message, details)
  }
  const others = responses.filter(({ clusterId }) => clusterId !== newest.clusterId)
  if (others.length > 0) {
    const clusterIds = [newest, ...others].map(({ clusterId }) => clusterId)
    return refuse(
      'CLUSTER_MISMATCH',
      'the peers belong to different clusters: correct -initial-cluster',
      { clusterIds },
    )
  }
  const own = newest.members.find((member) => isUnnamedAt(member, configured))
  return own === undefined
    ? planNamed(configured, newest, path)
    : planUnnamed(configured, newest, own)
}

/** True if `member` was added under the URLs that this process advertises, and has no name yet. */
function isUnnamedAt(member: FoundMember, { advertisePeerUrls }: ConfiguredStart): boolean {
  const isWaiting = member.name === '' && member.role === 'learner' && !member.hasStarted
  return isWaiting && member.peerUrls.some((url) => advertisePeerUrls.includes(url))
}

function planNamed(configured: ConfiguredStart, cluster: FoundCluster, path: string): JoinPlan {
  const { name, token, advertisePeerUrls } = configured
  const named = cluster.members.filter((member) => member.name === name)
  const own = named.find((member) => member.role === 'learner' && !member.hasStarted)
  const known =
    named.at(-1) ??
    cluster.members.find(
      ({ hasStarted, peerUrls }) =>
        hasStarted && peerUrls.some((url) => advertisePeerUrls.includes(url)),
    )
  if (own === undefined && known !== undefined) {
    const { detail } = awaitingReplacement({ name: known.name, memberId: known.id })
    const details = { directory: path, clusterId: cluster.clusterId }
    return refuse('AWAITING_REPLACEMENT', detail!, details)
  }
  if (own === undefined) {
    const why = listDifferenceOf(cluster, configured) ?? UNEQUAL
    // Users of etcd's command line get etcdctl commands instead (server/boot/rejoin-advice.ts).
    const remedy = configured.trustsDataDir ? '' : `: raftbase member add ${name}`
    const reason = `${why}; ${name} has not been added${remedy}`
    return refuseList(configured, cluster, reason)
  }
  const difference = differenceOf(cluster, configured)
  if (difference !== undefined) return refuseList(configured, cluster, difference)
  const incarnation = incarnationOf(own.id, token, name)
  if (incarnation === undefined) return refuseToken(token)
  return start(cluster, { memberId: own.id, name, incarnation, token })
}

/**
 * As in etcd, the names in -initial-cluster are ignored, because `etcdctl member add` prints
 * whatever names it finds.
 */
function planUnnamed(
  configured: ConfiguredStart,
  cluster: FoundCluster,
  own: FoundMember,
): JoinPlan {
  const { name, advertisePeerUrls, learnersMax } = configured
  const { members, token } = cluster
  const difference = listDifferenceOf(cluster, configured)
  if (difference !== undefined)
    return refuseList(configured, cluster, `${difference}; ${PRINTED_LIST}`)
  if (own.peerUrls.toSorted().join() !== advertisePeerUrls.toSorted().join()) {
    return refuseList(configured, cluster, `${noMatch(own)}; advertise exactly these URLs`)
  }
  const namesake = members.find((member) => member.name === name)
  if (namesake !== undefined) {
    const message = `the name ${name} is that of the member ${namesake.id}: choose another -name, or remove that member first`
    return refuse('CONFIG_INVALID', message, { reason: 'nameTaken', field: '-name', given: name })
  }
  const tooLong = whyNameTooLong(name, cluster)
  if (tooLong !== undefined) return { type: 'refuse', error: tooLong }
  const isAnyToken = configured.token === DEFAULT_TOKEN || configured.trustsDataDir
  if (token === undefined || addedAs(token, own.id) === undefined)
    return refuseToken(configured.token)
  if (!isAnyToken && configured.token !== token) return refuseToken(configured.token)
  const learners = members.filter(
    ({ id, role }) => role === 'learner' && addedAs(token, id) !== 'voter',
  )
  if (learners.length > learnersMax) {
    const message = `membership: too many learner members in cluster; give -max-learners ${learners.length}`
    const details = { reason: 'tooManyLearners', field: '-max-learners', given: learnersMax }
    return refuse('CONFIG_INVALID', message, details)
  }
  return start(cluster, { memberId: own.id, name, incarnation: 1, token })
}

function start(
  { clusterId, members }: FoundCluster,
  own: Omit<Identity, 'clusterId' | 'initialCluster'>,
): JoinPlan {
  return {
    type: 'start',
    // A joining member takes its membership from the leader, and not from the initial members.
    identity: { ...own, clusterId, initialCluster: '' },
    members: [],
    peers: members
      .filter(({ id }) => id !== own.memberId)
      .map(({ id, name, peerUrls }) => ({ id, name, peerUrls })),
    // The cluster's response may be stale: another process may have participated under this ID
    // since.
    peerCheck: 'majority',
    voters: members.filter(({ role }) => role === 'voter'),
  }
}

const UNEQUAL = 'member count is unequal'
const PRINTED_LIST =
  'give -initial-cluster as "etcdctl member add" has printed it, with all current members'

/** Compares the lists by URLs alone, and describes a difference in etcd's words. */
function listDifferenceOf(
  { members }: FoundCluster,
  { initialCluster }: ConfiguredStart,
): string | undefined {
  const given = new Set(initialCluster.flatMap(({ peerUrls }) => peerUrls))
  if (given.size !== new Set(members.flatMap(({ peerUrls }) => peerUrls)).size) return UNEQUAL
  const lost = members.find(({ peerUrls }) => !peerUrls.every((url) => given.has(url)))
  return lost && noMatch(lost)
}

function noMatch({ id, peerUrls }: FoundMember): string {
  return `PeerURLs: no match found for existing member (${id}, [${peerUrls.join(' ')}])`
}

function refuseList(configured: ConfiguredStart, { members }: FoundCluster, why: string): JoinPlan {
  const accepted = describeList(members)
  return refuse('CONFIG_INVALID', `error validating peerURLs ${accepted}: ${why}`, {
    reason: 'peerUrls',
    field: '-initial-cluster',
    given: describeList(configured.initialCluster),
    accepted,
  })
}

function refuseToken(given: string): JoinPlan {
  return refuse('CONFIG_INVALID', 'the member that was added has an id of another cluster token', {
    reason: 'token',
    field: '-initial-cluster-token',
    given,
    accepted: 'that of the cluster',
  })
}

function describeList(members: readonly InitialMember[]): string {
  return members.flatMap(({ name, peerUrls }) => peerUrls.map((url) => `${name}=${url}`)).join(',')
}

const SAME_LIST =
  'give -initial-cluster as the cluster has it, or correct that first (raftbase member update)'

/** Two incarnations of one name count once: the one whose disk was lost, and its replacement. */
function differenceOf(
  { members }: FoundCluster,
  { initialCluster, name, advertisePeerUrls }: ConfiguredStart,
): string | undefined {
  const urls = new Map<string, Set<string>>()
  for (const member of members) {
    const known = urls.get(member.name) ?? new Set<string>()
    for (const url of member.peerUrls) known.add(url)
    urls.set(member.name, known)
  }
  if (urls.size !== initialCluster.length) return `${UNEQUAL}; ${SAME_LIST}`
  const matches = (memberName: string, theirs: readonly string[]): boolean => {
    const known = urls.get(memberName)
    return known !== undefined && theirs.every((url) => known.has(url))
  }
  const lost = initialCluster.find((member) => !matches(member.name, member.peerUrls))
  if (lost !== undefined) {
    const own = `${lost.name}, ${lost.peerUrls.join(',')}`
    return `PeerURLs: no match found for existing member (${own}); ${SAME_LIST}`
  }
  if (matches(name, advertisePeerUrls)) return undefined
  return `this member advertises ${advertisePeerUrls.join(',')}, it was added under other URLs; correct -advertise-peer-url, or the cluster (raftbase member update ${name})`
}

function incarnationOf(id: MemberId, token: string, name: string): number | undefined {
  for (let incarnation = 1; incarnation <= INCARNATION_MAX; incarnation++) {
    if (memberIdOf(token, name, incarnation) === id) return incarnation
  }
  return undefined
}

function refuse(
  code: ConstructorParameters<typeof RaftbaseError>[0],
  message: string,
  details: Readonly<Record<string, unknown>>,
): JoinPlan {
  return { type: 'refuse', error: new RaftbaseError(code, message, { details }) }
}
