// Defines when a member's quota or volume is nearly full, for the operator and the plugin.

import type { LowSpace } from './crd-types.gen.ts'

/** The free share of the quota or volume at which the warning starts, and at which it clears. */
export const LEFT_RATIO = { begins: 0.15, ends: 0.2 } as const

interface Usage {
  readonly quotaBytes?: number | undefined
  readonly quotaUsedBytes?: number | undefined
  readonly diskBytes?: number | undefined
  readonly diskFreeBytes?: number | undefined
}

/** Returns the free share, or 1 if the member has not reported it. */
export function leftRatioOf(usage: Usage, resource: LowSpace['resource']): number {
  const { quotaBytes, quotaUsedBytes = 0, diskBytes, diskFreeBytes } = usage
  if (resource === 'Quota') return quotaBytes === undefined ? 1 : 1 - quotaUsedBytes / quotaBytes
  return diskBytes === undefined || diskFreeBytes === undefined ? 1 : diskFreeBytes / diskBytes
}
