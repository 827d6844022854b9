// Gathers the inputs of a reconcile: the RaftCluster, the objects with its names, its pods and
// claims, and its members' reports. Caches are used where staleness is harmless. While a cluster
// may still need a bootstrap, or is being deleted, the API server is queried directly. This module
// only reads.

import type { Clock } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import { NOT_CLIENTS } from '../api/clients.ts'
import type { KubeObject, ObjectKey, ResourceType } from '../api/kube-object.ts'
import { CLUSTER_LABEL } from '../api/labels.ts'
import { claimName, memberHost, memberName, shortMemberHost } from '../api/names.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { PODS, RAFT_CLUSTERS, SERVICES, VOLUME_CLAIMS } from '../api/resource-types.ts'
import { readRaftCluster } from '../api/validate.ts'
import type { CacheSet } from '../controller/cache.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import { type EventQuery, refusedPods, warningAbout } from '../kube/obstacles.ts'
import type { MemberTrust } from '../member-client/trust.ts'
import {
  CHILDREN,
  type ChildKind,
  MEMBERSHIP,
  SERVICE_ACCOUNT,
  STATEFUL_SET,
} from '../resources/children.ts'
import type { RenderOptions } from '../resources/render.ts'
import type { Archivers } from './archivers.ts'
import type { AuthManager } from './auth-manager.ts'
import type { Certificates } from './certificates.ts'
import type { ClientPods } from './client-pods.ts'
import type { ClientSecrets } from './client-secret.ts'
import { hasOldDomain } from './facts/domain.ts'
import type { Monitors } from './monitors.ts'
import { observeData } from './observe-data.ts'
import { observeAssignedIds } from './observe-ids.ts'
import { observeNodes } from './observe-nodes.ts'
import type { ClaimFacts, Observed, PodFacts, Refusal, Rejection, TlsObserved } from './observed.ts'
import { readClaim, readPod } from './pod-facts.ts'
import type { MemberStatusCache } from './member-status-cache.ts'
import type { Topology } from './topology.ts'
import type { UserSecrets } from './user-secrets.ts'

/**
 * A cluster has few members. Pods or claims with its label beyond this number are unrelated, and
 * are ignored.
 */
const LIST_LIMIT = 500

export interface ObserveOptions {
  readonly api: KubeApi
  readonly caches: CacheSet
  readonly statusCache: MemberStatusCache
  readonly clock: Clock
  readonly render: RenderOptions
  readonly certificates: Certificates
  readonly auth: AuthManager
  readonly monitors: Monitors
  readonly archivers: Archivers
  readonly clientPods: ClientPods
  readonly clientSecrets: ClientSecrets
  readonly userSecrets: UserSecrets
  /** It is absent unless the operator may read nodes and PersistentVolumes. */
  readonly topology?: Topology
  /** Receives the credentials with which to reach each member. */
  readonly trust: Pick<MemberTrust, 'use'>
}

/** Returns the current RaftCluster, or undefined if it does not exist. */
export async function observeCluster(
  key: ObjectKey,
  { api, caches }: ObserveOptions,
  signal: AbortSignal,
): Promise<RaftCluster | undefined> {
  const cached = caches.of(RAFT_CLUSTERS).get(key)
  const known = cached === undefined ? undefined : readRaftCluster(cached)
  if (known !== undefined && !needsFreshReads(known)) return known
  const fresh = await api.get(RAFT_CLUSTERS, key, { signal })
  return fresh === undefined ? undefined : readRaftCluster(fresh)
}

export async function observe(
  cluster: RaftCluster,
  options: ObserveOptions,
  context: {
    readonly signal: AbortSignal
    readonly rejection: Rejection | undefined
    readonly refusal: Refusal | undefined
    readonly electingSeconds: number | undefined
    readonly bypassCache?: boolean
  },
): Promise<Observed> {
  const careful = context.bypassCache === true || needsFreshReads(cluster)
  const { signal, rejection, refusal, electingSeconds } = context
  // Read in reverse order of creation: claims, then the StatefulSet, then the membership file. A
  // cluster that another operator process is creating right now must not look as if it had lost its
  // earlier objects.
  const [pods, bound] = await Promise.all([
    observePods(cluster, options, { bypassCache: careful, signal }),
    observeClaims(cluster, options, { bypassCache: careful, signal }),
  ])
  const children = await observeChildren(cluster, pods, options, { bypassCache: careful, signal })
  const { uid, namespace } = cluster.metadata
  const statefulSet = children.get(STATEFUL_SET.title)
  const query = { api: options.api, namespace, nowMs: options.clock.wallMs(), signal }
  // Events are read before the members are queried, so that a slow list does not age their reports.
  const obstacles = await observeObstacles(statefulSet, { pods, claims: bound }, query)
  const placed = await options.topology?.observe(cluster, { pods, claims: bound }, signal)
  const { topology, claims = bound } = placed ?? {}
  const secrets = await options.auth.read(cluster, signal)
  const tls = await observeTls(cluster, pods, options, { login: secrets?.login, signal })
  const userSecrets = await options.userSecrets.observe(cluster, signal)
  const monitors = await options.monitors.observe(cluster, signal)
  const archiver = await options.archivers.observe(cluster, query)
  const tier = await options.clientPods.observe(cluster, signal)
  const statusCache = await options.statusCache.observe(uid, pods, signal)
  const seen = { cluster, pods, statusCache, userPasswords: options.userSecrets.passwordsOf(uid) }
  const auth = secrets && (await options.auth.observe(secrets, seen, signal))
  const secret =
    tier && (await options.clientSecrets.observe(defined({ cluster, pods, auth }), signal))
  const clients = tier && defined({ ...tier, secret })
  const { api, caches } = options
  const nodes = topology ? await observeNodes(pods, statusCache, { api, signal }) : []
  const hasPods = pods.length > 0
  const assignedIds = await observeAssignedIds(cluster, { statefulSet, hasPods }, { api, signal })
  const data = await observeData(cluster, { statefulSet, claims }, { ...query, caches })
  return {
    now: `${new Date(options.clock.wallMs()).toISOString().slice(0, 19)}Z`,
    cluster,
    options: { ...options.render, ...defined({ assignedIds }) },
    children,
    pods,
    claims,
    statusCache,
    obstacles,
    ...data,
    ...(nodes.length === 0 ? {} : { nodes }),
    ...defined({ topology, userSecrets }),
    ...defined({ tls, auth, monitors, archiver, clients, rejection, refusal, electingSeconds }),
  }
}

async function observeObstacles(
  statefulSet: KubeObject | undefined,
  { pods, claims }: Pick<Observed, 'pods' | 'claims'>,
  query: EventQuery,
): Promise<ReadonlyMap<string, string>> {
  const { name = '', uid = '' } = statefulSet?.metadata ?? {}
  const { replicas = 0 } = (statefulSet?.['spec'] ?? {}) as { readonly replicas?: number }
  const missing = Array.from({ length: Math.min(replicas, LIST_LIMIT) }, (_, ordinal) =>
    memberName(name, ordinal),
  ).filter((wanted) => !pods.some((pod) => pod.name === wanted))
  const pending = [
    ...pods.filter(({ reason }) => reason === 'ContainerCreating' || reason === 'PodInitializing'),
    ...claims.filter(({ phase }) => phase === 'Pending'),
  ]
  const [refusals, ...warnings] = await Promise.all([
    refusedPods(uid, missing, query),
    ...pending.map(async (object) => {
      const warning = await warningAbout(object, query)
      return warning === undefined ? [] : [[object.name, warning] as const]
    }),
  ])
  return new Map([...refusals, ...warnings.flat()])
}

/**
 * Reads the cluster's certificates, if it has any, and registers the credentials for reaching its
 * members.
 */
async function observeTls(
  cluster: RaftCluster,
  pods: readonly PodFacts[],
  { certificates, trust }: ObserveOptions,
  { login, signal }: { readonly login: string | undefined; readonly signal: AbortSignal },
): Promise<TlsObserved | undefined> {
  const hasTlsPods = pods.some(({ isSecure }) => isSecure === true)
  const found = await certificates.observe(cluster, { hasTlsPods, signal })
  for (const pod of pods) {
    const { ip, name, isSecure } = pod
    if (ip === undefined || isSecure !== true || found?.credentials === undefined) continue
    // A member's certificate also has its name without the domain, whichever domain that is.
    const hostOf = hasOldDomain(cluster, pod) ? shortMemberHost : memberHost
    const servername = hostOf(cluster, name)
    trust.use(ip, { ...found.credentials, servername, ...defined({ auth: login }) })
  }
  return found?.facts
}

/** True if a decision based on a stale cache could destroy something. */
export function needsFreshReads({ metadata, status }: RaftCluster): boolean {
  const isUnderWay =
    status.clusterId === undefined ||
    status.operation !== undefined ||
    status.recovery?.phase === 'Fencing'
  return isUnderWay || metadata.deletionTimestamp !== undefined
}

interface ReadMode {
  readonly bypassCache: boolean
  readonly signal: AbortSignal
}

/**
 * An object that is not in the cache may exist without the operator's label, so the API server is
 * asked whether the name is free.
 */
async function observeChildren(
  cluster: RaftCluster,
  pods: readonly PodFacts[],
  { api, caches, render: { newestRenderer } }: ObserveOptions,
  { bypassCache, signal }: ReadMode,
): Promise<ReadonlyMap<string, KubeObject>> {
  const { name, namespace } = cluster.metadata
  const renderer = cluster.status.rendererRevision ?? newestRenderer
  const size = { voters: cluster.spec.replicas, renderer }
  const readChild = async (
    kind: ChildKind,
  ): Promise<readonly (readonly [string, KubeObject])[]> => {
    const key = { namespace, name: kind.nameOf(name) }
    const isWitness = kind === SERVICE_ACCOUNT && cluster.metadata.deletionTimestamp !== undefined
    // A cached Service may still have the selector of the previous member's drain.
    const drains = kind.type === SERVICES && pods.some(({ isDraining }) => isDraining)
    const decides = kind === STATEFUL_SET || kind === MEMBERSHIP || isWitness || drains
    const cached = bypassCache && decides ? undefined : caches.of(kind.type).get(key)
    if (cached !== undefined) return [[kind.title, cached]]
    if (!kind.isWanted(cluster, size)) return []
    const live = await api.get(kind.type, key, { signal })
    return live === undefined ? [] : [[kind.title, live]]
  }
  const last = await readChild(STATEFUL_SET)
  const others = await Promise.all(CHILDREN.filter((kind) => kind !== STATEFUL_SET).map(readChild))
  return new Map([...others.flat(), ...last])
}

async function observePods(
  cluster: RaftCluster,
  options: ObserveOptions,
  mode: ReadMode,
): Promise<readonly PodFacts[]> {
  const { name } = cluster.metadata
  const objects = await listOf(PODS, cluster, options, mode)
  return objects
    .filter((object) => !hasOtherController(object))
    .flatMap((object) => readPod(name, object) ?? [])
    .toSorted((left, right) => left.ordinal - right.ordinal)
}

/**
 * True if the pod's controller is not a StatefulSet, so that it merely carries the cluster's label.
 */
function hasOtherController(pod: KubeObject): boolean {
  const owner = pod.metadata.ownerReferences?.find(({ controller }) => controller === true)
  return owner !== undefined && owner.kind !== 'StatefulSet'
}

/** A claim left by an earlier cluster may have no label, so it is also fetched by name. */
async function observeClaims(
  cluster: RaftCluster,
  options: ObserveOptions,
  mode: ReadMode,
): Promise<readonly ClaimFacts[]> {
  const { name, namespace } = cluster.metadata
  const listed = await listOf(VOLUME_CLAIMS, cluster, options, mode)
  const known = new Set(listed.map((claim) => claim.metadata.name))
  const missing = mode.bypassCache
    ? Array.from({ length: cluster.spec.replicas }, (_, ordinal) =>
        claimName(name, ordinal),
      ).filter((claim) => !known.has(claim))
    : []
  const found = await Promise.all(
    missing.map((claim) =>
      options.api.get(VOLUME_CLAIMS, { namespace, name: claim }, { signal: mode.signal }),
    ),
  )
  return [...listed, ...found.filter((claim) => claim !== undefined)]
    .flatMap((object) => readClaim(name, object) ?? [])
    .toSorted((left, right) => left.ordinal - right.ordinal)
}

async function listOf(
  type: ResourceType,
  cluster: RaftCluster,
  { api, caches }: ObserveOptions,
  { bypassCache, signal }: ReadMode,
): Promise<readonly KubeObject[]> {
  const { name, namespace } = cluster.metadata
  if (!bypassCache) return caches.of(type).byLabel({ namespace, label: CLUSTER_LABEL, value: name })
  // An operation lists the pods up to four times a second, and there may be hundreds of clients.
  const labelSelector = `${CLUSTER_LABEL}=${name},${NOT_CLIENTS}`
  const page = await api.list(type, { namespace, labelSelector, limit: LIST_LIMIT, signal })
  return page.items
}
