// Summarizes a cluster's backups as its BackupHealthy condition and `status.lastBackup`. It reads
// only the status of RaftBackups and schedules, so it needs no clock.

import { isGood, newestFirst, type RaftBackup, type RaftBackupSchedule } from './backup.ts'
import { CONDITION_REASONS } from './conditions.ts'
import type { LastBackup } from './crd-types.gen.ts'

export const BACKUP_HEALTH_REASONS = CONDITION_REASONS.BackupHealthy
export type BackupHealthReason = (typeof BACKUP_HEALTH_REASONS)[number]

export interface BackupFinding {
  readonly status: 'True' | 'False' | 'Unknown'
  readonly reason: BackupHealthReason
  readonly message: string
}

export interface BackupHealth {
  readonly finding: BackupFinding
  /** The newest usable backup. */
  readonly lastBackup?: LastBackup
}

interface BackupsOfCluster {
  /**
   * The RaftCluster's `status.clusterId`. Backups of an earlier cluster with the same name are
   * ignored.
   */
  readonly clusterId: string | undefined
  /** The backups whose `spec.clusterRef` names the cluster. */
  readonly backups: readonly RaftBackup[]
  readonly schedules: readonly RaftBackupSchedule[]
}

export function backupHealth({ clusterId, backups, schedules }: BackupsOfCluster): BackupHealth {
  const own = newestFirst(backups).filter(
    ({ status }) => status.clusterId === undefined || status.clusterId === clusterId,
  )
  const good = own.find(isGood)
  const finding = findingOf(own, schedules) ?? withoutOwn(newestFirst(backups).find(isGood))
  if (good === undefined) return { finding }
  const { completionTime = '', revision = 0, sizeBytes = 0, verified, url = '' } = good.status
  const { name } = good.metadata
  return {
    finding,
    lastBackup: { name, completionTime, revision, sizeBytes, verified: verified === true, url },
  }
}

/** Returns the outcome of the newest finished backup, or undefined if none has finished. */
export function newestOutcome(backups: readonly RaftBackup[]): BackupFinding | undefined {
  const ended = newestFirst(backups).find((one) => isGood(one) || one.status.phase === 'Failed')
  if (ended === undefined) return undefined
  const { metadata, status } = ended
  if (status.phase === 'Failed') {
    const reason = status.verdict === 'VerifyFailed' ? 'VerifyFailed' : 'BackupFailed'
    const message = `RaftBackup ${metadata.name} failed: ${status.message}`
    return { status: 'False', reason, message }
  }
  const message = `RaftBackup ${metadata.name} holds revision ${status.revision}`
  return { status: 'True', reason: 'BackedUp', message }
}

function findingOf(
  backups: readonly RaftBackup[],
  schedules: readonly RaftBackupSchedule[],
): BackupFinding | undefined {
  for (const { metadata, status } of schedules) {
    const healthy = status.conditions?.find(({ type }) => type === 'Healthy')
    const reason = BACKUP_HEALTH_REASONS.find((known) => known === healthy?.reason)
    if (healthy?.status !== 'False' || reason === undefined) continue
    const message = `RaftBackupSchedule ${metadata.name}: ${healthy.message}`
    return { status: 'False', reason, message }
  }
  const outcome = newestOutcome(backups)
  if (outcome?.status === 'False') return outcome
  if (schedules.length > 0 && schedules.every(({ spec }) => spec.paused)) {
    const message = 'every RaftBackupSchedule of this cluster is paused'
    return { status: 'Unknown', reason: 'SchedulePaused', message }
  }
  if (outcome !== undefined) return outcome
  if (schedules.length > 0 || backups.length > 0) {
    return { status: 'Unknown', reason: 'NoBackupYet', message: 'no backup has finished yet' }
  }
  return undefined
}

function withoutOwn(earlier: RaftBackup | undefined): BackupFinding {
  const message =
    earlier === undefined
      ? 'no RaftBackup and no RaftBackupSchedule names this cluster'
      : `this cluster has no backup and no RaftBackupSchedule: RaftBackup ${earlier.metadata.name} holds revision ${earlier.status.revision} of an earlier cluster with this name, ${earlier.status.clusterId}`
  return { status: 'Unknown', reason: 'NotConfigured', message }
}
