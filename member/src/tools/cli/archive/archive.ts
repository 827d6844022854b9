// `raftbase archive status`, `verify`, `restore` and `delete`.

import { isDeepStrictEqual } from 'node:util'
import type { ArchiveSpan } from '../../../../../lib/contracts/archive-report.ts'
import type { BackupRestored, RestoreSkipped } from '../../../../../lib/contracts/backup-result.ts'
import { systemClock } from '../../../../../lib/clock.ts'
import { isLatest, parsePointInTime } from '../../../../../lib/point-in-time.ts'
import { isBase, sizeOf, type Timeline, toSpan } from '../../../server/archive/catalog.ts'
import { remainingUseMs } from '../../../server/archive/in-use.ts'
import { listTimelines } from '../../../server/archive/listing.ts'
import type { ReplayOptions } from '../../../server/archive/replay.ts'
import type { RestorePoint } from '../../../server/archive/restore-plan.ts'
import { loadAsBackup } from '../../../server/archive/restore.ts'
import { removeFiles } from '../../../server/archive/timeline-writer.ts'
import { verifyTimeline } from '../../../server/archive/verify.ts'
import { BackupFailure } from '../../../server/backup/failure.ts'
import { restoreBackup, type RestoreTarget } from '../../../server/backup/restore.ts'
import { readArchiveFlags } from './flags.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { describeStart, readRestoreTarget } from '../snapshot/restore.ts'
import { type Context, runStorageCommand } from '../backup/storage-command.ts'
import { renderPairs, renderTable } from '../output/table.ts'

const HEADINGS = ['TIMELINE', 'CLUSTER', 'FROM', 'TO', 'REVISIONS', 'STATE']

interface TimelineStatus {
  readonly timeline: string
  readonly clusterId: string | undefined
  readonly windows: readonly ArchiveSpan[]
  /** Each gap follows a window, except for a first gap if the earliest files were lost. */
  readonly gaps: readonly (ArchiveSpan & { readonly cause: 'files missing' | 'fell behind' })[]
  readonly baseCount: number
  readonly fileCount: number
  readonly sizeBytes: number
}

interface ArchiveStatus {
  readonly result: 'listed' | 'verified'
  readonly timelines: readonly TimelineStatus[]
}

/** This and the following functions return the exit code. */
export function runStatus(command: Command, argv: readonly string[]): Promise<number> {
  return runSurvey(command, argv, 'listed')
}

export function runVerify(command: Command, argv: readonly string[]): Promise<number> {
  return runSurvey(command, argv, 'verified')
}

export function runRestore(command: Command, argv: readonly string[]): Promise<number> {
  return runStorageCommand<BackupRestored | RestoreSkipped>(command, argv, (flags) => {
    const open = readArchive(flags)
    const target = readRestoreTarget(flags)
    const point = readPoint(flags, target)
    return {
      perform: (context) =>
        restoreBackup(target, {
          ...context,
          load: async () => loadAsBackup({ ...(await open(context)), point }),
        }),
      describe: (result) => describeRestored(flags, target, result),
    }
  })
}

export function runDelete(command: Command, argv: readonly string[]): Promise<number> {
  return runStorageCommand<{ result: 'deleted'; timeline: string }>(command, argv, (flags) => {
    const open = readArchive(flags)
    if (!flags.isGiven('timeline')) flags.refuse({ field: '-timeline', reason: 'is missing' })
    return {
      perform: async (context) => {
        const { store, timeline } = await open(context)
        const found = (await listTimelines(store, timeline))[0]!
        const { name, files, lossRecords } = found
        const waitSeconds = Math.ceil(remainingUseMs(found, systemClock.wallMs()) / 1000)
        if (waitSeconds > 0) {
          const remedy = `if you mean this timeline, stop its archiver; it can be deleted if it gets no new file for another ${waitSeconds} s`
          throw new BackupFailure('CONFIG_INVALID', `timeline ${name} is being written`, { remedy })
        }
        context.progress.begin('deleting')
        await store.removeLeftovers(name)
        await store.remove(lossRecords.map((record) => record.name))
        await removeFiles(store, files)
        return { result: 'deleted', timeline: name }
      },
      describe: ({ timeline }) => `timeline ${timeline} is deleted\n`,
    }
  })
}

function runSurvey(
  command: Command,
  argv: readonly string[],
  result: ArchiveStatus['result'],
): Promise<number> {
  return runStorageCommand<ArchiveStatus>(command, argv, (flags) => {
    const open = readArchive(flags)
    if (result === 'listed') {
      const reason = 'the status reads only file names: "raftbase archive verify" tests the key'
      flags.warnIfGiven(['encryption-key-file'], reason)
    }
    return {
      perform: async (context) => {
        const options = await open(context)
        const timelines = await listTimelines(options.store, options.timeline)
        if (result === 'verified') for (const one of timelines) await verifyTimeline(options, one)
        return { result, timelines: timelines.map(statusOf) }
      },
      describe: describeStatus,
    }
  })
}

function readArchive(flags: CommandFlags): (context: Context) => Promise<ReplayOptions> {
  // A missing argument has already been reported.
  const open = readArchiveFlags(flags, { field: 'LOCATION', text: flags.words[0] ?? '.' })
  const timeline = flags.read<string | undefined>('timeline', undefined, (text) =>
    /^[\da-f]{16}-\d+$/.test(text)
      ? { ok: true, value: text }
      : { ok: false, reason: 'is not the name of a timeline' },
  )
  return async (context) => ({ ...context, ...(await open(context)), timeline })
}

function readPoint(flags: CommandFlags, { members }: RestoreTarget): RestorePoint {
  if (!flags.isGiven('to')) {
    flags.refuse({ field: '-to', reason: 'is missing: give a time, a revision or "latest"' })
  }
  const isAlone = members.length === 1
  const latest = { kind: 'latest' } as const
  return flags.read<RestorePoint>('to', latest, (text) => {
    if (!isLatest(text)) return parsePointInTime(text, isAlone ? systemClock.wallMs() : undefined)
    const reason =
      'could differ from member to member: give the last time that "raftbase archive status" shows'
    return isAlone ? { ok: true, value: latest } : { ok: false, reason }
  })
}

function statusOf({ name, windows, gaps, files }: Timeline): TimelineStatus {
  return {
    timeline: name,
    clusterId: files.find(isBase)?.clusterId,
    windows: windows.map(toSpan),
    gaps: gaps.map((gap) => ({
      ...toSpan(gap),
      cause: gap.isLoss ? 'files missing' : 'fell behind',
    })),
    baseCount: files.filter(isBase).length,
    fileCount: files.length,
    sizeBytes: sizeOf(files),
  }
}

function describeStatus({ result, timelines }: ArchiveStatus): string {
  const rows = timelines.flatMap(({ timeline, clusterId = '-', windows, gaps }) => {
    const row = ({ from, to }: ArchiveSpan, state: string): string[] => {
      return [timeline, clusterId, from.time, to.time, `${from.revision}-${to.revision}`, state]
    }
    const gapRows = gaps.map((gap) => row(gap, `GAP: ${gap.cause}`))
    if (windows.length === 0) return [...gapRows, [timeline, clusterId, '-', '-', '-', 'no base']]
    const leading = gapRows.splice(0, isDeepStrictEqual(gaps[0]?.from, windows[0]!.to) ? 0 : 1)
    const following = windows.flatMap((window, i) => [
      row(window, result === 'listed' ? 'restorable' : result),
      ...gapRows.slice(i, i + 1),
    ])
    return [...leading, ...following]
  })
  return renderTable(HEADINGS, rows)
}

function describeRestored(
  flags: CommandFlags,
  target: RestoreTarget,
  result: BackupRestored | RestoreSkipped,
): string {
  const { directory, name } = target
  if (result.result === 'skipped')
    return `${directory} has data of ${name} already: left as it is\n`
  const { source } = result
  const pairs = renderPairs([
    ['DATA DIRECTORY', directory],
    ['MEMBER', `${name} ${result.memberId}`],
    ['CLUSTER', result.clusterId],
    ['REVISION', String(result.revision)],
    ['KEYS', String(source.keyCount)],
    [
      'FROM',
      `timeline ${source.timeline} at revision ${source.revision}, last changed ${source.time}`,
    ],
  ])
  return pairs + describeStart(flags, target)
}
