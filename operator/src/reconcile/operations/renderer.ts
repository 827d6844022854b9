// Decides which renderer revision builds this cluster's pod template. A newer operator could render
// the same spec differently, which would restart every member. Pods therefore keep their revision
// until a spec change recreates them anyway, or the user approves a newer one. A revision that is
// newer than this operator is left alone.

import { includes } from '../../api/differences.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import {
  APPLIED_ANNOTATION,
  isOwnerless,
  RESTAMP_ANNOTATION,
  TEMPLATE_ANNOTATION,
} from '../../api/labels.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'
import type { RaftClusterStatus } from '../../api/crd-types.gen.ts'
import { CONFIGURATION } from '../../resources/children.ts'
import { CONFIG_FILE_RENDERER, stamped } from '../../resources/render.ts'
import { buildStatefulSet, type StatefulSetContext } from '../../resources/stateful-set.ts'
import { NOTHING, type StepResult, stop } from '../actions.ts'
import type { Observed } from '../observed.ts'
import type { Facts } from '../facts/facts.ts'
import { wholeNumber } from '../facts/rendered-by.ts'
import type { Versions } from './revision.ts'

const SOON_SECONDS = 0.25

export interface Renderer {
  /** The revision with which this reconcile renders. */
  readonly revision: number
  /** True if the revision is newer than this operator, which then leaves its objects unchanged. */
  readonly isForeign: boolean
  /** The revision to record in the status. */
  readonly intended: number
  /** The revision that the rollback version ran with, if it differs. */
  readonly rollback: number | undefined
  /**
   * True if a newer revision takes effect as soon as it is recorded and the names that it needs
   * have been checked.
   */
  readonly isBeginning: boolean
  /** The object that prevents the use of a newer revision. */
  readonly blockedBy?: string
}

/** True if the pods were rendered by a revision that this operator does not know. */
export function isForeign({ renderedBy = 0, observed, statefulSet }: Facts): boolean {
  return statefulSet !== undefined && renderedBy > observed.options.newestRenderer
}

/** In `facts`, the wanted version must already have replaced the spec's. */
export function rendererOf(facts: Facts, versions: Versions): Renderer {
  const { renderedBy: stored, cluster, observed } = facts
  const { newestRenderer: newest } = observed.options
  if (stored === undefined) return settledOn(newest, undefined)
  const rollback = rollbackOf(facts, versions)
  if (isForeign(facts)) return { ...settledOn(stored, rollback), isForeign: true }
  // There is no StatefulSet whose template could be preserved.
  if (stored > newest) return settledOn(newest, undefined)
  // A rollback also restores the renderer revision.
  if (versions.failed !== undefined)
    return settledOn(Math.min(stored, rollback ?? stored), rollback)
  const intended = targetOf(facts, stored)
  if (intended === stored) return settledOn(stored, rollback)
  const opened = { rollback: versions.rollback === undefined ? undefined : (rollback ?? stored) }
  const held = { revision: stored, isForeign: false, intended, ...opened }
  const hasCheckedNames = (cluster.status.rendererRevision ?? newest) >= CONFIG_FILE_RENDERER
  if (!hasCheckedNames) return { ...held, isBeginning: true }
  const { title, nameOf } = CONFIGURATION
  if (observed.children.has(title) && !facts.ours.has(title)) {
    return { ...held, isBeginning: false, blockedBy: `ConfigMap ${nameOf(cluster.metadata.name)}` }
  }
  return { ...held, revision: intended, isBeginning: false }
}

function settledOn(revision: number, rollback: number | undefined): Renderer {
  return { revision, isForeign: false, intended: revision, rollback, isBeginning: false }
}

/** Returns the recorded revision as long as the rollback version is unchanged. */
function rollbackOf({ cluster }: Facts, versions: Versions): number | undefined {
  const { rollbackVersion, rollbackRendererRevision } = cluster.status
  if (versions.rollback === undefined || versions.rollback !== rollbackVersion) return undefined
  return rollbackRendererRevision
}

/**
 * Returns the newest revision if the pods are recreated anyway, otherwise the approved one, and
 * otherwise the current one.
 */
function targetOf(facts: Facts, stored: number): number {
  const { newestRenderer: newest } = facts.observed.options
  if (stored >= newest) return stored
  const { statefulSet } = facts
  if (statefulSet !== undefined && !isRenderedBy(statefulSet, facts, stored)) return newest
  return Math.max(stored, Math.min(newest, approvedRevision(facts.cluster) ?? stored))
}

function approvedRevision({ metadata }: RaftCluster): number | undefined {
  return wholeNumber(metadata.annotations?.[RESTAMP_ANNOTATION])
}

/** True if the live template is what this revision renders from the current spec. */
function isRenderedBy(live: KubeObject, facts: Facts, renderer: number): boolean {
  const { cluster, observed, token } = facts
  const { annotations } = live.metadata
  const context = { cluster, options: observed.options, renderer, token }
  const rendered = buildStatefulSet({ ...context, replicas: 0 })
  const mark = annotations?.[TEMPLATE_ANNOTATION]
  if (mark !== undefined) return mark === rendered.metadata.annotations?.[TEMPLATE_ANNOTATION]
  // Revision 1 has only a fingerprint of the whole object, and the replica count is the one part of
  // it that does not concern the template.
  const applied = annotations?.[APPLIED_ANNOTATION]
  // That fingerprint covers the owner too, so an orphaned StatefulSet is compared by its template.
  if (applied === undefined || isOwnerless(live))
    return includes(templateIn(live), templateIn(rendered))
  return COUNTS.some((replicas) => applied === appliedMark({ ...context, replicas }))
}

/** The replica counts to try, up to more than a cluster ever has. */
const COUNTS = Array.from({ length: 12 }, (_, count) => count)

function appliedMark(context: StatefulSetContext): string | undefined {
  return stamped(buildStatefulSet(context)).metadata.annotations?.[APPLIED_ANNOTATION]
}

function templateIn(object: KubeObject): unknown {
  return (object['spec'] as { readonly template?: unknown } | undefined)?.template
}

/** True if the spec uses a field that the pods' revision does not support. */
export function waitsForRestamp({ cluster, renderer }: Known): boolean {
  if (renderer.isForeign || renderer.revision >= CONFIG_FILE_RENDERER) return false
  const { quotaBackendBytes, autoCompaction, compactAtQuota } = cluster.spec.server
  return [quotaBackendBytes, autoCompaction, compactAtQuota].some((field) => field !== undefined)
}

interface Known {
  readonly cluster: RaftCluster
  readonly renderer: Renderer
}

/**
 * Explains how to recreate the pods with the newest revision. Returns undefined if they already
 * have it.
 */
export function restampHint(known: Known & { readonly observed: Observed }): string | undefined {
  const { cluster, renderer, observed } = known
  const { newestRenderer: newest } = observed.options
  if (renderer.isForeign || renderer.revision >= newest) return undefined
  if (renderer.blockedBy !== undefined) {
    return `${renderer.blockedBy} exists and does not belong to this RaftCluster, which needs the name: delete it`
  }
  const { name, namespace } = cluster.metadata
  return (
    `to recreate them one at a time: \`kubectl annotate raftcluster ${name} -n ${namespace} ` +
    `--overwrite ${RESTAMP_ANNOTATION}=${newest}\``
  )
}

export function rendererStatus({
  renderer,
}: {
  readonly renderer: Renderer
}): Pick<RaftClusterStatus, 'rendererRevision' | 'rollbackRendererRevision'> {
  const { intended, rollback } = renderer
  return {
    rendererRevision: intended,
    ...(rollback === undefined ? {} : { rollbackRendererRevision: rollback }),
  }
}

/**
 * Stops the reconcile so that the template is written once, by the newer revision, and not first by
 * the older one.
 */
export function planRenderer({ renderer }: { readonly renderer: Renderer }): StepResult {
  return renderer.isBeginning ? stop(SOON_SECONDS, 'Restamp') : NOTHING
}
