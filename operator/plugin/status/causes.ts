// Finds the pod or resource that a problem concerns. The status names it, unless the operator or
// its CRD is older than the plugin. The members and pods then show it.

import { conditionOf } from '../../src/api/conditions.ts'
import { LEFT_RATIO, leftRatioOf } from '../../src/api/space.ts'
import type { Overview } from './overview.ts'

export function failingPodOf({ status, members, clients }: Overview): string | undefined {
  if (conditionOf(status.conditions, 'MembersHealthy')?.reason !== 'ApplicationFailing')
    return undefined
  // A healthy member has a reason only if its program has a problem.
  const voter = status.members?.find(({ healthy, reason }) => healthy && reason !== undefined)
  const [restarted] = [...members.flatMap(({ pod }) => pod ?? []), ...clients]
    .filter(({ restarts }) => restarts > 0)
    .toSorted((left, right) => right.restarts - left.restarts)
  return status.failingPod ?? (voter ?? clients.find(({ isReady }) => !isReady) ?? restarted)?.name
}

export function mayHaveHistory({ members }: Overview): boolean {
  const answers = members.flatMap(({ answer }) => answer ?? [])
  return answers.length === 0 || answers.some(({ historyBytes }) => historyBytes !== 0)
}

export function isQuotaLow({ status, members }: Overview): boolean {
  if (status.lowSpace !== undefined)
    return status.lowSpace.some(({ resource }) => resource === 'Quota')
  const reason = conditionOf(status.conditions, 'Degraded')?.reason
  if (reason !== 'NoSpace' && reason !== 'StorageNearFull') return false
  return members.some(({ answer }) => leftRatioOf(answer ?? {}, 'Quota') < LEFT_RATIO.ends)
}
