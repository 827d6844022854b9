// The progress deadline for one step of an operation.

import type { OperationStatus } from '../../api/crd-types.gen.ts'
import type { Facts } from '../facts/facts.ts'

/** True if the current step has exceeded `update.progressDeadlineSeconds`. */
export function isOverdue({ cluster, observed }: Facts, operation: OperationStatus): boolean {
  const { stepStartedAt } = operation
  if (stepStartedAt === undefined) return false
  const seconds = (Date.parse(observed.now) - Date.parse(stepStartedAt)) / 1000
  return seconds >= cluster.spec.update.progressDeadlineSeconds
}
