// Decides which release of the user's program the pod template uses.

import { defined } from '../../../../lib/defined.ts'
import { programOfVoters } from '../../api/application.ts'
import type { FailedRollout, OperationStatus, Release } from '../../api/crd-types.gen.ts'
import { fingerprint, isSameJson } from '../../api/canonical.ts'
import { RESTARTED_AT_ANNOTATION } from '../../api/labels.ts'
import { clientsName } from '../../api/names.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'
import { buildClientTemplate } from '../../resources/clients.ts'
import { buildPodTemplate } from '../../resources/pod-template.ts'
import { IPV6_RENDERER } from '../../resources/render.ts'
import { applicationProblem } from '../facts/application.ts'
import { areClientsServing } from '../facts/clients.ts'
import type { Facts } from '../facts/facts.ts'
import type { MemberView } from '../facts/members.ts'
import type { ClientObservation } from '../observed.ts'
import { backupWaitOf } from './backup-before.ts'
import { outdatedPods, updateRevision, type Versions, whyDeferred } from './revision.ts'
import { releaseIn } from '../facts/written-for.ts'

/** The number of client pods is no part of a release: it needs no trial, and is not rolled back. */
export function releaseOf({ version, application }: Release): Release {
  if (application?.clients === undefined) return defined({ version, application })
  const { replicas: _, ...clients } = application.clients
  return { version, application: { ...application, clients } }
}

/** Names a release in a message. */
export function describeRelease({ version, application }: Release): string {
  return application === undefined ? `plain members ${version}` : `image ${application.image}`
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
    areClientsServing(facts.clients) &&
    facts.members.every((member) => member.healthy && applicationProblem(member) === undefined)
  )
}

function failureOf(facts: Facts, stalled: OperationStatus | undefined): FailedRollout | undefined {
  const { cluster, observed } = facts
  const recorded = cluster.status.application?.failed
  if (recorded === undefined && stalled === undefined) return undefined
  // The revision is fixed, so that a new operator does not retry a failed image.
  const { image = '', clients } = cluster.spec.application ?? {}
  const markOf = (one: RaftCluster): string => {
    const context = { cluster: one, options: observed.options, renderer: IPV6_RENDERER }
    const ofVoters = buildPodTemplate(context)
    return fingerprint(clients ? [ofVoters, buildClientTemplate(context).mark] : ofVoters)
  }
  const template = markOf(withoutRestart(cluster))
  // The operator of 0.3.0 recorded the template with that annotation.
  if (recorded?.template === template || recorded?.template === markOf(cluster)) return recorded
  if (stalled === undefined || !isReleaseToBlame(facts, stalled)) return undefined
  return { image, template, message: stalled.message ?? '' }
}

/** A voter that is down says nothing about a release that it does not run. */
function isReleaseToBlame(facts: Facts, { member }: OperationStatus): boolean {
  const { metadata, spec, status } = facts.cluster
  if (member === clientsName(metadata.name)) return !facts.clients?.updated.some(isUnasked)
  const proven = status.application?.proven
  const werePlain = proven?.version === spec.version && programOfVoters(proven) === undefined
  if (werePlain && programOfVoters(spec) === undefined) return false
  const awaited = facts.members.find(({ name }) => name === member)
  return awaited !== undefined && (awaited.pod === undefined || isUpdated(facts, awaited))
}

/** An operator that has just started has no response yet, which says nothing against the pod. */
function isUnasked({ pod, report, silence }: ClientObservation): boolean {
  return pod.isReady && report === undefined && silence === undefined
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
