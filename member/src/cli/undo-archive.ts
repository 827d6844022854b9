// Gives `raftbase undo` its archive. The storage is opened only when history does not have a point.

import { systemTimers } from '../../../lib/clock.ts'
import { showPointInTime } from '../../../lib/point-in-time.ts'
import { highestBranch } from '../archive/listing.ts'
import { loadPoint } from '../archive/replay.ts'
import { BackupFailure } from '../backup/failure.ts'
import type { StorageContext } from '../backup/storage.ts'
import type { LoadArchive } from '../undo/past.ts'
import { type OpenedArchive, readArchiveFlags } from './archive-flags.ts'
import { CommandError } from './client-command.ts'
import type { CommandFlags } from './command-flags.ts'

const PROGRESS_MS = 5000

export function readUndoArchive(
  flags: CommandFlags,
  { tell, ...context }: StorageContext & { readonly tell: (text: string) => void },
): LoadArchive {
  const open = readArchiveFlags(flags, flags.given('archive')!)
  // The key file may be a pipe, which can be read only once.
  let opened: OpenedArchive | undefined
  return async (point, wanted) => {
    const doing = `Reading ${showPointInTime(point)} from the archive`
    let readBytes = 0
    const progress = { begin: () => undefined, add: (bytes: number) => void (readBytes += bytes) }
    tell(`${doing}.`)
    const timer = systemTimers.every(PROGRESS_MS, () =>
      tell(`${doing}: ${Math.round(readBytes / 2 ** 20)} MiB so far.`),
    )
    try {
      opened ??= await open(context)
      const timeline =
        typeof wanted === 'string' ? wanted : await highestBranch(opened.store, wanted.lineage)
      return await loadPoint({ ...opened, ...context, point, timeline, progress })
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      throw new CommandError(`${error.message}; ${error.cure}`, error.code)
    } finally {
      timer.cancel()
    }
  }
}
