// Bootstraps a cluster. The target size is latched in the status, then the membership file and
// StatefulSet are created for all members at once. Once a majority reports that the cluster exists,
// that is latched forever. Whatever happens in between, a cluster that may hold data is never
// bootstrapped again.

import { defined } from '../../../../lib/defined.ts'
import type { RaftClusterStatus } from '../../api/crd-types.gen.ts'
import { NOTHING, type StepResult, stop } from '../actions.ts'
import type { Model } from './model.ts'

/** After this time a bootstrap is reported as stalled, but it continues. */
export const BOOTSTRAP_DEADLINE_SECONDS = 600

/**
 * Returns the fields that must be in the status before this reconcile acts. Earlier decisions are
 * kept. A new one is made only if the reconcile will act on it, or if the members report that the
 * cluster exists.
 */
export function latchesOf(model: Model): Pick<RaftClusterStatus, 'bootstrap' | 'clusterId'> {
  const { cluster, hasFormed, initialCount, token, clusterId, observed } = model
  const { bootstrap: before, clusterId: knownId } = cluster.status
  const isDecided = before !== undefined || (!isBlocked(model) && (hasFormed || mayStart(model)))
  const completedAt =
    before?.completedAt ?? (hasFormed && !isBlocked(model) ? observed.now : undefined)
  const id =
    model.recovery.clusterId ?? knownId ?? (hasFormed && !isBlocked(model) ? clusterId : undefined)
  const startedAt = before?.startedAt ?? observed.now
  const bootstrap = {
    replicas: initialCount,
    token,
    startedAt,
    ...defined({ completedAt }),
  }
  return {
    ...(isDecided ? { bootstrap } : {}),
    ...(id === undefined ? {} : { clusterId: id }),
  }
}

/** True if the user must decide first, or the cluster is being deleted or has no finalizer yet. */
function isBlocked({ freeze, conflicts, isDeleting, hasFinalizer }: Model): boolean {
  return freeze !== undefined || conflicts.length > 0 || isDeleting || !hasFinalizer
}

function mayStart(model: Model): boolean {
  const { cluster, restore } = model
  const isUnchecked = restore.isPending && restore.record?.sha256 === undefined
  return !cluster.spec.paused && !isUnchecked && planFirstStart(model).stop === undefined
}

/**
 * The first pods would take over an earlier cluster's volumes, so nothing starts until the user
 * decides.
 */
export function planFirstStart(model: Model): StepResult {
  const { foreignClaims, statefulSet, nothingToAdopt, isHibernated, hasFormed } = model
  if (nothingToAdopt !== undefined) return stop(10, 'NothingToAdopt')
  if (isHibernated && !hasFormed) return stop(10, 'Hibernated')
  if (foreignClaims.length === 0 || statefulSet !== undefined) return NOTHING
  return stop(10, 'ForeignCluster')
}

/** The members form the cluster by themselves, so the operator only waits. */
export function planBootstrap({ hasFormed, history }: Model): StepResult {
  if (hasFormed) return NOTHING
  return stop(2, history === 'forgotten' ? 'RecoveryRequired' : 'WaitingForQuorum')
}
