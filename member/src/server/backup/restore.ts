// Creates a member's data directory from a backup in any location. The backup is streamed into
// memory, and nothing is written until its last byte is verified.

import type { BackupRestored, RestoreSkipped } from '../../../../lib/contracts/backup-result.ts'
import { systemClock } from '../../../../lib/clock.ts'
import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import { withLayout } from '../boot/data-layout.ts'
import { diskCapacityOf } from '../boot/disk-space.ts'
import { findStore } from '../boot/etcd-data.ts'
import {
  isMembersOwn,
  restoreDirectory,
  type RestoreOptions,
} from '../../store/node/snapshots/restore.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { readMetadata, RESTORED_FILE } from '../../store/wal/metadata.ts'
import { directoryFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import type { LoadedBackup } from './reading.ts'

/** The member that a restore makes. */
export interface RestoreTarget {
  readonly directory: string
  readonly name: string
  readonly token: string
  readonly members: readonly InitialMember[]
  readonly raiseRevisionBy: RestoreOptions['raiseRevisionBy']
  readonly compacts: boolean
  readonly ifBlank: boolean
}

interface Loading {
  /** This is called only once the directory is found blank. */
  readonly load: () => Promise<LoadedBackup>
  readonly progress: Progress
  /** The directory counts as restored only if this succeeds. It gets the new cluster's ID. */
  readonly beforeComplete?: (clusterId: string, source: BackupRestored['source']) => Promise<void>
}

export async function restoreBackup(
  target: RestoreTarget,
  loading: Loading,
): Promise<BackupRestored | RestoreSkipped> {
  const clusterId = target.ifBlank ? await ownClusterId(target) : undefined
  if (clusterId !== undefined) return { result: 'skipped', reason: 'HasData', clusterId }
  return restoreInto(target, loading)
}

export async function restoreInto(
  target: Omit<RestoreTarget, 'ifBlank'>,
  loading: Loading,
): Promise<BackupRestored> {
  const { directory } = target
  const startMs = systemClock.monotonicMs()
  let source: BackupRestored['source'] | undefined
  const options = {
    ...target,
    fs: new DiskFileSystem(),
    file: '',
    freeBytes: async () => (await diskCapacityOf(directory))?.freeBytes,
    load: async () => {
      const { snapshot, contents } = await loading.load()
      source = contents
      loading.progress.begin('restoring')
      return snapshot
    },
  }
  const restoring = withLayout(target, (guard) => {
    const beforeComplete = async (clusterId: string): Promise<void> => {
      await loading.beforeComplete?.(clusterId, source!)
      await guard()
    }
    return restoreDirectory({ ...options, beforeComplete })
  })
  const { identity, revision } = await restoring.catch((error: unknown) => {
    throw directoryFailure(error, directory)
  })
  const { clusterId, memberId } = identity
  const durationMs = Math.round(systemClock.monotonicMs() - startMs)
  return { result: 'restored', clusterId, memberId, revision, source: source!, durationMs }
}

/**
 * Returns the cluster ID if the directory already belongs to this member, and otherwise undefined.
 */
async function ownClusterId({
  directory,
  name,
  token,
}: RestoreTarget): Promise<string | undefined> {
  const fs = new DiskFileSystem()
  const store = findStore(directory) ?? directory
  try {
    if (!(await isMembersOwn({ fs, directory: store, name, token }))) return undefined
    const started = await readMetadata(fs, store)
    return (started ?? (await readMetadata(fs, store, RESTORED_FILE)))?.clusterId
  } catch (error) {
    throw directoryFailure(error, directory)
  }
}
