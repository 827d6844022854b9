// The progress deadline for one step of an operation.

import type { OperationStatus } from '../../api/crd-types.gen.ts'
import type { Facts } from '../facts/facts.ts'
import { secondsSince } from '../facts/time.ts'

/** True if the current step has exceeded `update.progressDeadlineSeconds`. */
export function isOverdue({ cluster, observed }: Facts, operation: OperationStatus): boolean {
  const { stepStartedAt } = operation
  if (stepStartedAt === undefined) return false
  const seconds = secondsSince(observed, stepStartedAt)
  return seconds >= cluster.spec.update.progressDeadlineSeconds
}
