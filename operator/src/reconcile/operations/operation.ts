// Decides which operation is running and how it continues. Operations run one at a time. Each is
// recorded in the status before its first action, and runs to its end even if the spec changes.
// Only scaling can be reversed, and only a recovery aborts another operation. A rollout that waits
// for client pods makes way, as does scaling for a broken program's rollout, and starts again later.
// An operation that waits for a member makes way for that member's move.
// Nothing in this directory does I/O.

import { defined } from '../../../../lib/defined.ts'
import { unreachable } from '../../../../lib/assert.ts'
import type { Gate } from '../../api/gates.ts'
import type { OperationStatus, ReplacementStatus } from '../../api/crd-types.gen.ts'
import { type Action, NOTHING, stop, type StepResult } from '../actions.ts'
import { type Advance, requesting } from './advance.ts'
import type { Facts } from '../facts/facts.ts'
import { isFenced } from '../facts/fence.ts'
import { wantedReplicas } from '../facts/volumes.ts'
import type { Blocker } from './gate.ts'
import {
  advanceReplace,
  deferralOf,
  type Loss,
  lossOf,
  recentReplacements,
  isBlockedOnlyByJoin,
} from './replace.ts'
import { advanceRecover } from './recover.ts'
import { advanceResize, isRecreationNeeded, nextToDisrupt } from './resize.ts'
import { advanceHibernate, advanceWake, hibernationNeeded } from './hibernate.ts'
import { learnersOf, ordinalsBelow, votersOf } from '../facts/roster.ts'
import { advanceRollout, isRolloutNeeded, mayMakeWay, mustInterrupt } from './rollout.ts'
import { isOverdue } from './deadline.ts'
import { withoutDrain } from './drain.ts'
import { applicationVersions } from './release.ts'
import { isForeign } from './renderer.ts'
import { type Versions, versionsOf } from './revision.ts'
import { advanceScaleDown, advanceScaleUp, retargeted, scaleNeeded } from './scale.ts'
import { versionIn } from '../facts/written-for.ts'
import { isMove } from '../../api/move.ts'
import { isUnschedulable } from '../placement/due-moves.ts'
import { nextMove } from './move.ts'

export interface Work {
  /** The operation for the status. Undefined if none is running. */
  readonly operation: OperationStatus | undefined
  /** The operation's actions in this reconcile. The reconcile that starts it has none. */
  readonly actions: readonly Action[]
  /** The operation that ended in this reconcile. */
  readonly ended?: OperationStatus
  /** The operation that was reversed in this reconcile. */
  readonly turned?: OperationStatus
  /** A lost member whose replacement is deferred, and why. */
  readonly deferred?: { readonly member: string; readonly why: string }
  /** The safety check that blocked this reconcile. */
  readonly denied?: Gate
  /** The members that must be out of the Services. */
  readonly drains?: readonly string[]
  readonly replacements: readonly ReplacementStatus[]
}

type Requested = Omit<OperationStatus, 'step'>

/** Decides which version the pod template should use, given the progress of the rollout. */
export function versionsFor(facts: Facts, { operation }: Work): Versions {
  const { onFailure } = facts.cluster.spec.update
  const { rollbackVersion } = facts.cluster.status
  const isStalled =
    operation?.type === 'Rollout' &&
    operation.step === 'WaitReady' &&
    onFailure === 'Rollback' &&
    !isForeign(facts) &&
    isOverdue(facts, operation)
  if (facts.cluster.spec.application !== undefined) {
    return applicationVersions(facts, isStalled ? operation : undefined)
  }
  // The rollout is an upgrade if a member still runs the previous version, even one that lacks a
  // quorum.
  const isUpgrade = facts.members.some(({ report }) => report?.version === rollbackVersion)
  return versionsOf(facts, isStalled && isUpgrade)
}

const MESSAGE_LENGTH_MAX = 1000
const MAKE_WAY = 'MakeWay'
/** The delay between reconciles while an operation is waiting. */
const OPERATION_SECONDS = 1
const ACTED_SECONDS = 0.25

export function workOf(facts: Facts): Work {
  const replacements = recentReplacements(facts)
  const latched = latchedOf(facts)
  if (!facts.hasFormed || facts.isDeleting) return idle(replacements)
  if (isOnHold(facts)) {
    return { operation: latched && withoutDrain(facts, latched), actions: [], replacements }
  }
  const urgent = urgentOf(facts, latched)
  if (urgent !== undefined && urgent !== latched?.type) {
    return started(
      facts,
      { type: urgent, step: 'Begin', startedAt: facts.observed.now },
      replacements,
    )
  }
  if (latched !== undefined) return continueOperation(facts, latched)
  return facts.cluster.spec.replicas === 0 ? idle(replacements) : begin(facts)
}

/** Returns the operation that must start even without a quorum, if any. */
function urgentOf(
  facts: Facts,
  latched: OperationStatus | undefined,
): OperationStatus['type'] | undefined {
  if (isFenced(facts.cluster)) return 'Recover'
  const isFree = latched === undefined || latched.type === 'Hibernate' || latched.type === 'Wake'
  return isFree ? hibernationNeeded(facts) : undefined
}

function idle(replacements: readonly ReplacementStatus[]): Work {
  return { operation: undefined, actions: [], replacements }
}

/**
 * True if the operator must change nothing: the cluster is paused, frozen or has a name conflict,
 * or still lacks its finalizer.
 */
export function isOnHold({ cluster, conflicts, freeze, hasFinalizer }: Facts): boolean {
  return cluster.spec.paused || conflicts.length > 0 || freeze !== undefined || !hasFinalizer
}

function latchedOf({ cluster }: Facts): OperationStatus | undefined {
  const { operation } = cluster.status
  const isDerived =
    operation?.type === 'Bootstrap' || operation?.type === 'Restore' || operation?.type === 'Delete'
  return isDerived ? undefined : operation
}

/**
 * Continues the recorded operation, unless a lost member must be replaced first, since the
 * operation would wait for it forever. Any operation except a replacement can be resumed from the
 * observed state, provided that no member is in the middle of joining.
 */
function continueOperation(facts: Facts, latched: OperationStatus): Work {
  const replacements = recentReplacements(facts)
  const mayHeal =
    facts.isRosterCurrent && latched.type !== 'Replace' && latched.type !== 'Hibernate'
  const loss = mayHeal ? lossOf(facts) : undefined
  const blocker = loss === undefined ? undefined : deferralOf(facts, loss)
  if (loss !== undefined && blocker === undefined) return beginReplacement(facts, loss)
  const yielded = loss === undefined ? undefined : yieldToLoss(facts, latched, loss)
  if (yielded !== undefined) return { ...yielded, ...deferredOf(loss, blocker) }
  const passing = passingOperationOf(facts, latched)
  if (passing !== undefined) {
    const operation = { ...passing, step: 'Begin', startedAt: facts.observed.now }
    return { ...started(facts, operation, replacements), ...deferredOf(loss, blocker) }
  }
  const operation = updated(facts, latched)
  const isReversed = operation.type !== latched.type
  const advance = advanceOf(facts, operation)
  if (advance.isDone === true) {
    const over = { ...idle(replacements), ended: latched, ...deferredOf(loss, blocker) }
    return isReversed ? { ...over, turned: latched } : over
  }
  return {
    operation: inStep(facts, operation, advance),
    // A decision made in this reconcile is executed in the next one, once it is recorded.
    actions: operation === latched ? advance.actions : [],
    ...(isReversed ? { turned: latched } : {}),
    ...(advance.gate === undefined ? {} : { denied: advance.gate }),
    ...deferredOf(loss, blocker),
    ...defined({ drains: advance.drains }),
    replacements,
  }
}

/** Returns the operation that goes first. The recorded one starts again afterwards. */
function passingOperationOf(facts: Facts, latched: OperationStatus): Requested | undefined {
  if (mustInterrupt(facts, latched)) return { type: 'Rollout' }
  const move = passingMoveOf(facts, latched)
  if (move !== undefined) return move
  if (latched.type !== 'Rollout' || !mayMakeWay(facts, latched)) return undefined
  return facts.cluster.spec.replicas === 0 ? { type: 'Hibernate' } : voterChangeOf(facts)
}

/** In these steps an operation only waits for members, and has left nothing half done. */
const WAITING_STEPS = new Set([
  'AwaitGate',
  'AwaitNode',
  'TransferLeadership',
  'Verify',
  'WaitReady',
  'RollClients',
])

/** The recorded operation may be waiting for the very member that has to move. */
function passingMoveOf(facts: Facts, latched: OperationStatus): Requested | undefined {
  if (isMove(latched) || latched.type === 'Recover' || !WAITING_STEPS.has(latched.step))
    return undefined
  return nextMove(facts, ({ member }) => latched.step === 'AwaitNode' || isUnschedulable(member))
}

/** Returns the same object if the recorded operation needs no change. */
function updated(facts: Facts, latched: OperationStatus): OperationStatus {
  const isScale = latched.type === 'ScaleUp' || latched.type === 'ScaleDown'
  const operation = isScale ? retargeted(facts, latched) : latched
  // A joining member may be waiting for a volume that only a new claim template can provide.
  const isJoin = operation.type === 'ScaleUp' || operation.type === 'Replace'
  const mayRecreate = operation.version !== undefined || (isJoin && isRecreationNeeded(facts))
  const version = mayRecreate ? versionIn(facts.statefulSet) : undefined
  return version === undefined || version === operation.version
    ? operation
    : { ...operation, version }
}

function deferredOf(
  loss: Loss | undefined,
  blocker: Blocker | undefined,
): Pick<Work, 'deferred' | 'denied'> {
  if (loss === undefined || blocker === undefined) return {}
  return { deferred: { member: loss.member.name, why: blocker.message }, denied: blocker.gate }
}

/**
 * Removes learners that make no progress, for example because their pods cannot be scheduled, so
 * that the lost member can be replaced.
 */
function yieldToLoss(facts: Facts, latched: OperationStatus, loss: Loss): Work | undefined {
  const isBegun = latched.step === MAKE_WAY
  if (latched.type !== 'ScaleUp' || !isBlockedOnlyByJoin(facts, loss)) return undefined
  if (!isBegun && !isOverdue(facts, latched)) return undefined
  const learner = learnersOf(facts.roster).at(-1)!
  const { name, raftId } = learner
  const advance = requesting(facts, {
    step: MAKE_WAY,
    message: `${name} has not joined in time and is removed for now: ${loss.member.name} is lost`,
    member: name,
    change: { type: 'remove', name, id: raftId },
  })
  return {
    operation: inStep(facts, latched, advance),
    actions: isBegun ? advance.actions : [],
    replacements: recentReplacements(facts),
  }
}

/** Replacing a lost member takes priority over anything that the spec requests. */
function begin(facts: Facts): Work {
  const replacements = recentReplacements(facts)
  const { now } = facts.observed
  // Without a confirmed membership, only operations that bring the pods back can start.
  const loss = facts.isRosterCurrent ? lossOf(facts) : undefined
  const blocker = loss === undefined ? undefined : deferralOf(facts, loss)
  if (loss !== undefined && blocker === undefined) return beginReplacement(facts, loss)
  const deferred = deferredOf(loss, blocker)
  const requested: Requested | undefined = isRolloutNeeded(facts)
    ? { type: 'Rollout' }
    : (voterChangeOf(facts) ?? nextMove(facts))
  if (requested === undefined) return { ...idle(replacements), ...deferred }
  const operation = { ...requested, step: 'Begin', startedAt: now }
  return { ...started(facts, operation, replacements), ...deferred }
}

/**
 * The order ensures that new members get their volumes from the new claim template, and that a
 * member about to be removed is not moved first.
 */
function voterChangeOf(facts: Facts): Requested | undefined {
  const resize = {
    type: 'ResizeStorage',
    toReplicas: ordinalsBelow(votersOf(facts.roster)),
    ...defined({ version: versionIn(facts.statefulSet) }),
  } as const
  if (isRecreationNeeded(facts)) return resize
  if (!facts.isRosterCurrent) return undefined
  const toReplicas = wantedReplicas(facts)
  const type = scaleNeeded(facts, toReplicas)
  if (type !== undefined) return { type, fromReplicas: facts.electorate.voters, toReplicas }
  return nextToDisrupt(facts) === undefined ? undefined : resize
}

function beginReplacement(facts: Facts, { member, reason }: Loss): Work {
  const { now } = facts.observed
  const replacements = recentReplacements(facts)
  const volume = reason === 'AwaitingReplacement' ? undefined : member.claim?.uid
  const operation: OperationStatus = {
    type: 'Replace',
    step: 'Begin',
    member: member.name,
    startedAt: now,
    ...defined({ volume }),
  }
  const begun = { member: member.name, startedAt: now, reason }
  return started(
    facts,
    operation,
    reason === 'Unfinished' ? replacements : [...replacements, begun],
  )
}

function started(
  facts: Facts,
  operation: OperationStatus,
  replacements: readonly ReplacementStatus[],
): Work {
  const advance = advanceOf(facts, operation)
  return { operation: inStep(facts, operation, advance), actions: [], replacements }
}

function advanceOf(facts: Facts, operation: OperationStatus): Advance {
  switch (operation.type) {
    case 'ScaleUp':
      return advanceScaleUp(facts, operation)
    case 'ScaleDown':
      return advanceScaleDown(facts, operation)
    case 'Replace':
      return advanceReplace(facts, operation)
    case 'Rollout':
      return advanceRollout(facts, operation)
    case 'ResizeStorage':
      return advanceResize(facts, operation)
    case 'Hibernate':
      return advanceHibernate(facts, operation)
    case 'Wake':
      return advanceWake(facts, operation)
    case 'Recover':
      return advanceRecover(facts, operation)
    case 'Bootstrap':
    case 'Restore':
    case 'Delete':
      return { step: operation.step, message: '', actions: [], isDone: true }
    default:
      return unreachable(operation.type)
  }
}

/** Returns the operation at the given step. `stepStartedAt` changes only when a new step begins. */
function inStep(facts: Facts, operation: OperationStatus, advance: Advance): OperationStatus {
  const { observed } = facts
  const { step, member } = advance
  // A replacement or a move concerns the same member in all its steps.
  const about = operation.type === 'Replace' || isMove(operation) ? operation.member : member
  const isSame = operation.step === step && operation.member === about
  const { member: _, ...rest } = operation
  const refusalText = observed.refusal === undefined ? '' : ` (${observed.refusal.message})`
  return {
    ...rest,
    step,
    ...(about === undefined ? {} : { member: about }),
    stepStartedAt: isSame ? (operation.stepStartedAt ?? observed.now) : observed.now,
    message: `${about === undefined ? '' : `${about}: `}${advance.message}${refusalText}`.slice(
      0,
      MESSAGE_LENGTH_MAX,
    ),
  }
}

/** Describes the spec change that is waiting for the current operation, if there is one. */
export function deferredChangeOf(facts: Facts & { readonly work: Work }): string | undefined {
  const { cluster, roster, isRosterCurrent, work } = facts
  const { operation } = work
  const { replicas } = cluster.spec
  const isScale = operation?.type === 'ScaleUp' || operation?.type === 'ScaleDown'
  if (operation === undefined || operation.type === 'Hibernate') return undefined
  if (replicas === 0) return 'the hibernation'
  if (operation.type === 'ResizeStorage' || operation.type === 'Recover') return undefined
  if (operation.type !== 'Rollout' && isRolloutNeeded(facts)) return 'the rollout of the template'
  if (isScale || !isRosterCurrent) return undefined
  // The member that is being replaced temporarily has no vote.
  const replaced = operation.type === 'Replace' ? [operation.member] : []
  const size = new Set([...votersOf(roster).map(({ name }) => name), ...replaced]).size
  return size === replicas ? undefined : `the change from ${size} to ${replicas} members`
}

/** An operation ends the reconcile, because its actions invalidate all other observations. */
export function planOperation({ work }: { readonly work: Work }): StepResult {
  const { operation, actions, ended } = work
  if (operation === undefined)
    return ended === undefined ? NOTHING : stop(ACTED_SECONDS, 'OperationEnded')
  return stop(actions.length > 0 ? ACTED_SECONDS : OPERATION_SECONDS, operation.step, actions)
}
