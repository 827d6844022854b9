// Deletes a backup, but only one that `raftbase backup take` made with the same id, and that still
// has its checksum.

import { createHash } from 'node:crypto'
import type { BackupDeleted } from '../../../../lib/contracts/backup-result.ts'
import { BackupFailure, isFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import type { BackupStore } from './storage.ts'

/** A snapshot ends with the SHA-256 of its other bytes, which `raftbase snapshot` prints. */
const DIGEST_BYTES = 32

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

/** Checks only the raw bytes, so that a backup of any version can be deleted. */
async function checkChecksums(
  { store, progress }: DeleteOptions,
  expected: readonly string[],
): Promise<void> {
  if (expected.length === 0) return
  const { chunks, sizeBytes } = await store.read()
  progress.begin('verifying', sizeBytes)
  const hash = createHash('sha256')
  let tail = Buffer.alloc(0)
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([tail, chunk])
    hash.update(bytes.subarray(0, -DIGEST_BYTES))
    tail = bytes.subarray(-DIGEST_BYTES)
    progress.add(chunk.length)
  }
  const digest = hash.copy().digest('hex')
  const found = hash.update(tail).digest('hex')
  const isIntact = tail.toString('hex') === digest
  const other = expected.find((sha256) => sha256 !== found && !(isIntact && sha256 === digest))
  if (other !== undefined) throw foreign(`${store.location} has the SHA-256 ${found}, not ${other}`)
}

function foreign(detail: string): BackupFailure {
  return new BackupFailure('BACKUP_FOREIGN', detail, {
    remedy:
      'it was not deleted: check the location, id and checksum, because it may be another backup',
  })
}
