// Finds the RaftCluster that a command targets, with its pods and backups.

import { newestFirst, type RaftBackup, readRaftBackup } from '../src/api/backup.ts'
import type { KubeObject, ResourceType } from '../src/api/kube-object.ts'
import { CLUSTER_LABEL, RESTARTED_AT_ANNOTATION, selectorText } from '../src/api/labels.ts'
import { type FlaggedContainer, hasMemberFlag } from '../src/api/member-flags.ts'
import { ordinalOf } from '../src/api/names.ts'
import type { RaftCluster } from '../src/api/raft-cluster.ts'
import { PODS, RAFT_BACKUPS, RAFT_CLUSTERS } from '../src/api/resource-types.ts'
import { readRaftCluster } from '../src/api/validate.ts'
import { Failure, isFailure, orFailure } from './failure.ts'
import type { KubeApi } from './kube/api.ts'

/** A client pod's container has this name too. */
export const MEMBER_CONTAINER = 'member'
const COMPONENT_LABEL = 'app.kubernetes.io/component'
const CLIENTS_COMPONENT = 'clients'

export interface MemberPod {
  readonly name: string
  readonly uid: string | undefined
  readonly node: string | undefined
  readonly restarts: number
  readonly isRunning: boolean
  readonly isReady: boolean
  readonly image: string | undefined
  /** Identifies the last restart that was requested before the pod was created. */
  readonly restartedAt: string | undefined
  /** `Running`, `Pending`, `CrashLoopBackOff`, … */
  readonly state: string
  /** The mode with which the pod was started, which can differ from the spec during a rollout. */
  readonly tls: 'none' | 'server' | 'mutual'
}

interface Pod {
  readonly metadata: KubeObject['metadata']
  readonly spec: {
    readonly nodeName?: string
    readonly containers: readonly (FlaggedContainer & { readonly image?: string })[]
  }
  readonly status?: {
    readonly phase?: string
    readonly conditions?: readonly { readonly type: string; readonly status: string }[]
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly restartCount: number
      readonly state?: Readonly<Record<string, { readonly reason?: string }>>
    }[]
  }
}

/** Without a name, returns the namespace's only RaftCluster. */
export async function findCluster(api: KubeApi, given: string | undefined): Promise<RaftCluster> {
  const name = given?.replace(/^(raftclusters?(\.raftbase\.io)?|rbc)\//, '')
  const named = name === undefined ? undefined : await orFailure(api.get(RAFT_CLUSTERS, name))
  if (named !== undefined && !isFailure(named)) return clusterOf(named)
  if (named !== undefined && named.kind !== 'notFound') throw named
  const all = await api.list(RAFT_CLUSTERS)
  if (name === undefined && all.length === 1) return clusterOf(all[0]!)
  const names = all.map(({ metadata }) => metadata.name).join(', ')
  const where = `namespace ${api.namespace}`
  if (all.length === 0) {
    const remedy = '"kubectl get raftclusters -A" lists all, and -n chooses the namespace'
    throw new Failure('notFound', `${where} has no RaftCluster${name ? ` ${name}` : ''}: ${remedy}`)
  }
  if (name === undefined)
    throw new Failure('usage', `${where} has several RaftClusters: name one of ${names}`)
  throw new Failure('notFound', `${where} has no RaftCluster ${name}, only ${names}`)
}

export function clusterOf(object: KubeObject): RaftCluster {
  const cluster = readRaftCluster(object)
  if (cluster !== undefined) return cluster
  throw new Failure('refused', `RaftCluster ${object.metadata.name} has no spec.version: set it`)
}

/** Lists the member pods by ordinal. */
export async function podsOf(api: KubeApi, cluster: string): Promise<readonly MemberPod[]> {
  const pods = await api.list<Pod>(PODS, { labelSelector: selectorText(cluster) })
  const ordinal = ({ metadata }: Pod) => ordinalOf(cluster, metadata.name) ?? -1
  return pods
    .filter((pod) => ordinal(pod) >= 0)
    .toSorted((left, right) => ordinal(left) - ordinal(right))
    .map(memberPodOf)
}

/** Lists the client pods of an application, those that are not ready first. */
export async function clientPodsOf(
  api: KubeApi,
  { metadata, spec, status }: RaftCluster,
): Promise<readonly MemberPod[]> {
  if ((spec.application?.clients ?? status.application?.clients) === undefined) return []
  const labelSelector = `${CLUSTER_LABEL}=${metadata.name},${COMPONENT_LABEL}=${CLIENTS_COMPONENT}`
  const pods = await api.list<Pod>(PODS, { labelSelector })
  return pods
    .map(memberPodOf)
    .toSorted((left, right) => Number(left.isReady) - Number(right.isReady))
}

export function isClientPod({ metadata }: KubeObject): boolean {
  return metadata.labels?.[COMPONENT_LABEL] === CLIENTS_COMPONENT
}

/** Lists the member pods, and then the client pods. */
export async function instancesOf(
  api: KubeApi,
  cluster: RaftCluster,
): Promise<readonly MemberPod[]> {
  const tiers = [podsOf(api, cluster.metadata.name), clientPodsOf(api, cluster)]
  return (await Promise.all(tiers)).flat()
}

export function podNamed(pods: readonly MemberPod[], name: string, flag: string): MemberPod {
  const pod = pods.find((one) => one.name === name || one.name.endsWith(`-${name}`))
  if (pod !== undefined) return pod
  const names = pods.map((one) => one.name).join(', ') || 'none'
  throw new Failure('usage', `--${flag} is "${name}", and the members with a pod are: ${names}`)
}

/** Lists the backups, the newest first. The RaftCluster need not exist any more. */
export async function backupsOf(api: KubeApi, cluster: string): Promise<readonly RaftBackup[]> {
  return newestFirst((await referringTo(api, RAFT_BACKUPS, cluster)).map(readRaftBackup))
}

/** Lists the RaftBackups or schedules that refer to this cluster. */
export async function referringTo(api: KubeApi, type: ResourceType, cluster: string) {
  type Referring = KubeObject & { readonly spec: RaftBackup['spec'] }
  return (await api.list<Referring>(type)).filter(({ spec }) => spec.clusterRef.name === cluster)
}

function memberPodOf({ metadata, spec, status }: Pod): MemberPod {
  const container = status?.containerStatuses?.find(({ name }) => name === MEMBER_CONTAINER)
  const member = spec.containers.find(({ name }) => name === MEMBER_CONTAINER)
  const has = (flag: string) => hasMemberFlag(member, flag)
  const [detail] = Object.values(container?.state ?? {})
  const restarts = container?.restartCount ?? 0
  const ready = status?.conditions?.find(({ type }) => type === 'Ready')
  const isTerminating = metadata.deletionTimestamp !== undefined
  return {
    name: metadata.name,
    uid: metadata.uid,
    node: spec.nodeName,
    restarts,
    isRunning: container?.state?.['running'] !== undefined,
    isReady: !isTerminating && ready?.status === 'True',
    image: member?.image,
    restartedAt: metadata.annotations?.[RESTARTED_AT_ANNOTATION],
    state: isTerminating ? 'Terminating' : (detail?.reason ?? status?.phase ?? 'Pending'),
    tls: has('-trusted-ca-file') ? 'mutual' : has('-cert-file') ? 'server' : 'none',
  }
}

/** Ends an error message with the command that shows this cluster's status. */
export function statusHint(api: KubeApi, { metadata }: RaftCluster): string {
  return `see "kubectl raftbase status ${metadata.name} ${api.where}"`
}
