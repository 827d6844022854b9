// Hibernation. `replicas: 0` drains all members, stops them at once and leaves the membership
// unchanged. Any other value starts them on the same volumes, and only then may the size change.
// `status.hibernatedReplicas` is set from the start of hibernation until the wake-up has ended.

import { conditionOf } from '../../api/conditions.ts'
import type { OperationStatus } from '../../api/crd-types.gen.ts'
import type { Facts } from '../facts/facts.ts'
import { describeMembers } from '../facts/members.ts'
import { type Advancing, DONE, waiting } from './advance.ts'
import { isOverdue } from './deadline.ts'
import { afterDrain } from './drain.ts'
import { isRolloutNeeded } from './rollout.ts'
import { replicasOf } from './wanted.ts'
import { secondsSince } from '../facts/time.ts'

/** A serving cluster waits this long for its last members, which then count as missing. */
const STRAGGLER_SECONDS = 120
/** This is the termination grace period of a client pod. */
const CLIENTS_SECONDS = 60

export const STOP_CLIENTS = 'StopClients'
export const AWAITING_CLIENTS = `waiting up to ${CLIENTS_SECONDS} s for the client pods to terminate`

/**
 * Returns the operation to start, provided that none is running or the running one goes the other
 * way.
 */
export function hibernationNeeded(facts: Facts): 'Hibernate' | 'Wake' | undefined {
  const { spec, status } = facts.cluster
  const wasHibernated = status.hibernatedReplicas !== undefined
  if (spec.replicas > 0) return wasHibernated ? 'Wake' : undefined
  return wasHibernated && isStopped(facts) && status.operation === undefined
    ? undefined
    : 'Hibernate'
}

function isStopped({ observed, statefulSet }: Facts): boolean {
  return observed.pods.length === 0 && (replicasOf(statefulSet) ?? 0) === 0
}

/**
 * Client pods need the members to finish their work and release their locks. The wait goes on
 * without a quorum, because a short election would otherwise end it.
 */
export function isAwaitingClients({ clients, observed }: Facts, since = ''): boolean {
  const seconds = secondsSince(observed, since)
  return (clients?.instances.length ?? 0) > 0 && seconds < CLIENTS_SECONDS
}

export const advanceHibernate: Advancing = (facts, operation) => {
  if (isStopped(facts)) return DONE
  const isEarly = operation.step === 'Begin' || operation.step === STOP_CLIENTS
  // The operation itself may be much older than the wait, because the operator was down.
  const since = operation.step === STOP_CLIENTS ? operation.stepStartedAt : facts.observed.now
  if (isEarly && isAwaitingClients(facts, since)) {
    return waiting(STOP_CLIENTS, AWAITING_CLIENTS)
  }
  const final = waiting('StopMembers', 'waiting for every member to stop; the volumes are kept')
  const { members, statefulSet } = facts
  if ((replicasOf(statefulSet) ?? 0) === 0) {
    return { ...final, drains: members.map(({ name }) => name) }
  }
  // The first member to stop could take the quorum from the requests of the others.
  return afterDrain(facts, operation, { members, final })
}

export const advanceWake: Advancing = (facts, operation) => {
  const { members, electorate, observed, statefulSet } = facts
  const away = members.filter(({ healthy, isVoter }) => isVoter && !healthy)
  const seconds = secondsSince(observed, operation.startedAt ?? '')
  // Reconciles read from caches again after the operation, so the caches get one more to catch up.
  const hasServed =
    conditionOf(facts.cluster.status.conditions, 'QuorumAvailable')?.status === 'True'
  const isBack =
    hasServed && electorate.serves && (away.length === 0 || seconds >= STRAGGLER_SECONDS)
  // A rollout may fix whatever keeps the members from starting.
  const isOver = isBack || isOverdue(facts, operation) || isRolloutNeeded(facts)
  if (isOver && (replicasOf(statefulSet) ?? 0) > 0) return DONE
  return waiting('StartMembers', away.length === 0 ? 'waiting for a leader' : describeMembers(away))
}

/** Returns the value for `status.hibernatedReplicas`. */
export function hibernatedReplicasOf(
  { cluster, electorate }: Facts,
  work: { readonly operation: OperationStatus | undefined; readonly ended?: OperationStatus },
): number | undefined {
  const before = cluster.status.hibernatedReplicas
  const type = work.operation?.type
  if (type === 'Hibernate' || type === 'Wake') return before ?? electorate.voters
  return type === undefined && work.ended?.type !== 'Wake' ? before : undefined
}
