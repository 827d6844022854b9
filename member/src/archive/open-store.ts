// Opens the store of an archive's location. It reads credentials and CAs, and contacts nothing.

import { BackupFailure } from '../backup/failure.ts'
import type { ArchiveLocation } from '../backup/location.ts'
import type { StorageSettings } from '../backup/open-storage.ts'
import type { StorageContext } from '../backup/storage.ts'
import { DirectoryStore } from './directory-store.ts'
import type { ArchiveStore } from './ports.ts'

export async function openArchiveStore(
  location: ArchiveLocation,
  opening: StorageSettings & StorageContext,
): Promise<ArchiveStore> {
  if (location.kind === 'file') return new DirectoryStore(location.path, opening)
  throw new BackupFailure('CONFIG_INVALID', 'S3 cannot hold an archive', {
    cure: 'give a directory',
  })
}
