// Makes the volumes follow `spec.storage`. If the StorageClass allows it, they are expanded in
// place, one at a time and regardless of other operations, because a full disk may be what blocks
// those. Everything else is an operation: the StatefulSet is recreated without stopping its pods,
// because its claim template is immutable, and members move to new volumes one at a time.

import type { KubeObject } from '../../api/kube-object.ts'
import type { OperationStatus } from '../../api/crd-types.gen.ts'
import { STATEFUL_SET } from '../../resources/children.ts'
import type { RenderContext } from '../../resources/render.ts'
import {
  act,
  type Action,
  isHeld,
  NOTHING,
  type StepResult,
  stop,
  VOLUME_SIZES,
} from '../actions.ts'
import type { Facts } from '../facts/facts.ts'
import type { MemberView } from '../facts/members.ts'
import { votersOf } from '../facts/roster.ts'
import {
  isClaimTemplateOutdated,
  isUnbound,
  isObsoletePendingClaim,
  mayMove,
  needOf,
  needsNewVolume,
  wantedReplicas,
} from '../facts/volumes.ts'
import { type Advance, type Advancing, DONE, waiting } from './advance.ts'
import { joinOf } from './join.ts'
import { isForeign } from './renderer.ts'
import { restartMember, isRolloutNeeded, roll } from './rollout.ts'
import { missingOf, promote, removeVoter, scaleNeeded } from './scale.ts'
import { isTemplateApplied } from './wanted.ts'
import { isMove } from '../../api/move.ts'
import { advanceMove } from './move.ts'
import { outdatedPods } from './revision.ts'

const SOON_SECONDS = 0.25

interface Planned extends Facts {
  readonly work: { readonly operation: OperationStatus | undefined }
  readonly render: RenderContext
  readonly desiredStatefulSet: () => KubeObject
}

/**
 * Deletes the StatefulSet, leaving its pods, during an operation that has recorded the version or
 * while a new cluster has no bound volume. This happens only once the API server has accepted
 * everything in the replacement except its claim template.
 */
export function planRecreation(model: Planned): StepResult {
  const { statefulSet, observed, history, work } = model
  if (statefulSet === undefined || statefulSet.metadata.deletionTimestamp !== undefined)
    return NOTHING
  const isNew = history === 'bootstrapping' && observed.claims.every(isUnbound)
  if (!isNew && work.operation?.version === undefined) return NOTHING
  if (!isRecreationNeeded(model) || !isTemplateApplied(model)) return NOTHING
  const { name, uid = '' } = statefulSet.metadata
  const { title, type: resource } = STATEFUL_SET
  return stop(SOON_SECONDS, 'RecreateStatefulSet', [
    { type: 'deleteChild', title, resource, name, uid, propagation: 'Orphan' },
  ])
}

/**
 * Deletes a claim that never got a volume, and its pod, so that both are recreated from the new
 * template. This is never decided from cached objects.
 */
export function planUnboundClaims(model: Facts): StepResult {
  const { cluster, observed } = model
  const isFresh = cluster.status.clusterId === undefined || cluster.status.operation !== undefined
  const claim = observed.claims.find((one) => isObsoletePendingClaim(model, one))
  if (claim === undefined || !isFresh || !mayMove(model)) return NOTHING
  const pod = observed.pods.find(({ ordinal }) => ordinal === claim.ordinal)
  const reason = 'its volume claim is recreated for spec.storage'
  const actions: Action[] = claim.isTerminating
    ? []
    : [{ type: 'deleteClaim', name: claim.name, uid: claim.uid }]
  if (pod?.isTerminating === false && !pod.hasStarted)
    actions.push({ type: 'replacePod', name: pod.name, uid: pod.uid, reason })
  return actions.length === 0 ? NOTHING : stop(SOON_SECONDS, 'ReplacingClaim', actions)
}

export function planGrowth(facts: Facts): StepResult {
  const { cluster, observed, hasFormed, members } = facts
  if (!hasFormed || cluster.spec.replicas === 0 || isHeld(observed, VOLUME_SIZES)) return NOTHING
  for (const member of members) {
    const { claim, pod } = member
    const need = needOf(facts, member)
    if (claim === undefined || claim.isTerminating) continue
    if (need === 'Enlarge') {
      const size = String(cluster.spec.storage.size)
      return act({ type: 'growClaim', name: claim.name, uid: claim.uid, size })
    }
    // An unmounted file system does not grow, so it does not delay the other claims.
    const isUnmounted = claim.fileSystemPendingSince !== undefined && pod?.container !== 'running'
    if (need === 'Restart' || (need === 'Wait' && !isUnmounted)) return NOTHING
  }
  return NOTHING
}

/**
 * True if the claim template is outdated and the StatefulSet can safely be recreated. It cannot if
 * a newer operator rendered it, or if volumes may belong to another cluster.
 */
export function isRecreationNeeded(facts: Facts): boolean {
  const { observed, foreignClaims } = facts
  const isPossible =
    observed.isClassMissing !== true && foreignClaims.length === 0 && !isForeign(facts)
  return isPossible && isClaimTemplateOutdated(facts)
}

/** Returns the next voter to restart or move for its volume. The leader comes last. */
export function nextToDisrupt(facts: Facts): MemberView | undefined {
  const leader = facts.electorate.leader?.member.name
  const due = facts.members.filter(
    (member) =>
      member.isVoter &&
      (needOf(facts, member) === 'Restart' || (needsNewVolume(facts, member) && mayMove(facts))),
  )
  return due.find(({ name }) => name !== leader) ?? due[0]
}

export const advanceResize: Advancing = (facts, operation) => {
  const { statefulSet, cluster } = facts
  const isGone = statefulSet === undefined || statefulSet.metadata.deletionTimestamp !== undefined
  if (isGone || isRecreationNeeded(facts)) {
    return waiting(
      'RecreateStatefulSet',
      'recreating the StatefulSet for spec.storage; its pods keep running',
    )
  }
  const [moving] = missingOf(facts, operation.toReplicas ?? 0)
  if (moving !== undefined) return moveIn(facts, moving, operation)
  if (isMove(operation)) return advanceMove(facts, operation)
  // Between two members, any other operation takes priority. The resize later resumes from the
  // observed state.
  const isOtherDue =
    cluster.spec.replicas === 0 ||
    isRolloutNeeded(facts) ||
    scaleNeeded(facts, wantedReplicas(facts)) !== undefined
  const next = isOtherDue ? undefined : nextToDisrupt(facts)
  if (next === undefined) return DONE
  if (needsNewVolume(facts, next)) return moveOut(facts, next, operation)
  return restartMember(facts, next, next.pod!, 'its file system grows only when it is remounted')
}

/**
 * Removes the member, because a volume is deleted only after its member has left the membership.
 */
function moveOut(facts: Facts, { name }: MemberView, operation: OperationStatus): Advance {
  return removeVoter(facts, operation, {
    voter: votersOf(facts.roster).find((entry) => entry.name === name)!,
    message: `${name} is removed, and joins again on a new volume`,
    isBest: (successor) => !needsNewVolume(facts, successor),
  })
}

function moveIn(facts: Facts, ordinal: number, operation: OperationStatus): Advance {
  const claim = facts.observed.claims.find((one) => one.ordinal === ordinal)
  const isOld =
    claim !== undefined && mayMove(facts) && needsNewVolume(facts, { claim, pod: undefined })
  // No rollout runs meanwhile, and the template may be why the new member does not start.
  const outdated = outdatedPods(facts)?.find((pod) => pod.ordinal === ordinal && !pod.isTerminating)
  if (
    outdated !== undefined &&
    claim?.uid !== operation.volume &&
    outdated.container !== 'running'
  ) {
    return roll(outdated, 'it does not run')
  }
  const join = joinOf(facts, ordinal, isOld ? { ...operation, volume: claim.uid } : operation)
  return join.kind === 'underWay' ? join.advance : promote(facts, [join.learner])
}
