// The context and helpers that all builders in this directory share. A builder is a pure function
// from the context to one object to apply. Nothing in the pod template depends on the number of
// members.

import type { Exposure } from '../../../lib/contracts/exposure.ts'
import type { MembershipEntry, RecoveryOrder } from '../../../lib/contracts/membership-file.ts'
import { fingerprint } from '../api/canonical.ts'
import type { KubeObject, ObjectMeta } from '../api/kube-object.ts'
import { APPLIED_ANNOTATION, clusterLabels, ownersOf, SERVING_LABELS } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'

/** The operator's settings that affect the objects that it renders. */
export interface RenderOptions {
  /** The image repository, without a tag, for members whose cluster names none. */
  readonly memberRepository: string
  /**
   * The base URL of the manual, for links in conditions and events. Without it they have none. It
   * never affects a pod.
   */
  readonly docsUrl?: string
  /**
   * The newest renderer revision that this operator knows, which new clusters use. See {@link
   * RENDERER_REVISION}.
   */
  readonly newestRenderer: number
  /** The `USER:GROUP` that OpenShift has assigned to the namespace of this cluster. */
  readonly assignedIds?: string
}

/**
 * The progress of the bootstrap, as the members are to see it.
 *
 * - Completing: a majority has formed the cluster, but not every member has data yet. An empty
 *   member may still start, but cannot form a cluster itself.
 * - Running: a member without data has lost it.
 * - Recovering: every member stays parked and reports what is on its volume.
 */
export type MembershipPhase = 'Bootstrapping' | 'Completing' | 'Running' | 'Recovering'

export interface RenderContext {
  readonly cluster: RaftCluster
  readonly options: RenderOptions
  /** The number of pods to run now, which differs from the spec during scaling. */
  readonly replicas: number
  /**
   * The number of voters of which a drain must leave a majority: the current number, or the target
   * of a scale-up.
   */
  readonly voters: number
  /** While a member changes its volume, this is the number of all pods: none may be evicted. */
  readonly podsKept?: number
  readonly token: string
  readonly phase: MembershipPhase
  /**
   * Undefined until the members have reported it, because the ID of a restored or adopted cluster
   * cannot be computed.
   */
  readonly clusterId: string | undefined
  /** The number of initial members. */
  readonly initialCount: number
  readonly membership: {
    readonly epoch: number
    readonly entries: readonly MembershipEntry[]
    /**
     * In phase Recovering, this tells the members how to recover. Afterwards it records that
     * recovery.
     */
    readonly recovery?: RecoveryOrder
    /** The pods that have left the Services. It is absent if there are none. */
    readonly draining?: readonly string[]
    readonly replaced?: true
    readonly exposure?: Exposure
  }
  /** The renderer revision for the pods. */
  readonly renderer: number
  /** The contents of the members' configuration file. */
  readonly configuration: Configuration
  /** The pods behind the application's Service. It is absent if only the voters are. */
  readonly servedBy?: 'clients' | 'both'
}

export interface Configuration {
  readonly epoch: number
  readonly settings: Readonly<Record<string, string | number | boolean>>
  /** The size to which an embedded member's durable data may grow beyond the quota in `settings`. */
  readonly durableQuotaBytes?: number | undefined
}

/** The inputs of the pod template. None depends on the number of pods. */
export type TemplateContext = Pick<RenderContext, 'cluster' | 'options' | 'renderer'>

/** Builds one desired object of a cluster. */
export interface Builder {
  (context: RenderContext): KubeObject
}

/**
 * Increases whenever the same RaftCluster would be rendered into different pods. Existing pods keep
 * their revision until a spec change recreates them, or the user approves a newer one
 * (reconcile/operations/renderer.ts).
 *
 * - 1: Every setting is on the command line.
 * - 2: Settings that can change without a restart are in a mounted file.
 * - 3: Members also listen on IPv6.
 * - 4: Members request CPU and memory by default.
 * - 5: Images that a checkout builds are never pulled, and every pod has a preStop hook, which is
 *   longer for a program with ports.
 * - 6: Members prefer separate zones.
 */
export const RENDERER_REVISION = 6

/** From this revision on, members have a configuration file. */
export const CONFIG_FILE_RENDERER = 2

/** From this revision on, members are reachable in pods without an IPv4 address. */
export const IPV6_RENDERER = 3

/** From this revision on, members have default resource requests. */
export const REQUESTS_RENDERER = 4

/** From this revision on, members never pull an image that a checkout builds. */
export const LOCAL_IMAGES_RENDERER = 5

/** From this revision on, plain members too leave the Services before they receive SIGTERM. */
export const PRE_STOP_RENDERER = 5

/** From this revision on, members prefer separate zones. */
export const ZONES_RENDERER = 6

/** Returns the labels that a Service for clients adds to its selector, to leave out draining pods. */
export function withoutDraining({ membership }: RenderContext): Readonly<Record<string, string>> {
  return membership.draining === undefined ? {} : SERVING_LABELS
}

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

/**
 * Adds a fingerprint of the whole object, by which the next reconcile detects whether it must be
 * applied again.
 */
export function stamped(object: KubeObject): KubeObject {
  const annotations = { ...object.metadata.annotations, [APPLIED_ANNOTATION]: fingerprint(object) }
  return { ...object, metadata: { ...object.metadata, annotations } }
}
