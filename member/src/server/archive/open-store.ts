// Opens the store of an archive's location. It reads credentials and CAs, and contacts nothing.

import { systemTimers } from '../../../../lib/clock.ts'
import type { ArchiveLocation } from '../backup/location.ts'
import { openS3Client, type StorageSettings } from '../backup/open-storage.ts'
import type { StorageContext } from '../backup/storage.ts'
import { BucketStore } from './bucket-store.ts'
import { DirectoryStore } from './directory-store.ts'
import type { ArchiveStore } from './ports.ts'
import { StallGuard } from './stall-guard.ts'

export async function openArchiveStore(
  location: ArchiveLocation,
  opening: StorageSettings & StorageContext,
): Promise<ArchiveStore> {
  if (location.kind === 'file') {
    return new StallGuard(new DirectoryStore(location.path, opening), systemTimers)
  }
  return new BucketStore(await openS3Client(opening), location)
}
