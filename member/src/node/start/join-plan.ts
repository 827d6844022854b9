// PURE: what a member with a blank directory does that is told to join an existing cluster (-initial-cluster-state existing).
// The cluster says who belongs to it; this member must be among them as a learner that has never started: under its name, or, if it
// was added without one, under its peer URLs. What is checked and the texts of the refusals are etcd's.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { addedAs, DEFAULT_TOKEN, type InitialMember } from '../../../../lib/contracts/identity.ts'
import { type StateMachine, whyNameTooLong } from '../../apply/state-machine.ts'
import type { MemberId } from '../../raft/types.ts'
import { type Identity, memberIdOf } from '../identity.ts'
import { awaitingReplacement } from './forgotten.ts'
import type { ConfiguredStart, StartPlan } from './start-plan.ts'

/** Who belongs to a cluster, as one of its members says. */
export interface FoundCluster {
  readonly clusterId: string
  readonly epoch: number
  readonly members: readonly {
    readonly id: MemberId
    readonly name: string
    readonly role: 'voter' | 'learner'
    readonly peerUrls: readonly string[]
    /** It has told what it is. */
    readonly hasStarted: boolean
  }[]
  /** Told only while a member that was added without a name has not started: nobody has given it one. */
  readonly token?: string
  /** The feature level. Releases up to 0.2.0 leave it out. */
  readonly level?: number
}

type FoundMember = FoundCluster['members'][number]

export type JoinPlan = Exclude<StartPlan, { readonly type: 'join' }>

/** Beyond any number of disks that one name has lost. */
const INCARNATION_MAX = 1000

/** What this member tells others who want to join; undefined while it does not know itself. */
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

/** Whether it is the member that was added under the URLs that this one advertises, and has no name yet. */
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
    // Users of etcd's command line are told the commands of etcdctl (boot/rejoin-advice.ts).
    const remedy = configured.trustsDataDir === true ? '' : `: raftbase member add ${name}`
    const reason = `${why}; ${name} has not been added${remedy}`
    return refuseList(configured, cluster, reason)
  }
  const difference = differenceOf(cluster, configured)
  if (difference !== undefined) return refuseList(configured, cluster, difference)
  const incarnation = incarnationOf(own.id, token, name)
  if (incarnation === undefined) return refuseToken(token)
  return start(cluster, { memberId: own.id, name, incarnation, token })
}

/** The names in -initial-cluster do not count, as in etcd: `etcdctl member add` prints what it finds. */
function planUnnamed(
  configured: ConfiguredStart,
  cluster: FoundCluster,
  own: FoundMember,
): JoinPlan {
  const { name, advertisePeerUrls, learnersMax = Number.POSITIVE_INFINITY } = configured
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
  const isAnyToken = configured.token === DEFAULT_TOKEN || configured.trustsDataDir === true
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
    // It takes its membership from the leader, and not from the founders.
    identity: { ...own, clusterId, initialCluster: '' },
    members: [],
    peers: members
      .filter(({ id }) => id !== own.memberId)
      .map(({ id, name, peerUrls }) => ({ id, name, peerUrls })),
    // What was asked may be old: somebody else may have taken part under this id since.
    asks: 'aMajority',
    voters: members.filter(({ role }) => role === 'voter'),
  }
}

const UNEQUAL = 'member count is unequal'
const PRINTED_LIST =
  'give -initial-cluster as "etcdctl member add" has printed it, with all current members'

/** By URLs alone, in etcd's words. */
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

/** Two lives of one name count once: those of a disk that was lost and of the one that replaces it. */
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
