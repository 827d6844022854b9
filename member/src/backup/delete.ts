// Deletes a backup, but only one that `raftbase backup take` made with the same id, and that still has its checksum.

import { createHash } from 'node:crypto'
import type { BackupDeleted } from '../../../lib/backup-result.ts'
import { BackupFailure, isFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import type { BackupStore } from './storage.ts'

interface DeleteOptions {
  readonly store: BackupStore
  readonly id: string
  readonly sha256: string | undefined
  readonly progress: Progress
}

export async function deleteBackup(options: DeleteOptions): Promise<BackupDeleted> {
  const { store, id, progress } = options
  const { location } = store
  const stored = await store.inspect()
  if (stored !== undefined) {
    const { mark } = stored
    if (mark === undefined) throw foreign(`${location} is not marked as a raftbase backup`)
    if (mark.id !== id) throw foreign(`${location} has the mark of backup ${mark.id}, not of ${id}`)
    await checkChecksums(
      options,
      [options.sha256, mark.sha256].filter((one) => one !== undefined),
    )
    progress.begin('deleting')
    await store.remove(stored).catch((error: unknown) => {
      throw isFailure(error, 'BACKUP_EXISTS') ? foreign(`${location} was replaced just now`) : error
    })
  }
  await store.removeLeftovers(id)
  return { result: stored === undefined ? 'absent' : 'deleted', location }
}

/** By the bytes alone: a backup of any version can be deleted. */
async function checkChecksums(
  { store, progress }: DeleteOptions,
  expected: readonly string[],
): Promise<void> {
  if (expected.length === 0) return
  const { chunks, sizeBytes } = await store.read()
  progress.begin('verifying', sizeBytes)
  const hash = createHash('sha256')
  for await (const chunk of chunks) {
    hash.update(chunk)
    progress.add(chunk.length)
  }
  const found = hash.digest('hex')
  const other = expected.find((sha256) => sha256 !== found)
  if (other !== undefined) throw foreign(`${store.location} has the SHA-256 ${found}, not ${other}`)
}

function foreign(detail: string): BackupFailure {
  return new BackupFailure('BACKUP_FOREIGN', detail, {
    cure: 'it was not deleted: inspect it, and delete it by hand if it is not needed',
  })
}
