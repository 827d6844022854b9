// Gives `raftbase undo` its archive. The storage is opened only when history does not have a point.

import { systemTimers } from '../../../../../lib/clock.ts'
import { type PointInTime, showPointInTime } from '../../../../../lib/point-in-time.ts'
import { type Span, timelinesOf } from '../../../server/archive/catalog.ts'
import { highestBranch } from '../../../server/archive/listing.ts'
import { loadPoint } from '../../../server/archive/replay.ts'
import { BackupFailure, isFailure } from '../../../server/backup/failure.ts'
import type { StorageContext } from '../../../server/backup/storage.ts'
import type { LoadArchive } from '../../undo/past.ts'
import { type OpenedArchive, readArchiveFlags } from '../archive/flags.ts'
import { CommandError } from '../client/command.ts'
import type { CommandFlags } from '../command-flags.ts'

const PROGRESS_MS = 5000
const LISTED_MAX = 4

export function readUndoArchive(
  flags: CommandFlags,
  { report, ...context }: StorageContext & { readonly report: (text: string) => void },
): LoadArchive {
  const open = readArchiveFlags(flags, flags.given('archive')!)
  // The key file may be a pipe, which can be read only once.
  let opened: OpenedArchive | undefined
  return async (point, wanted) => {
    const doing = `Reading ${showPointInTime(point)} from the archive`
    let readBytes = 0
    const progress = { begin: () => undefined, add: (bytes: number) => void (readBytes += bytes) }
    report(`${doing}.`)
    const timer = systemTimers.every(PROGRESS_MS, () =>
      report(`${doing}: ${Math.round(readBytes / 2 ** 20)} MiB so far.`),
    )
    let timeline: string | undefined
    try {
      opened ??= await open(context)
      timeline =
        typeof wanted === 'string' ? wanted : await highestBranch(opened.store, wanted.lineage)
      return await loadPoint({ ...opened, ...context, point, timeline, progress })
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      const isMissing = isFailure(error, 'POINT_UNAVAILABLE', 'BACKUP_NOT_FOUND')
      const names = opened && isMissing ? await timelinesWith(opened, point, context) : []
      const others = names.filter((name) => name !== timeline).slice(-LISTED_MAX)
      const choice = others.map((name) => `--timeline ${name}`).join(' or ')
      const hint = `if --to means a point in the past of another cluster, give ${choice}; otherwise `
      throw new CommandError(`${error.message}; ${choice && hint}${error.remedy}`, error.code)
    } finally {
      timer.cancel()
    }
  }
}

async function timelinesWith(
  { store }: OpenedArchive,
  point: PointInTime,
  { warn }: StorageContext,
): Promise<readonly string[]> {
  const covers = ({ from, to }: Span): boolean =>
    point.kind === 'time'
      ? from.timeMs <= point.timeMs && point.timeMs <= to.timeMs
      : from.revision <= point.revision && point.revision <= to.revision
  try {
    const timelines = timelinesOf(await store.list(''))
    return timelines.filter(({ windows }) => windows.some(covers)).map(({ name }) => name)
  } catch (error) {
    if (!(error instanceof BackupFailure)) throw error
    warn(`the other timelines could not be listed: ${error.message}`)
    return []
  }
}
