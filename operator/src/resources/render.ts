// What every builder of this folder gets, and what they share. A builder is a pure function of the context to one object,
// as it shall be applied; nothing a pod is made from depends on the number of members. Pure.

import type { MembershipEntry, RecoveryOrder } from '../../../lib/contracts/membership-file.ts'
import { fingerprint } from '../api/canonical.ts'
import type { KubeObject, ObjectMeta } from '../api/kube-object.ts'
import { APPLIED_ANNOTATION, clusterLabels, ownersOf } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'

/** How the operator was installed, where it matters to what it makes. */
export interface RenderOptions {
  /** Image of members whose cluster names none, without a tag. */
  readonly memberRepository: string
  /** Where the documents lie that conditions and events point at; undefined: they point at none. Nothing of a pod. */
  readonly docsUrl?: string
  /** By which new clusters are rendered, and the newest that it knows: {@link RENDERER_REVISION}. */
  readonly newestRenderer: number
  /** The `USER:GROUP` that OpenShift has assigned to the namespace of this cluster. */
  readonly assignedIds?: string
}

/**
 * How far the first start is. Completing: a majority has formed the cluster and not every member has data yet; who has none
 * may still start, but can make nothing by itself. Running: a member without data has lost it. Recovering: every member
 * stays out and tells what is on its volume.
 */
export type MembershipPhase = 'Bootstrapping' | 'Completing' | 'Running' | 'Recovering'

export interface RenderContext {
  readonly cluster: RaftCluster
  readonly options: RenderOptions
  /** Pods there shall be now, which is not what the spec says while the size changes. */
  readonly replicas: number
  /** Voters that a drain has to leave a majority of: those there are, or more if there are going to be more. */
  readonly voters: number
  readonly token: string
  readonly phase: MembershipPhase
  /** Undefined until the members have told it: that of a restored or adopted cluster cannot be computed. */
  readonly clusterId: string | undefined
  /** Members the cluster was made of. */
  readonly founders: number
  readonly membership: {
    readonly epoch: number
    readonly entries: readonly MembershipEntry[]
    /** An order in phase Recovering, and a record afterwards. */
    readonly recovery?: RecoveryOrder
  }
  /** By which revision of the rules the pods are rendered. */
  readonly renderer: number
  /** What the members' configuration file says. */
  readonly configuration: Configuration
}

export interface Configuration {
  readonly epoch: number
  readonly settings: Readonly<Record<string, string | number>>
}

/** What the pods are made from: nothing of it depends on how many there are. */
export type TemplateContext = Pick<RenderContext, 'cluster' | 'options' | 'renderer'>

/** One object of a cluster as it shall be. */
export interface Builder {
  (context: RenderContext): KubeObject
}

/**
 * Grows when the same RaftCluster is rendered into different pods. Pods that exist keep theirs until a change of the spec makes
 * them anew, or somebody approves (reconcile/operations/renderer.ts).
 *
 * 1: every setting on the command line. 2: what may change without a restart is in a mounted file. 3: members listen on IPv6 too.
 * 4: members request CPU and memory by default. 5: images that a checkout builds are never pulled.
 */
export const RENDERER_REVISION = 5

/** From which on members have a configuration file. */
export const CONFIG_FILE_RENDERER = 2

/** From which on members can be reached where pods have no IPv4 address. */
export const IPV6_RENDERER = 3

/** From this revision on, members have default resource requests. */
export const REQUESTS_RENDERER = 4

/** From this revision on, members never pull an image that a checkout builds. */
export const LOCAL_IMAGES_RENDERER = 5

export function childMeta(
  { cluster }: Pick<RenderContext, 'cluster'>,
  child: {
    readonly name: string
    readonly component: string
    readonly labels?: Readonly<Record<string, string>> | undefined
    readonly annotations?: Readonly<Record<string, string>> | undefined
  },
): ObjectMeta {
  const { name, namespace } = cluster.metadata
  return {
    name: child.name,
    namespace,
    labels: { ...child.labels, ...clusterLabels(name, child.component) },
    ...(child.annotations === undefined ? {} : { annotations: child.annotations }),
    ownerReferences: ownersOf(cluster),
  }
}

/** With the fingerprint of all of it, by which the next pass sees whether anything of it has to be written again. */
export function stamped(object: KubeObject): KubeObject {
  const annotations = { ...object.metadata.annotations, [APPLIED_ANNOTATION]: fingerprint(object) }
  return { ...object, metadata: { ...object.metadata, annotations } }
}
