// Reports which members reject writes for lack of space, which are running out of it, and how to
// free some. The messages contain no figures that keep changing.

import { conditionOf } from '../../api/conditions.ts'
import { bytesText } from '../../api/quantity.ts'
import type { StorageReport } from '../observed.ts'
import { type MemberView, namesOf } from '../facts/members.ts'
import type { Model } from '../steps/model.ts'
import { DISK_RESERVE_BYTES, freeSpaceAdvice } from './quota.ts'

/** The free share of the quota or volume at which the warning starts, and at which it clears. */
const LEFT_RATIO = { begins: 0.15, ends: 0.2 } as const
/** A write may be refused before the last byte of the quota is used. */
const QUOTA_REACHED_RATIO = 0.9

/** Returns undefined unless writes are being rejected for lack of space. */
export function outOfSpace(model: Model): string | undefined {
  const full = model.members.filter(({ report }) => report?.alarms.includes('NOSPACE') === true)
  if (full.length === 0) return undefined
  const byDisk = full.filter(({ report }) => isDiskFull(report?.storage))
  const byQuota = full.filter((member) => !byDisk.includes(member))
  const causes = [
    ...(byQuota.length === 0 ? [] : [`${quotaText(byQuota)}: ${freeSpaceAdvice(model)}`]),
    ...byDisk.map(({ name }) => `the volume of ${name} is full: raise spec.storage.size`),
  ]
  return `writes are refused; ${causes.join('; ')}`
}

function quotaText(members: readonly MemberView[]): string {
  const quotas = new Set(members.map(({ report }) => report?.storage?.quotaBytes))
  const [quota] = quotas
  const size = quotas.size === 1 && quota !== undefined ? ` of ${bytesText(quota)}` : ''
  return `the space quota${size} of ${namesOf(members)} is used up`
}

/**
 * A full disk and a full quota raise the same alarm, so the remaining space shows which one it is.
 */
function isDiskFull(storage: StorageReport | undefined): boolean {
  const { quotaBytes, quotaUsedBytes, diskFreeBytes } = storage ?? {}
  const isQuotaUsed =
    quotaBytes !== undefined && (quotaUsedBytes ?? 0) >= quotaBytes * QUOTA_REACHED_RATIO
  return !isQuotaUsed && diskFreeBytes !== undefined && diskFreeBytes < DISK_RESERVE_BYTES
}

/**
 * Describes the quotas and volumes that are nearly full, without changing figures. Returns
 * undefined if there are none.
 */
export function nearlyFull(model: Model): string | undefined {
  const quotas = shortages(model, 'space quota', ({ quotaBytes, quotaUsedBytes = 0 }) =>
    quotaBytes === undefined ? 1 : 1 - quotaUsedBytes / quotaBytes,
  )
  const volumes = shortages(model, 'volume', ({ diskBytes, diskFreeBytes }) =>
    diskBytes === undefined || diskFreeBytes === undefined ? 1 : diskFreeBytes / diskBytes,
  )
  const causes = [
    ...(quotas === '' ? [] : [`${quotas}: ${freeSpaceAdvice(model)}`]),
    ...(volumes === '' ? [] : [`${volumes}: raise spec.storage.size`]),
  ]
  return causes.length === 0 ? undefined : causes.join('; ')
}

/**
 * The higher threshold applies only to a quota or volume that the condition already names.
 * Otherwise a volume that never crossed the lower one would keep a warning about the quota alive.
 */
function shortages(
  { cluster, members }: Model,
  resource: 'space quota' | 'volume',
  leftRatioOf: (storage: StorageReport) => number,
): string {
  const known = conditionOf(cluster.status.conditions, 'Degraded')?.message ?? ''
  const clauses = members.flatMap(({ name, report }) => {
    const subject = `% of the ${resource} of ${name} is`
    const left = known.includes(subject) ? LEFT_RATIO.ends : LEFT_RATIO.begins
    const isShort = leftRatioOf(report?.storage ?? {}) < left
    return isShort ? [`less than ${Math.round(left * 100)} ${subject} left`] : []
  })
  return clauses.join(', ')
}
