// Derives the status of an application's client pods, and their part in the conditions. Pods that
// an autoscaler has just added change no condition, so that scaling never looks like a rollout.

import { defined } from '../../../../lib/defined.ts'
import type { ClientsStatus } from '../../api/application.ts'
import { conditionOf, type FindingOf } from '../../api/conditions.ts'
import { clientsName } from '../../api/names.ts'
import {
  awaitingClients,
  clientFailure,
  clientTrialOf,
  firstOf,
} from '../operations/client-rollout.ts'
import { isOverdue } from '../operations/deadline.ts'
import { areClientsStopped, whyClientsWait } from '../steps/clients.ts'
import type { Model } from '../steps/model.ts'

/** The field stays until nothing of the tier is left, because it makes the operator look. */
export function clientsStatus(model: Model): ClientsStatus | undefined {
  const { clients: tier, cluster, observed } = model
  if (tier === undefined) return undefined
  const { wanted, deployment, instances, updated, outdated } = tier
  const given = cluster.spec.application?.clients
  const hasSecret = observed.clients?.secret?.user !== undefined
  if ((given ?? wanted ?? deployment ?? instances[0]) === undefined && !hasSecret) return undefined
  const replicas = areClientsStopped(model) ? 0 : (given?.replicas ?? tier.replicas)
  const readyReplicas = [...updated, ...outdated].filter(({ pod }) => pod.isReady).length
  return defined({
    ready: `${readyReplicas}/${replicas}`,
    replicas,
    readyReplicas,
    updatedReplicas: tier.isBehind ? 0 : updated.length,
    trial: clientTrialOf(model),
  })
}

export function clientsHealth(model: Model): FindingOf<'MembersHealthy'> | undefined {
  const { updated = [], outdated = [] } = model.clients ?? {}
  const failing = [...updated, ...outdated].filter((one) => clientFailure(model, one) !== undefined)
  const first = firstOf(failing, (one) => clientFailure(model, one))
  if (first === undefined) return undefined
  const message = failing.length === 1 ? first : `${first}; ${failing.length} client pods fail`
  return { type: 'MembersHealthy', status: 'False', reason: 'ApplicationFailing', message }
}

/** Returns undefined if the client pods are up to date. */
export function clientsPending(model: Model): FindingOf<'UpToDate'> | undefined {
  const cause = whyPending(model)
  if (cause === undefined) return undefined
  const { operation } = model.work
  const isPaused = operation?.type === 'Rollout' && isOverdue(model, operation)
  const reason = isPaused ? 'RolloutPaused' : 'RolloutInProgress'
  const message = `Deployment ${clientsName(model.cluster.metadata.name)} ${cause}`
  return { type: 'UpToDate', status: 'False', reason, message }
}

function whyPending(model: Model): string | undefined {
  const { clients: tier, cluster, work } = model
  if (tier === undefined) return undefined
  if (areClientsStopped(model)) {
    return tier.outdated.length === 0 ? undefined : 'is stopping pods of an older template'
  }
  if (tier.wanted === undefined) return tier.deployment && 'is about to be deleted'
  if (tier.isBehind) {
    const change = tier.deployment === undefined ? 'created' : 'updated'
    const wait = whyClientsWait(model, tier)
    return wait === undefined ? `is about to be ${change}` : `is not ${change} yet: ${wait}`
  }
  const awaited = awaitingClients(model)?.message
  if (awaited === undefined) return undefined
  if (tier.outdated.length > 0) return `has pods of an older template; ${awaited}`
  // A new or woken cluster is not ready before its first client pod is.
  const wasDone = conditionOf(cluster.status.conditions, 'UpToDate')?.status === 'True'
  const isStarting = !wasDone && !tier.updated.some(({ pod }) => pod.isReady)
  return isStarting || work.operation?.type === 'Rollout' ? `waits; ${awaited}` : undefined
}
