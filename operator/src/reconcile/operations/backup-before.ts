// Makes an upgrade wait for a backup if the spec has a backup location. The pod template does not
// change until that RaftBackup has completed. The RaftBackup has no owner, because it is needed
// most when the cluster is gone.

import { isGood } from '../../api/backup.ts'
import { clusterLabels } from '../../api/labels.ts'
import { upgradeBackupName } from '../../api/names.ts'
import { apiVersionOf, RAFT_BACKUPS } from '../../api/resource-types.ts'
import { act, isHeld, NOTHING, type StepResult } from '../actions.ts'
import type { Facts } from '../facts/facts.ts'

export interface BackupWait {
  readonly reason: 'BackupPending' | 'BackupFailed'
  readonly message: string
}

/** Returns undefined if no backup is required, or if it has completed. */
export function backupWaitOf({ cluster, observed }: Facts): BackupWait | undefined {
  const { backup: location, update, version, application } = cluster.spec
  if (location === undefined || update.backupBefore === 'Never') return undefined
  const backup = observed.backups?.beforeUpgrade
  if (backup !== undefined && isGood(backup)) return undefined
  const what = application === undefined ? `spec.version ${version}` : `image ${application.image}`
  const waits = `${what} waits for RaftBackup ${upgradeBackupName(cluster)}`
  const without = 'set spec.update.backupBefore to Never to continue without one'
  if (backup?.status.phase !== 'Failed') {
    const why = backup?.status.message === undefined ? '' : ` (${backup.status.message})`
    return { reason: 'BackupPending', message: `${waits}${why}; ${without}` }
  }
  const message = `${waits}, which failed: ${backup.status.message}; delete it to try again, or ${without}`
  return { reason: 'BackupFailed', message }
}

export function planBackupBefore(
  model: Facts & { readonly versions: { readonly backupWait?: BackupWait } },
): StepResult {
  const { cluster, observed, electorate, versions } = model
  const { kind } = RAFT_BACKUPS
  if (versions.backupWait === undefined || observed.backups?.beforeUpgrade !== undefined)
    return NOTHING
  if (!electorate.serves || isHeld(observed, kind)) return NOTHING
  const { name, namespace } = cluster.metadata
  const object = {
    apiVersion: apiVersionOf(RAFT_BACKUPS),
    kind,
    metadata: {
      name: upgradeBackupName(cluster),
      namespace,
      labels: clusterLabels(name, 'upgrade-backup'),
    },
    spec: { clusterRef: { name } },
  }
  return act({ type: 'create', title: kind, resource: RAFT_BACKUPS, object })
}
