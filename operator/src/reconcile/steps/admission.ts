// The steps that decide whether this cluster may be touched at all. The finalizer is added before
// anything that needs cleanup, unrelated objects are never taken over, a pause is respected, and
// contradictions are left to the user.

import { isSameJson } from '../../api/canonical.ts'
import { MEMBERSHIP } from '../../resources/children.ts'
import { membershipDocument } from '../../resources/config-map.ts'
import {
  act,
  type Action,
  isHeld,
  NOTHING,
  POD_METADATA,
  type StepResult,
  stop,
} from '../actions.ts'
import { isOnHold } from '../operations/operation.ts'
import { actionsFor } from './foundations.ts'
import type { Model } from './model.ts'
import { drainLabelFor, membershipNudge } from './pods.ts'

export function planFinalizer({ hasFinalizer }: Model): StepResult {
  return hasFinalizer ? NOTHING : stop(1, 'Finalizer', [{ type: 'addFinalizer' }])
}

/** This is the only change during a hold, which could otherwise keep every pod out of service. */
export function planUndrain(model: Model): StepResult {
  if (!isOnHold(model) || !model.hasFormed || isHeld(model.observed, POD_METADATA)) return NOTHING
  return act(...model.views.flatMap((member) => drainLabelFor(model, member)), ...endOfDrain(model))
}

/** Tells the members that their pods are back, unless anything else in the file would change. */
function endOfDrain(model: Model): readonly Action[] {
  const { recorded, render, observed } = model
  const { draining, ...rest } = recorded ?? {}
  const document = membershipDocument(render)
  const { epoch } = document
  if (draining === undefined || !isSameJson({ ...rest, epoch }, document)) return []
  const writes = actionsFor(MEMBERSHIP, model)
  const pods = observed.pods.filter((pod) => draining.includes(pod.name) && !pod.isTerminating)
  return writes.length === 0 ? [] : [...writes, ...pods.map((pod) => membershipNudge(pod, epoch))]
}

export function planOwnership({ conflicts }: Model): StepResult {
  return conflicts.length === 0 ? NOTHING : stop(30, 'NameConflict')
}

export function planPause({ cluster }: Model): StepResult {
  return cluster.spec.paused ? stop(10, 'Paused') : NOTHING
}

export function planFreeze({ freeze }: Model): StepResult {
  return freeze === undefined ? NOTHING : stop(10, freeze.reason)
}
