// Reconciles the cluster's child objects. Each is created if it is missing, reapplied if the
// desired state has changed or it has drifted, and deleted if it is no longer wanted.

import { defined } from '../../../../lib/defined.ts'
import { includes } from '../../api/differences.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { APPLIED_ANNOTATION, STORAGE_ANNOTATION, VERSION_ANNOTATION } from '../../api/labels.ts'
import {
  CHILDREN,
  type ChildKind,
  CONFIGURATION,
  desired,
  MEMBERSHIP,
  PEER_SERVICE,
  SERVICE_ACCOUNT,
  STATEFUL_SET,
} from '../../resources/children.ts'
import { sharesAccountWithJobs } from '../../resources/platform.ts'
import type { RaftClusterSpec } from '../../api/crd-types.gen.ts'
import { storageText } from '../facts/volumes.ts'
import { act, type Action, isHeld, stop, type StepResult } from '../actions.ts'
import type { AppliedFacts } from '../observed.ts'
import type { Model } from './model.ts'
import { planLabels } from './pods.ts'
import { replicasOf } from '../operations/wanted.ts'
import { missingSecrets } from '../tls/mounts.ts'

export function planFoundations(model: Model): StepResult {
  const actions = CHILDREN.flatMap((kind) => actionsFor(kind, model))
  // If the membership file cannot be written or pods could not restart, the members are left alone.
  // The leader is still labelled.
  if (model.hasFormed && CHILDREN.some((kind) => isMissed(kind, model))) {
    return stop(HELD_SECONDS, 'Rejected', [...actions, ...planLabels(model).actions])
  }
  // Nothing is done to the members until the membership file and the StatefulSet have taken effect.
  const isHeavy = actions.some(
    (action) => action.type === 'scale' || (action.type === 'apply' && HEAVY.has(action.title)),
  )
  return model.hasFormed && isHeavy ? stop(APPLIED_SECONDS, 'Applied', actions) : act(...actions)
}

/**
 * The Jobs of a restore run before any other object is created, and may need the ServiceAccount.
 */
export function planJobAccount(model: Model): StepResult {
  const isNeeded = model.restore.isPending && sharesAccountWithJobs(model.cluster)
  return act(...(isNeeded ? actionsFor(SERVICE_ACCOUNT, model) : []))
}

const APPLIED_SECONDS = 1
const HELD_SECONDS = 2

/** True if the API server rejects an object that the members cannot do without. */
function isMissed(kind: ChildKind, model: Model): boolean {
  if (!wasRefused(kind, model)) return false
  return kind === MEMBERSHIP || (NEEDED.has(kind) && !model.ours.has(kind.title))
}

/** No pod starts without these. */
const NEEDED: ReadonlySet<ChildKind> = new Set([
  SERVICE_ACCOUNT,
  PEER_SERVICE,
  MEMBERSHIP,
  CONFIGURATION,
  STATEFUL_SET,
])

const HEAVY: ReadonlySet<string> = new Set([MEMBERSHIP.title, STATEFUL_SET.title])
/**
 * These are written only over the observed version, because their new contents are derived from it.
 */
const VERSIONED: ReadonlySet<string> = new Set([...HEAVY, CONFIGURATION.title])

export function actionsFor(kind: ChildKind, model: Model): readonly Action[] {
  const { observed, ours, render, renderer } = model
  const live = ours.get(kind.title)
  const isLeft = renderer.isForeign && (kind === STATEFUL_SET || kind === CONFIGURATION)
  if (isLeft || wasRefused(kind, model) || wouldWait(kind, model)) {
    return kind === STATEFUL_SET && live !== undefined ? resized(live, render.replicas) : []
  }
  if (!kind.isWanted(render.cluster, render)) {
    const exists = live !== undefined && live.metadata.deletionTimestamp === undefined
    return exists && kind.isKept !== true ? [deleteChild(kind, live)] : []
  }
  const object = kind === STATEFUL_SET ? model.desiredStatefulSet() : desired(kind, render)
  const apply = { type: 'apply', title: kind.title, resource: kind.type } as const
  const annotated = kind === STATEFUL_SET ? withOrigin(object, render.cluster.spec) : object
  if (live === undefined) return [{ ...apply, object: annotated, why: 'create' }]
  // The object or its owner is being deleted. It is recreated once it is gone.
  if (live.metadata.deletionTimestamp !== undefined) return []
  const why = differenceOf(live, object, observed.applied?.get(kind.title))
  if (why === undefined) return []
  return [{ ...apply, object: onlyOver(live, annotated, kind), why, over: live }]
}

/**
 * True if pods of the new template would wait for Secrets, or the template waits for a backup. The
 * running pods then stay as they are.
 */
function wouldWait(kind: ChildKind, model: Model): boolean {
  const { hasFormed, statefulSet } = model
  if (kind !== STATEFUL_SET || !hasFormed || statefulSet === undefined) return false
  return model.versions.backupWait !== undefined || missingSecrets(model).length > 0
}

/** True if the API server rejected the object recently. */
function wasRefused({ title }: ChildKind, { observed }: Model): boolean {
  return isHeld(observed, title)
}

/**
 * Returns why the object must be applied again. It need not be if it matches what the API server
 * stored for the last apply, because an admission policy would make the same changes again.
 */
export function differenceOf(
  live: KubeObject,
  object: KubeObject,
  applied: AppliedFacts | undefined,
): 'update' | 'drift' | undefined {
  const mark = object.metadata.annotations?.[APPLIED_ANNOTATION]
  if (applied !== undefined && applied.mark === mark) {
    if (applied.isContested || includes(live, applied.stored)) return undefined
  }
  if (live.metadata.annotations?.[APPLIED_ANNOTATION] !== mark) return 'update'
  return includes(live, object) ? undefined : 'drift'
}

/**
 * Annotates the version and storage that the templates use, which can differ from the spec. The
 * fingerprint excludes these annotations, so that an older operator's objects are not rewritten
 * just to add them.
 */
function withOrigin(object: KubeObject, { version, storage }: RaftClusterSpec): KubeObject {
  const annotations = {
    ...object.metadata.annotations,
    [VERSION_ANNOTATION]: version,
    [STORAGE_ANNOTATION]: storageText(storage),
  }
  return { ...object, metadata: { ...object.metadata, annotations } }
}

/**
 * Adds preconditions, so that the write conflicts if the live object has been replaced or, for
 * versioned kinds, changed.
 */
function onlyOver(live: KubeObject, object: KubeObject, kind: ChildKind): KubeObject {
  const { uid, resourceVersion } = live.metadata
  const version =
    VERSIONED.has(kind.title) && resourceVersion !== undefined ? { resourceVersion } : {}
  const metadata = { ...object.metadata, ...defined({ uid }), ...version }
  return { ...object, metadata }
}

/**
 * A template that a newer operator rendered, or that cannot be written, stays unchanged. Only the
 * replica count follows the membership.
 */
function resized(live: KubeObject, replicas: number): readonly Action[] {
  const { name, uid = '', resourceVersion, deletionTimestamp } = live.metadata
  if (deletionTimestamp !== undefined || replicasOf(live) === replicas) return []
  const over = resourceVersion === undefined ? {} : { resourceVersion }
  return [{ type: 'scale', name, uid, replicas, ...over }]
}

function deleteChild(kind: ChildKind, live: KubeObject): Action {
  return {
    type: 'deleteChild',
    title: kind.title,
    resource: kind.type,
    name: live.metadata.name,
    uid: live.metadata.uid ?? '',
  }
}
