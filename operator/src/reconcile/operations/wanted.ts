// Computes the desired state that depends on the cluster's size: the number of pods, the entries of
// the membership file, and the number of voters for the disruption budget. All of it follows the
// actual membership and never runs ahead of it.

import { defined } from '../../../../lib/defined.ts'
import { invariant } from '../../../../lib/assert.ts'
import type {
  MembershipDocument,
  MembershipEntry,
} from '../../../../lib/contracts/membership-file.ts'
import { isSameJson } from '../../api/canonical.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { APPLIED_ANNOTATION } from '../../api/labels.ts'
import type { OperationStatus } from '../../api/crd-types.gen.ts'
import { desired, STATEFUL_SET } from '../../resources/children.ts'
import { FIRST_EPOCHS, membershipDocument } from '../../resources/config-map.ts'
import type { RenderContext } from '../../resources/render.ts'
import { configurationOf } from './configuration.ts'
import { isDraining } from './drain.ts'
import { areClientsServing } from '../facts/clients.ts'
import { exposureOf } from '../facts/exposure.ts'
import type { Facts } from '../facts/facts.ts'
import { isReplaced, orderOf, withOrderedSurvivor } from '../facts/fence.ts'
import { isPlain, withScheme } from '../facts/peer-scheme.ts'
import { membershipEntries, ordinalsBelow, type RosterEntry, votersOf } from '../facts/roster.ts'

export function renderContextOf(
  facts: Facts,
  plan: {
    readonly operation: OperationStatus | undefined
    readonly renderer: number
    readonly isHibernated: boolean
  },
): RenderContext {
  const { operation, renderer, isHibernated } = plan
  const { cluster, observed, token, phase, clusterId, initialCount, roster } = facts
  const target = operation?.type === 'ScaleUp' ? (operation.toReplicas ?? 0) : 0
  const voters = facts.hasFormed ? votersOf(roster).length : initialCount
  const base = {
    cluster,
    options: observed.options,
    voters: Math.max(voters, target),
    token,
    phase,
    clusterId: facts.isIdKnown ? clusterId : undefined,
    initialCount,
    renderer,
    configuration: configurationOf(facts),
    ...defined({ servedBy: servedBy(facts), podsKept: podsKept(operation) }),
  }
  const draining = observed.pods.flatMap(({ name, isDraining }) => (isDraining ? name : []))
  const contents = {
    entries: withOrderedSurvivor(cluster, token, entriesOf(facts)),
    ...defined({ recovery: orderOf(cluster, facts.recorded) }),
    ...(draining.length === 0 ? {} : { draining: draining.toSorted() }),
    ...(isReplaced(facts) ? ({ replaced: true } as const) : {}),
    ...defined({ exposure: exposureOf(cluster, facts.ours) }),
  }
  const drafted = { ...base, replicas: 0, membership: { ...contents, epoch: 0 } }
  const epoch = epochOf(facts, drafted)
  const context = { ...base, membership: { ...contents, epoch } }
  const isStopped = isHibernated && !isDraining(operation)
  return { ...context, replicas: isStopped ? 0 : podCount(facts, operation, context) }
}

/**
 * The budget counts a pod as ready for seconds after its member was removed. An eviction at that
 * moment would take one of the two voters that are left, and the quorum with it.
 */
function podsKept(operation: OperationStatus | undefined): number | undefined {
  const isChanging = operation?.type === 'ResizeStorage' && operation.member !== undefined
  return isChanging && operation.step !== 'AwaitNode' ? operation.toReplicas : undefined
}

/** A plain voter is ready without a program, so the Service must never select one. */
function servedBy({ cluster, clients, observed }: Facts): RenderContext['servedBy'] {
  const { clients: wanted, plainVoters = false } = cluster.spec.application ?? {}
  if (wanted === undefined && clients?.deployment === undefined) return undefined
  const isAnyPlain = observed.pods.some((pod) => pod.applicationVersion === undefined)
  const isTakenOver = observed.pods.length === 0 || areClientsServing(clients)
  return isAnyPlain || (plainVoters && clients?.wanted !== undefined && isTakenOver)
    ? 'clients'
    : 'both'
}

/** The membership file keeps its entries until a leader confirms the current membership. */
function entriesOf(facts: Facts): readonly MembershipEntry[] {
  const { cluster, recorded, roster, hasFormed, isRosterCurrent } = facts
  if (recorded !== undefined && hasFormed && !isRosterCurrent) return recorded.members
  const hasData = (entry: RosterEntry): boolean => isStarted(facts, entry)
  // A member on an empty volume starts only if the file has the URL that it advertises.
  return membershipEntries(roster, { cluster, recorded, hasData }).map((entry) => {
    const pod = facts.observed.pods.find(({ name }) => name === entry.name)
    const isLeft = facts.phase === 'Running' && isPlain(pod?.peerUrl)
    return isLeft ? { ...entry, peerUrl: withScheme(entry.peerUrl, 'http') } : entry
  })
}

/** True if the member runs under this ID and has data on its disk, unlike an empty one. */
function isStarted({ views }: Facts, { name, raftId }: RosterEntry): boolean {
  const report = views.find((view) => view.name === name)?.report
  return (
    report?.state === 'running' &&
    report.memberId === raftId &&
    report.dataDirectory.state === 'Valid' &&
    (report.applied ?? 0) > 0
  )
}

/**
 * The epoch increases whenever the contents change. It never falls below one that a member has
 * read, even after the file was deleted.
 */
function epochOf(facts: Facts, draft: RenderContext): number {
  const { recorded, observed, phase } = facts
  const first = FIRST_EPOCHS[phase]
  if (recorded !== undefined && hasSameContents(recorded, membershipDocument(draft))) {
    return Math.max(recorded.epoch, first)
  }
  const read = observed.statusCache.map(({ report }) => report?.membershipFile?.epoch ?? 0)
  const newest = Math.max(recorded?.epoch ?? 0, ...read)
  return Math.max(newest + 1, first)
}

function hasSameContents(recorded: MembershipDocument, draft: MembershipDocument): boolean {
  return isSameJson({ ...recorded, epoch: 0 }, { ...draft, epoch: 0 })
}

/**
 * Returns the number of pods: one for each ordinal in the roster, approached one step at a time. It
 * shrinks only when the leader confirms the membership, and never drops a voter's pod. A change by
 * another writer is reverted at once.
 */
function podCount(
  facts: Facts,
  operation: OperationStatus | undefined,
  context: Omit<RenderContext, 'replicas'>,
): number {
  const { initialCount, hasFormed, history, isRosterCurrent, roster, statefulSet, views } = facts
  if (!hasFormed && history !== 'forgotten') return initialCount
  const replaced = views.find(({ name }) => name === operation?.member)
  const keeps = operation?.type === 'Replace' ? (replaced?.ordinal ?? -1) + 1 : 0
  const moving = operation?.type === 'ResizeStorage' ? (operation.toReplicas ?? 0) : 0
  const wanted = Math.max(ordinalsBelow(roster.entries), keeps, moving)
  const live = replicasOf(statefulSet)
  if (!hasFormed) return Math.max(wanted, live ?? 0, ownedBelow(facts))
  if (statefulSet === undefined || live === undefined || live === wanted) return wanted
  if (isLastApplied(statefulSet, { ...context, replicas: wanted })) return wanted
  if (live < wanted) return Math.max(live + 1, ordinalsBelow(votersOf(roster)))
  if (!isRosterCurrent) return live
  const next = live - 1
  invariant(next >= ordinalsBelow(votersOf(roster)), 'every voter keeps its pod', { next })
  return next
}

/**
 * Returns one more than the highest ordinal among this cluster's claims, for when no other record
 * remains.
 */
function ownedBelow({ observed, token }: Facts): number {
  const own = observed.claims.filter(({ clusterUid }) => clusterUid === token)
  return Math.max(-1, ...own.map(({ ordinal }) => ordinal)) + 1
}

/**
 * True if the StatefulSet was applied from the current spec. The replica count is ignored, because
 * it may be about to change or another writer may have changed it.
 */
export function isTemplateApplied(model: {
  readonly statefulSet: KubeObject | undefined
  readonly render: RenderContext
  readonly desiredStatefulSet: () => KubeObject
}): boolean {
  const { statefulSet, render } = model
  if (statefulSet === undefined) return false
  if (markOf(statefulSet) === markOf(model.desiredStatefulSet())) return true
  const replicas = replicasOf(statefulSet) ?? render.replicas
  return replicas !== render.replicas && isLastApplied(statefulSet, { ...render, replicas })
}

function isLastApplied(live: KubeObject, context: RenderContext): boolean {
  return markOf(live) === markOf(desired(STATEFUL_SET, context))
}

function markOf({ metadata }: KubeObject): string | undefined {
  return metadata.annotations?.[APPLIED_ANNOTATION]
}

export function replicasOf(statefulSet: KubeObject | undefined): number | undefined {
  return (statefulSet?.['spec'] as { readonly replicas?: number } | undefined)?.replicas
}
