// Identifies members that are down because the operator is creating or recreating their pods. They
// start on their own and need no attention, unless that takes too long or something keeps the new
// pod from running.

import { isOverdue } from '../operations/deadline.ts'
import { updateRevision } from '../operations/revision.ts'
import type { MemberView } from '../facts/members.ts'
import { isStuck } from '../facts/member-problem.ts'
import { START_SECONDS } from '../facts/application.ts'
import { secondsSince } from '../facts/time.ts'
import type { Model } from '../steps/model.ts'

/** The reasons that a member passes through between its old pod and its new one. */
const RESTART_REASONS: ReadonlySet<string | undefined> = new Set([
  'Terminating',
  'PodMissing',
  'PodStarting',
  'ContainerCreating',
  'PodInitializing',
  'Unreachable',
  'Starting',
  'NotReady',
])

/** True if the running rollout has restarted this member and it is on its way back. */
export function isBeingRestarted(model: Model, { name, pod, reason }: MemberView): boolean {
  const { operation } = model.work
  if (operation?.type !== 'Rollout' || operation.member !== name) return false
  if (isOverdue(model, operation) || !RESTART_REASONS.has(reason)) return false
  if (pod === undefined) return true
  // A pod that fails on the old template has not been restarted for the new one.
  const isNew = pod.isTerminating || pod.revision === updateRevision(model)
  return isNew && !isStuck(model.observed, pod)
}

/** True if the others have just formed the cluster, and this member is only a little slower. */
export function isStartingFirst(
  { cluster, observed, work }: Model,
  { pod, reason }: MemberView,
): boolean {
  const { phase, bootstrap } = cluster.status
  if (work.operation !== undefined || cluster.spec.paused) return false
  if (phase !== 'Bootstrapping' || !RESTART_REASONS.has(reason)) return false
  if (pod !== undefined && (pod.isTerminating || pod.restarts > 0)) return false
  return secondsSince(observed, bootstrap?.completedAt) < START_SECONDS
}
