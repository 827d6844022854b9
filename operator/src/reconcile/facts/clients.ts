// Interprets the observations of an application's client pods. They follow the release that the
// StatefulSet records, so one decision about a release, or about its rollback, covers both tiers.

import type { Release } from '../../api/crd-types.gen.ts'
import { EVICTABLE_ANNOTATION, STOPPED_REPLICAS_ANNOTATION } from '../../api/clients.ts'
import type { KubeObject, ObjectMeta } from '../../api/kube-object.ts'
import { belongsTo, TEMPLATE_ANNOTATION } from '../../api/labels.ts'
import { buildClientTemplate, type ClientTemplate, evictable } from '../../resources/clients.ts'
import type { ClientObservation, Observed } from '../observed.ts'

export interface ClientTier {
  /** It is absent if an unrelated Deployment has the name. */
  readonly deployment: KubeObject | undefined
  /** The release that the StatefulSet records. It is absent while there is no StatefulSet. */
  readonly release: Release | undefined
  /** The template for that release. It is absent if the release has no client pods. */
  readonly wanted: ClientTemplate | undefined
  /** True if the Deployment is missing or has another template. */
  readonly isBehind: boolean
  /** The Deployment's desired number of pods. */
  readonly replicas: number
  /** The number to which the Deployment returns, while the operator keeps it at zero. */
  readonly stoppedReplicas: number | undefined
  /** Every pod that runs or may still run, including those that are terminating. */
  readonly instances: readonly ClientObservation[]
  /** These two lists leave out terminating pods, and compare with the Deployment's template. */
  readonly updated: readonly ClientObservation[]
  readonly outdated: readonly ClientObservation[]
  /** True if the Deployment's controller confirms that it creates no pod of an older template. */
  readonly isConfirmed: boolean
  readonly isPaused: boolean
  /** Why Kubernetes refuses to create a pod. */
  readonly refusal: string | undefined
}

interface RawDeployment {
  readonly spec?: {
    readonly replicas?: number
    readonly paused?: boolean
    readonly template?: { readonly metadata?: ObjectMeta }
  }
  readonly status?: {
    readonly observedGeneration?: number
    readonly replicas?: number
    readonly updatedReplicas?: number
    readonly conditions?: readonly Readonly<Record<string, string>>[]
  }
}

export function clientTierOf(
  { cluster, clients, options }: Observed,
  known: { readonly release: Release | undefined; readonly renderedBy: number | undefined },
): ClientTier | undefined {
  const { release, renderedBy: renderer = options.newestRenderer } = known
  if (clients === undefined && release?.application?.clients === undefined) return undefined
  const { deployment: found, instances = [] } = clients ?? {}
  const deployment = found && belongsTo(found, cluster.metadata) ? found : undefined
  const { spec, status } = (deployment ?? {}) as RawDeployment
  const context = { cluster: { ...cluster, spec: { ...cluster.spec, ...release } }, options }
  const annotations = spec?.template?.metadata?.annotations
  const built =
    release?.application?.clients &&
    buildClientTemplate({ ...context, renderer }, cluster.status.clusterId)
  const mark = annotations?.[TEMPLATE_ANNOTATION]
  const stopped = deployment?.metadata.annotations?.[STOPPED_REPLICAS_ANNOTATION] ?? ''
  const staying = instances.filter(({ pod }) => !pod.isTerminating)
  // The annotation alone must not replace pods, after an operator upgrade or in a rollback.
  const lacksAnnotation =
    built?.mark === mark
      ? annotations?.[EVICTABLE_ANNOTATION] === undefined
      : staying.some(({ pod }) => pod.revision === built?.mark && pod.isEvictable !== true)
  const wanted = built === undefined || lacksAnnotation ? built : evictable(built)
  // A newer operator may have rendered the template differently, and it is left unchanged.
  const isForeign = renderer > options.newestRenderer && deployment !== undefined
  return {
    deployment,
    release,
    wanted,
    isBehind: wanted !== undefined && wanted.mark !== mark && !isForeign,
    replicas: deployment === undefined ? 0 : (spec?.replicas ?? 1),
    stoppedReplicas:
      spec?.replicas === 0 && /^\d{1,9}$/.test(stopped) ? Number(stopped) : undefined,
    instances,
    updated: staying.filter(({ pod }) => pod.revision === mark),
    outdated: staying.filter(({ pod }) => pod.revision !== mark),
    isConfirmed:
      status?.observedGeneration === deployment?.metadata.generation &&
      (status?.replicas ?? 0) === (status?.updatedReplicas ?? 0),
    isPaused: spec?.paused === true,
    refusal: status?.conditions?.find(({ type }) => type === 'ReplicaFailure')?.['message'],
  }
}

/** Returns the client pods whose programs can apply a state machine's commands. */
export function runningClients(tier: ClientTier | undefined): readonly ClientObservation[] {
  const instances = tier?.instances ?? []
  return instances.filter(({ pod }) => !pod.isTerminating && pod.container === 'running')
}

/** True if the client pods serve, or need not: they number zero, and the voters run the program. */
export function areClientsServing(tier: ClientTier | undefined): boolean {
  if (tier?.wanted === undefined) return true
  if (tier.isBehind || tier.outdated.length > 0) return false
  if (tier.replicas === 0 && tier.release?.application?.plainVoters !== true) return true
  return tier.updated.some(({ pod }) => pod.isReady)
}
