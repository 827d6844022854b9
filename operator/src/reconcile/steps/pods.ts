// Labels pods by role, and replaces pods that never ran and never will with their old template. No
// controller does that, because a StatefulSet waits for such a pod forever. A serving pod is never
// replaced here.

import {
  CERTIFICATES_NOTIFIED_ANNOTATION,
  CONFIG_EPOCH_ANNOTATION,
  DRAINING_LABELS,
  MEMBERSHIP_EPOCH_ANNOTATION,
  ROLE_LABEL,
  SERVING_LABELS,
  VOTER_LABEL,
} from '../../api/labels.ts'
import { FIRST_EPOCHS } from '../../resources/config-map.ts'
import {
  act,
  type Action,
  isHeld,
  NOTHING,
  POD_METADATA,
  type StepResult,
  stop,
} from '../actions.ts'
import type { PodFacts } from '../observed.ts'
import { recordedConfiguration } from '../operations/configuration.ts'
import { hasOldDomain } from '../facts/domain.ts'
import type { MemberView } from '../facts/members.ts'
import type { Model } from './model.ts'
import { updateRevision } from '../operations/revision.ts'
import { presentsNewest, trustsNewest } from '../tls/tls-views.ts'

export function planStuckPods(model: Model): StepResult {
  const revision = updateRevision(model)
  if (revision === undefined) return NOTHING
  const misnamed = misnamedPods(model, revision)
  if (misnamed.length > 0) return stop(2, 'ReplacingPod', misnamed)
  const stuck = model.observed.pods.find((pod) => isStuck(model, pod, revision))
  if (stuck === undefined) return NOTHING
  const reason = `it never ran (${stuck.reason ?? stuck.container}) and its template has changed`
  return stop(2, 'ReplacingPod', [{ type: 'replacePod', name: stuck.name, uid: stuck.uid, reason }])
}

/**
 * No rollout begins before the cluster has formed, and these pods keep it from forming. An
 * unresponsive member stays, because it may be serving a cluster that the operator has not seen
 * form.
 */
function misnamedPods({ cluster, hasFormed, views }: Model, revision: string): readonly Action[] {
  if (hasFormed) return []
  const reason = 'spec.clusterDomain has been corrected'
  return views.flatMap(({ pod, isFresh, report }) => {
    if (pod === undefined || pod.isTerminating || pod.revision === revision) return []
    const isIdle = pod.container !== 'running' || (isFresh && (report?.committed ?? 0) === 0)
    if (!isIdle || !hasOldDomain(cluster, pod)) return []
    return [{ type: 'replacePod', name: pod.name, uid: pod.uid, reason } as const]
  })
}

function isStuck({ hasFormed, views }: Model, pod: PodFacts, revision: string): boolean {
  // No rollout replaces a first image that crashes or never starts its member.
  const hasNoMember =
    !hasFormed &&
    pod.applicationVersion !== undefined &&
    views.find(({ name }) => name === pod.name)?.report === undefined
  return (
    pod.revision !== undefined &&
    pod.revision !== revision &&
    !pod.isTerminating &&
    (hasNoMember || (!pod.hasStarted && pod.container !== 'running'))
  )
}

export function planLabels(model: Model): StepResult {
  const { observed, views, electorate, hasFormed, history } = model
  if (isHeld(observed, POD_METADATA)) return NOTHING
  // Members on adopted volumes are waiting for the membership file that lets them start.
  if (!hasFormed) return history === 'forgotten' ? act(...membershipNudges(model)) : NOTHING
  return act(
    ...views.flatMap((member) => labelsFor(member, electorate.leader?.member.name)),
    ...views.flatMap((member) => drainLabelFor(model, member)),
    ...membershipNudges(model),
    ...configurationNudges(model),
    ...certificateNudges(model),
  )
}

/**
 * A kubelet updates a mounted ConfigMap within a minute or two, but at once if the pod itself
 * changes. Annotating the pods therefore speeds up a new membership file.
 */
function membershipNudges({ observed, recorded, render }: Model): readonly Action[] {
  const epoch = String(render.membership.epoch)
  // The first membership file needs no refresh, because every pod is created with it.
  if (String(recorded?.epoch) !== epoch || render.membership.epoch <= FIRST_EPOCHS.Running)
    return []
  return observed.pods
    .filter((pod) => !pod.isTerminating && pod.membershipEpoch !== epoch)
    .map((pod) => membershipNudge(pod, render.membership.epoch))
}

export function membershipNudge({ name, uid }: PodFacts, epoch: number): Action {
  const annotations = { [MEMBERSHIP_EPOCH_ANNOTATION]: String(epoch) }
  return { type: 'annotatePod', name, uid, annotations }
}

/**
 * Does the same for the configuration file, on pods that have one and have not loaded the latest.
 */
function configurationNudges(model: Model): readonly Action[] {
  const { epoch } = model.render.configuration
  if (model.renderer.isForeign || recordedConfiguration(model)?.epoch !== epoch) return []
  return model.views.flatMap(({ pod, report }) => {
    const known = report?.configFile?.epoch
    if (pod === undefined || pod.isTerminating || known === undefined) return []
    if (known >= epoch || pod.configEpoch === String(epoch)) return []
    const annotations = { [CONFIG_EPOCH_ANNOTATION]: String(epoch) }
    return [{ type: 'annotatePod', name: pod.name, uid: pod.uid, annotations } as const]
  })
}

/**
 * Does the same for Secrets, once per change. A pod that misses it waits for the kubelet's periodic
 * sync.
 */
function certificateNudges(model: Model): readonly Action[] {
  const { peer, server } = model.observed.tls?.leaves ?? {}
  const since = [peer?.since, server?.since].flatMap((time) => time ?? []).toSorted()
  const newest = since.at(-1)
  if (newest === undefined) return []
  return model.members.flatMap((member) => {
    const { pod } = member
    if (pod === undefined || pod.isTerminating || pod.certificatesNotified === newest) return []
    // A member that does not respond may already have the certificates.
    if (!member.isFresh || (presentsNewest(member, model) && trustsNewest(member, model))) return []
    const annotations = { [CERTIFICATES_NOTIFIED_ANNOTATION]: newest }
    return [{ type: 'annotatePod', name: pod.name, uid: pod.uid, annotations }]
  })
}

function labelsFor(member: MemberView, leader: string | undefined): readonly Action[] {
  const { pod, report } = member
  if (pod === undefined || pod.isTerminating) return []
  const labels: Record<string, string | null> = {}
  const role = roleLabel(member, leader)
  if (role !== undefined && role !== (pod.roleLabel ?? null)) labels[ROLE_LABEL] = role
  const voter = report === undefined ? undefined : String(report.role !== 'learner')
  if (voter !== undefined && voter !== pod.voterLabel) labels[VOTER_LABEL] = voter
  if (Object.keys(labels).length === 0) return []
  return [{ type: 'labelPod', name: pod.name, uid: pod.uid, labels }]
}

/** A pod returns to the Services only if a leader confirms that its member was not removed. */
export function drainLabelFor(
  { work, isRosterCurrent }: Model,
  member: MemberView,
): readonly Action[] {
  const { name, pod, isVoter } = member
  if (pod === undefined || pod.isTerminating) return []
  const mustDrain = work.drains?.includes(name) === true
  if (mustDrain === (pod.isDraining === true)) return []
  if (!mustDrain && !(isVoter && isRosterCurrent)) return []
  const labels = mustDrain ? DRAINING_LABELS : SERVING_LABELS
  return [{ type: 'labelPod', name, uid: pod.uid, labels }]
}

/** Returns undefined to keep the label, and null to remove one that is certainly wrong. */
function roleLabel(
  { name, report, pod }: MemberView,
  leader: string | undefined,
): string | null | undefined {
  if (name === leader) return 'leader'
  if (report?.role === undefined) {
    return pod?.roleLabel === 'leader' && leader !== undefined ? null : undefined
  }
  return report.role === 'learner' ? 'learner' : 'follower'
}
