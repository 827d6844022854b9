// Derives the backup condition and `status.lastBackup` of a RaftCluster.

import { BACKUP_HEALTH_REASONS } from '../../api/backup-health.ts'
import type { LastBackup } from '../../api/crd-types.gen.ts'
import { conditionOf, type FindingOf } from '../../api/conditions.ts'
import type { Model } from '../steps/model.ts'

const type = 'BackupHealthy'

/**
 * Returns undefined for a cluster without backups. While RaftBackups cannot be observed, the
 * condition keeps its value.
 */
export function backupHealthy({
  cluster,
  observed,
}: Model): FindingOf<'BackupHealthy'> | undefined {
  const finding = observed.backups?.health?.finding
  if (finding !== undefined) {
    const isUnrequested = finding.reason === 'NotConfigured' && cluster.spec.backup === undefined
    return isUnrequested ? undefined : { type, ...finding }
  }
  const before = conditionOf(cluster.status.conditions, type)
  const reason = BACKUP_HEALTH_REASONS.find((one) => one === before?.reason)
  if (before === undefined || reason === undefined) return undefined
  return { type, status: before.status, reason, message: before.message }
}

export function lastBackupOf({ cluster, observed }: Model): LastBackup | undefined {
  const health = observed.backups?.health
  return health === undefined ? cluster.status.lastBackup : health.lastBackup
}
