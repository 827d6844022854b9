// Who refuses writes for want of space, whose space runs out, and how room is made. Without figures that tick. Pure.

import { conditionOf } from '../../api/conditions.ts'
import { bytesText } from '../../api/quantity.ts'
import type { StorageReport } from '../observed.ts'
import { type MemberView, namesOf } from '../facts/members.ts'
import type { Model } from '../steps/model.ts'

/** Of the quota or the volume: what is left when it is said, and when it is not said any more. */
const LEFT_RATIO = { begins: 0.15, ends: 0.2 } as const
/** A log grows by files of 64 MiB: with less than two of them free, it was the disk. */
const DISK_ROOM_BYTES = 128 * 1024 * 1024
/** A write may be refused before the last byte of the quota is used. */
const QUOTA_REACHED_RATIO = 0.9

const MORE_QUOTA =
  'keep less history (spec.server.autoCompaction, or `raftbase compaction`), delete keys, or raise ' +
  'spec.server.quotaBackendBytes'

/** Undefined: writes are not refused for that. */
export function outOfSpace({ members }: Model): string | undefined {
  const full = members.filter(({ report }) => report?.alarms.includes('NOSPACE') === true)
  if (full.length === 0) return undefined
  const byDisk = full.filter(({ report }) => isDiskFull(report?.storage))
  const byQuota = full.filter((member) => !byDisk.includes(member))
  const causes = [
    ...(byQuota.length === 0 ? [] : [`${quotaText(byQuota)}: ${MORE_QUOTA}`]),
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

/** Both raise one alarm: which it was follows from what is left. */
function isDiskFull(storage: StorageReport | undefined): boolean {
  const { quotaBytes, quotaUsedBytes, diskFreeBytes } = storage ?? {}
  const isQuotaUsed =
    quotaBytes !== undefined && (quotaUsedBytes ?? 0) >= quotaBytes * QUOTA_REACHED_RATIO
  return !isQuotaUsed && diskFreeBytes !== undefined && diskFreeBytes < DISK_ROOM_BYTES
}

/** Whose quota or volume will soon be used up, without figures that tick. Undefined: nobody's. */
export function nearlyFull({ cluster, members }: Model): string | undefined {
  const known = conditionOf(cluster.status.conditions, 'Degraded')?.reason
  const left = known === 'StorageNearFull' ? LEFT_RATIO.ends : LEFT_RATIO.begins
  const percent = Math.round(left * 100)
  const words = members.flatMap(({ name, report }) => {
    const { isQuotaShort, isDiskShort } = shortages(report?.storage, left)
    return [
      ...(isQuotaShort ? [`less than ${percent} % of the space quota of ${name} is left`] : []),
      ...(isDiskShort ? [`less than ${percent} % of the volume of ${name} is free`] : []),
    ]
  })
  return words.length === 0 ? undefined : words.join('; ')
}

/** What a member does not tell, an older one for instance, is not short. */
function shortages(
  storage: StorageReport | undefined,
  left: number,
): { readonly isQuotaShort: boolean; readonly isDiskShort: boolean } {
  const { quotaBytes, quotaUsedBytes, diskBytes, diskFreeBytes } = storage ?? {}
  return {
    isQuotaShort:
      quotaBytes !== undefined &&
      quotaUsedBytes !== undefined &&
      quotaUsedBytes > quotaBytes * (1 - left),
    isDiskShort:
      diskBytes !== undefined && diskFreeBytes !== undefined && diskFreeBytes < diskBytes * left,
  }
}
