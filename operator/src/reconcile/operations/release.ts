// Decides which release of the user's program the pod template uses.

import { defined } from '../../../../lib/defined.ts'
import type { FailedRollout, Release } from '../../api/application.ts'
import { fingerprint, isSameJson } from '../../api/canonical.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { APPLICATION_ANNOTATION, RESTARTED_AT_ANNOTATION } from '../../api/labels.ts'
import type { OperationStatus, RaftCluster } from '../../api/raft-cluster.ts'
import { buildPodTemplate } from '../../resources/pod-template.ts'
import { IPV6_RENDERER } from '../../resources/render.ts'
import { applicationProblem } from '../facts/application.ts'
import type { Facts } from '../facts/facts.ts'
import type { MemberView } from '../facts/members.ts'
import { backupWaitOf } from './backup-before.ts'
import { outdatedPods, updateRevision, versionIn, type Versions, whyDeferred } from './revision.ts'

export function releaseOf({ version, application }: Release): Release {
  return defined({ version, application })
}

/** Names a release in a message. */
export function describeRelease({ version, application }: Release): string {
  return application === undefined ? `plain members ${version}` : `image ${application.image}`
}

/** Returns the release that the StatefulSet's template was written for. */
export function releaseIn(statefulSet: KubeObject | undefined): Release | undefined {
  const version = versionIn(statefulSet)
  if (version === undefined) return undefined
  const annotation = statefulSet?.metadata.annotations?.[APPLICATION_ANNOTATION]
  if (annotation === undefined) return { version }
  const [mark, ...words] = annotation.split(' ')
  const text = words.join(' ')
  return mark === fingerprint(text) ? { version, application: JSON.parse(text) } : undefined
}

/** `stalled` is the rollout if it has missed its deadline and the spec asks for a rollback. */
export function applicationVersions(facts: Facts, stalled: OperationStatus | undefined): Versions {
  const { cluster, hasFormed, statefulSet } = facts
  const requested = releaseOf(cluster.spec)
  const recorded = cluster.status.application?.proven
  const live = releaseIn(statefulSet) ?? recorded ?? requested
  const wasPlain = hasFormed && live.application === undefined
  const proven = recorded ?? (wasPlain || isServing(facts) ? live : undefined)
  const isNew = hasFormed && !isSameJson(requested, proven)
  const isApplied = isSameJson(requested, live)
  const failed =
    isNew && proven !== undefined ? failureOf(facts, isApplied ? stalled : undefined) : undefined
  const wait = isNew && !isApplied && failed === undefined ? waitOf(facts, live, proven) : undefined
  const wanted =
    failed === undefined ? (wait === undefined ? requested : live) : (proven ?? requested)
  const isVersionNew = proven !== undefined && proven.version !== requested.version
  return {
    wanted: wanted.version,
    rollback: isVersionNew ? proven.version : undefined,
    failed: isVersionNew && failed !== undefined ? requested.version : undefined,
    ...wait,
    releases: defined({ wanted, proven, failed }),
  }
}

/** The first release that serves in every pod needs no further proof: it has no predecessor. */
function isServing(facts: Facts): boolean {
  return (
    facts.hasFormed &&
    outdatedPods(facts)?.length === 0 &&
    facts.members.every((member) => member.healthy && applicationProblem(member) === undefined)
  )
}

function failureOf(facts: Facts, stalled: OperationStatus | undefined): FailedRollout | undefined {
  const { cluster, observed } = facts
  const recorded = cluster.status.application?.failed
  if (recorded === undefined && stalled === undefined) return undefined
  // The revision is fixed, so that a new operator does not retry a failed image.
  const context = { options: observed.options, renderer: IPV6_RENDERER }
  const markOf = (one: RaftCluster) => fingerprint(buildPodTemplate({ ...context, cluster: one }))
  const template = markOf(withoutRestart(cluster))
  // The operator of 0.3.0 recorded the template with that annotation.
  if (recorded?.template === template || recorded?.template === markOf(cluster)) return recorded
  const awaited = facts.members.find(({ name }) => name === stalled?.member)
  // A pod of the old template that is down says nothing about the new image.
  if (awaited === undefined || (awaited.pod !== undefined && !isUpdated(facts, awaited)))
    return undefined
  return { image: cluster.spec.application?.image ?? '', template, message: stalled?.message ?? '' }
}

/** A restart is no reason to try a failed image again. */
function withoutRestart(cluster: RaftCluster): RaftCluster {
  const { podMetadata } = cluster.spec
  const { [RESTARTED_AT_ANNOTATION]: _, ...annotations } = podMetadata.annotations ?? {}
  return { ...cluster, spec: { ...cluster.spec, podMetadata: { ...podMetadata, annotations } } }
}

/** A release that repairs a rollout, or follows one that never served, waits for no backup. */
function waitOf(
  facts: Facts,
  live: Release,
  proven: Release | undefined,
): Pick<Versions, 'deferred' | 'backupWait'> | undefined {
  const { spec, status } = facts.cluster
  const { version } = spec
  const deferred = whyDeferred({ version, live: live.version, rollbackVersion: proven?.version })
  if (deferred !== undefined) return { deferred }
  if (proven === undefined) return undefined
  if (spec.replicas === 0 || status.hibernatedReplicas !== undefined) {
    return { deferred: `${describeRelease(spec)} waits until the cluster has woken` }
  }
  const isRepair = !isSameJson(live, proven) && status.operation?.type === 'Rollout'
  const backupWait = isRepair ? undefined : backupWaitOf(facts)
  return backupWait === undefined ? undefined : { backupWait }
}

export function isUpdated(facts: Facts, { pod }: MemberView): boolean {
  return pod?.revision !== undefined && pod.revision === updateRevision(facts)
}
