// Opens a program's archive on the real storage, disk and clock. A member's thread imports this
// module only if the program has an archive.

import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { systemClock, systemTimers } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { Warn } from '../../../client/warning-codes.ts'
import type { ArchiveChoice } from '../../../config/archive-variables.ts'
import { DiskFileSystem } from '../../../store/wal/disk.ts'
import { BackupFailure, failureOf } from '../../backup/failure.ts'
import { diskCapacityOf } from '../../boot/disk-space.ts'
import { keepsDisk } from '../../discovery/volume.ts'
import { readKeyFile } from '../keys.ts'
import { openArchiveStore } from '../open-store.ts'
import { EmbeddedArchive } from './embedded-archive.ts'
import { invalid, inVariables, readArchiveSettings } from './settings.ts'

/** No timeline has this name, so its listing is one short request. */
const PROBED_FOLDER = '0000000000000000-0/'

export interface OpenedArchive {
  readonly archive: EmbeddedArchive
  /** Ends the requests that are in flight. */
  close(): void
}

/** Rejects with CONFIG_INVALID. A storage that fails only causes a warning, because it may return. */
export async function openArchive(
  choice: ArchiveChoice,
  { dataDir, log, warn }: { readonly dataDir: string; readonly log: Logger; readonly warn: Warn },
): Promise<OpenedArchive> {
  const { location, storage, policy, keyFile } = readArchiveSettings(choice, dataDir)
  const closing = new AbortController()
  const { signal } = closing
  const context = { signal, warn: (detail: string) => log.warn({ detail }, 'storage warning') }
  if (location.kind === 'file' && !keepsDisk(nearestExisting(location.path))) {
    const message = `${choice.field} names ${location.path}, which will not outlast this container: mount a volume there that all instances share, or use a bucket`
    warn('temporaryArchive', message)
  }
  try {
    const keys = keyFile === undefined ? [] : readKeyFile(keyFile)
    const store = await openArchiveStore(location, { ...storage, ...context })
    store.list(PROBED_FOLDER).catch((error: unknown) => {
      if (!signal.aborted)
        warn('archiveUnusable', `${choice.field} ${whyUnusable(failureOf(error))}`)
    })
    const system = { fs: new DiskFileSystem(), clock: systemClock, timers: systemTimers, freeBytes }
    const archive = new EmbeddedArchive({ ...system, store, keys, policy, log, warn })
    const stopped = new BackupFailure('INTERRUPTED', 'the program stops', { remedy: 'start it' })
    return { archive, close: () => closing.abort(stopped) }
  } catch (error) {
    throw error instanceof BackupFailure ? invalid(choice.field, whyUnusable(error)) : error
  }
}

function whyUnusable({ message, remedy }: BackupFailure): string {
  return inVariables(`cannot be used (${message}): ${remedy}`)
}

async function freeBytes(directory: string): Promise<number | undefined> {
  return (await diskCapacityOf(directory))?.freeBytes
}

function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path))
}
