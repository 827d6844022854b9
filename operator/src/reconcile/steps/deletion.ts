// The way out: members stop, volumes are kept or deleted as the spec says, and only then the RaftCluster goes. It comes
// before everything else, so that a cluster that is paused or broken can be deleted too. Creates nothing but what a protected
// cluster has lost. Pure.

import { FOREGROUND_FINALIZER, isOwnerless, ORPHAN_FINALIZER } from '../../api/labels.ts'
import { desired, MEMBERSHIP, SERVICE_ACCOUNT, STATEFUL_SET } from '../../resources/children.ts'
import type { Action, StepResult } from '../actions.ts'
import { NOTHING, stop } from '../actions.ts'
import { actionsFor } from './foundations.ts'
import type { Model } from './model.ts'
import { ownUnowned } from './owners.ts'
import { jobDeletions } from './restore.ts'

/**
 * A protected cluster stays as it is. Once its StatefulSet goes, its namespace is being deleted, and holding on would
 * protect nothing: then only the volumes are left alone.
 */
export function isDeletionHeld(model: Model): boolean {
  const { cluster, isDeleting } = model
  return (
    isDeleting && cluster.spec.deletionProtection && (hasStatefulSet(model) || isRecreating(model))
  )
}

function hasStatefulSet({ statefulSet }: Model): boolean {
  return statefulSet !== undefined && statefulSet.metadata.deletionTimestamp === undefined
}

/** The operator itself has given up the StatefulSet for another one. A namespace that goes takes the membership too. */
export function isRecreating(model: Model): boolean {
  const { cluster, ours } = model
  return (
    cluster.status.operation?.version !== undefined &&
    !hasStatefulSet(model) &&
    ours.has(MEMBERSHIP.title)
  )
}

/**
 * Only the RaftCluster goes (`--cascade=orphan`), and its members stay. The garbage collector may be done with it before a pass
 * begins: then the ServiceAccount tells, which has lost the owner that it always has.
 */
function isOrphaning({ cluster, ours }: Model): boolean {
  const witness = ours.get(SERVICE_ACCOUNT.title)
  return (
    cluster.metadata.finalizers?.includes(ORPHAN_FINALIZER) === true ||
    (witness !== undefined && isOwnerless(witness))
  )
}

/**
 * The garbage collector has taken the one object that a protected cluster owns, if the deletion was one in the foreground. No
 * pod starts without it.
 */
function restored({ cluster, observed, render }: Model): readonly Action[] {
  const { title, type: resource } = SERVICE_ACCOUNT
  const isCollecting = cluster.metadata.finalizers?.includes(FOREGROUND_FINALIZER) === true
  if (isCollecting || observed.children.has(title)) return []
  const object = desired(SERVICE_ACCOUNT, render)
  return [{ type: 'apply', title, resource, object, why: 'create' }]
}

/** Where a deletion is, and what it waits for; undefined when none is under way. */
export function deletionStep(
  model: Model,
): { readonly step: string; readonly message: string } | undefined {
  const { observed, isDeleting } = model
  if (!isDeleting) return undefined
  if (isDeletionHeld(model)) {
    return {
      step: 'Held',
      message: 'spec.deletionProtection blocks the deletion; set it to false to continue',
    }
  }
  if (isOrphaning(model)) {
    return {
      step: 'Orphan',
      message: 'only the RaftCluster is deleted (--cascade=orphan): the members keep running',
    }
  }
  if (observed.pods.length > 0) {
    const names = observed.pods.map(({ name }) => name).join(', ')
    return { step: 'StopMembers', message: `waiting for ${names} to terminate` }
  }
  const claims = doomedClaims(model)
  if (claims.length > 0) {
    const names = claims.map(({ name }) => name).join(', ')
    return { step: 'DeleteVolumes', message: `waiting for ${names} to be gone` }
  }
  return { step: 'Release', message: 'nothing is left to do' }
}

export function planDeletion(model: Model): StepResult {
  const { isDeleting, hasFinalizer, statefulSet, observed } = model
  if (!isDeleting) return NOTHING
  if (!hasFinalizer) return { actions: [], stop: { kind: 'done' } }
  if (isDeletionHeld(model)) {
    const anew = isRecreating(model) ? actionsFor(STATEFUL_SET, model) : []
    return stop(10, 'Held', [...restored(model), ...anew])
  }
  if (isOrphaning(model)) return RELEASE
  // Protected until now, it would leave behind what nobody owns.
  const unowned = model.cluster.spec.deletionProtection ? [] : ownUnowned(model)
  if (unowned.length > 0) return stop(1, 'Owners', unowned)
  // Their pods would hold on to a volume.
  const jobs = jobDeletions(model)
  if (jobs.length > 0) return stop(1, 'StopMembers', jobs)
  const stopping = stopMembers(model)
  if (stopping !== undefined) return stop(2, 'StopMembers', stopping)
  if (observed.pods.length > 0 || replicasLeft(statefulSet) > 0) return stop(2, 'StopMembers')
  const claims = doomedClaims(model)
  if (claims.length > 0) {
    const actions = claims
      .filter(({ isTerminating }) => !isTerminating)
      .map(({ name, uid }): Action => ({ type: 'deleteClaim', name, uid }))
    return stop(2, 'DeleteVolumes', actions)
  }
  return RELEASE
}

const RELEASE: StepResult = { actions: [{ type: 'removeFinalizer' }], stop: { kind: 'done' } }

/** Scales to none; pods that no StatefulSet looks after any more are deleted one by one. */
function stopMembers({ statefulSet, observed, cluster }: Model): readonly Action[] | undefined {
  if (statefulSet === undefined) {
    const orphan = observed.pods.find(({ isTerminating }) => !isTerminating)
    if (orphan === undefined) return undefined
    const reason = 'its cluster is being deleted'
    return [{ type: 'replacePod', name: orphan.name, uid: orphan.uid, reason }]
  }
  if (replicasLeft(statefulSet) === 0) return undefined
  const { uid = '' } = statefulSet.metadata
  return [{ type: 'scale', name: cluster.metadata.name, uid, replicas: 0 }]
}

function replicasLeft(statefulSet: Model['statefulSet']): number {
  if (statefulSet === undefined || statefulSet.metadata.deletionTimestamp !== undefined) return 0
  const spec = statefulSet['spec'] as { readonly replicas?: number } | undefined
  return spec?.replicas ?? 1
}

/** Of this cluster by their own mark, whatever their name: what is not marked is not ours to delete, nor is what was never adopted. */
function doomedClaims({ cluster, observed, token }: Model): Model['observed']['claims'] {
  const { storage, deletionProtection, bootstrap } = cluster.spec
  if (storage.whenDeleted !== 'Delete' || deletionProtection) return []
  if (bootstrap?.adopt !== undefined && cluster.status.clusterId === undefined) return []
  return observed.claims.filter(({ clusterUid }) => clusterUid === token)
}
