// `raftbase archive status`, `verify`, `restore` and `delete`.

import { isDeepStrictEqual } from 'node:util'
import type { ArchiveSpan } from '../../../../../lib/contracts/archive-report.ts'
import type { BackupRestored, RestoreSkipped } from '../../../../../lib/contracts/backup-result.ts'
import { systemClock, systemTimers } from '../../../../../lib/clock.ts'
import { isLatest, parsePointInTime } from '../../../../../lib/point-in-time.ts'
import { isAheadOfClock } from '../../../../../lib/revision-raise.ts'
import { hasEnded, parentOf } from '../../../server/archive/ancestry.ts'
import { isBase, sizeOf, type Timeline, toSpan } from '../../../server/archive/catalog.ts'
import { deleteTimeline } from '../../../server/archive/hand-over.ts'
import { remainingUseMs } from '../../../server/archive/in-use.ts'
import { listTimelines } from '../../../server/archive/listing.ts'
import type { ReplayOptions } from '../../../server/archive/replay.ts'
import type { RestorePoint } from '../../../server/archive/restore-plan.ts'
import { loadAsBackup } from '../../../server/archive/restore.ts'
import { verifyTimeline } from '../../../server/archive/verify.ts'
import { BackupFailure } from '../../../server/backup/failure.ts'
import type { LoadedBackup } from '../../../server/backup/reading.ts'
import { restoreBackup, type RestoreTarget } from '../../../server/backup/restore.ts'
import { mustBeRecent, readMaxAgeMs } from './age.ts'
import { readArchiveFlags } from './flags.ts'
import { findAbandoned, markSuccessor } from './succession.ts'
import type { CommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { describeStart, readRestoreTarget } from '../snapshot/restore.ts'
import { type Context, runStorageCommand } from '../backup/storage-command.ts'
import { renderPairs, renderTable } from '../output/table.ts'

const HEADINGS = ['TIMELINE', 'CLUSTER', 'FROM', 'TO', 'REVISIONS', 'STATE']

interface TimelineStatus {
  readonly timeline: string
  readonly clusterId: string | undefined
  /** The listed timeline from which this one was restored. */
  readonly parent: string | undefined
  /** True if the cluster stopped in order, so that the timeline lacks no acknowledged write. */
  readonly hasEnded: boolean
  readonly windows: readonly ArchiveSpan[]
  /** Each gap follows a window, except for a first gap if the earliest files were lost. */
  readonly gaps: readonly (ArchiveSpan & { readonly cause: 'files missing' | 'fell behind' })[]
  readonly baseCount: number
  readonly fileCount: number
  readonly sizeBytes: number
}

type RestoreResult =
  BackupRestored | RestoreSkipped | { readonly result: 'absent'; readonly location: string }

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
  return runStorageCommand<RestoreResult>(command, argv, (flags) => {
    const open = readArchive(flags)
    const target = readRestoreTarget(flags)
    const point = readPoint(flags, target)
    const isAutomatic = flags.isGiven('if-abandoned')
    if (isAutomatic && (point.kind !== 'latest' || flags.isGiven('timeline'))) {
      flags.refuse({ field: '-if-abandoned', reason: 'needs -to latest, and no -timeline' })
    }
    const perform = async (context: Context): Promise<RestoreResult> => {
      let archive = isAutomatic ? await open(context) : undefined
      if (archive !== undefined) {
        const { store, keys } = archive
        const timeline = await findAbandoned({
          ...context,
          store,
          keys,
          clock: systemClock,
          timers: systemTimers,
        })
        if (timeline === undefined) return { result: 'absent', location: store.location }
        archive = { ...archive, timeline }
      }
      return restoreBackup(target, {
        ...context,
        load: async () => {
          const loaded = await loadAsBackup({ ...(archive ??= await open(context)), point })
          mustRaiseAlike(target, loaded)
          return loaded
        },
        beforeComplete: async (clusterId, { timeline, raftIndex }) => {
          if (!flags.isGiven('take-over')) return
          const facts = { timeline: timeline!, clusterId, timeMs: systemClock.wallMs() }
          // A restore of the latest point gives up no write, not even one that has arrived since.
          await markSuccessor(
            archive!,
            point.kind === 'latest' ? { ...facts, index: raftIndex } : facts,
          )
        },
      })
    }
    return { perform, describe: (result) => describeRestored(flags, target, result) }
  })
}

/** The raise follows a store that is ahead of the clock, so that store must not move meanwhile. */
function mustRaiseAlike(
  { members, raiseRevisionBy: raise }: RestoreTarget,
  { snapshot: { archiveEnds = [] } }: LoadedBackup,
): void {
  if (members.length === 1 || typeof raise === 'number') return
  const later = archiveEnds.filter(({ timeMs = 0 }) => timeMs > raise.nowMs)
  if (!later.some((end) => isAheadOfClock(end, raise.nowMs))) return
  const detail =
    'the archive was written after -now by a store that is ahead of the revision clock, so the members would begin at different revisions'
  const remedy = 'stop its archiver, and then restore every member again with a new -now'
  throw new BackupFailure('ARCHIVE_IN_USE', detail, { remedy })
}

export function runDelete(command: Command, argv: readonly string[]): Promise<number> {
  return runStorageCommand<{ result: 'deleted'; timeline: string }>(command, argv, (flags) => {
    const open = readArchive(flags)
    if (!flags.isGiven('timeline')) flags.refuse({ field: '-timeline', reason: 'is missing' })
    return {
      perform: async (context) => {
        const archive = await open(context)
        const found = (await listTimelines(archive.store, archive.timeline))[0]!
        const { name } = found
        const waitSeconds = Math.ceil(remainingUseMs(found, systemClock.wallMs()) / 1000)
        if (waitSeconds > 0) {
          const remedy = `if you mean this timeline, stop its archiver; it can be deleted if it gets no new file for another ${waitSeconds} s`
          throw new BackupFailure('CONFIG_INVALID', `timeline ${name} is being written`, { remedy })
        }
        context.progress.begin('deleting')
        await deleteTimeline({ ...archive, clock: systemClock }, name)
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
    const maxAgeMs = result === 'listed' ? readMaxAgeMs(flags) : undefined
    if (result === 'listed') {
      const reason = 'the status reads only file names: "raftbase archive verify" tests the key'
      flags.warnIfGiven(['encryption-key-file'], reason)
    }
    return {
      perform: async (context) => {
        const options = await open(context)
        const timelines = await listTimelines(options.store, options.timeline)
        if (maxAgeMs !== undefined)
          mustBeRecent(timelines, { maxAgeMs, nowMs: systemClock.wallMs() })
        if (result === 'verified') for (const one of timelines) await verifyTimeline(options, one)
        return { result, timelines: timelines.map((one) => statusOf(one, timelines)) }
      },
      describe: describeStatus,
    }
  })
}

export function readArchive(flags: CommandFlags): (context: Context) => Promise<ReplayOptions> {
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

function statusOf(timeline: Timeline, all: readonly Timeline[]): TimelineStatus {
  const { name, windows, gaps, files } = timeline
  return {
    timeline: name,
    clusterId: files.find(isBase)?.clusterId,
    parent: parentOf(timeline, all)?.name,
    hasEnded: hasEnded(timeline),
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
  const notes = timelines.flatMap((one) => [
    one.parent === undefined ? '' : `${one.timeline} continues ${one.parent}\n`,
    one.hasEnded ? `${one.timeline} ends with an orderly stop\n` : '',
    describeDamage(one),
  ])
  return renderTable(HEADINGS, rows) + notes.join('')
}

/** Returns an empty text unless the timeline ends in a gap. */
function describeDamage({ timeline, windows, gaps }: TimelineStatus): string {
  const last = windows.at(-1)?.to
  if (last === undefined || !isDeepStrictEqual(gaps.at(-1)?.from, last)) return ''
  return `${timeline} cannot be restored to its end: its last restorable point is revision ${last.revision} (${last.time})\n`
}

function describeRestored(
  flags: CommandFlags,
  target: RestoreTarget,
  result: RestoreResult,
): string {
  const { directory, name } = target
  if (result.result === 'absent') return `${result.location} has no archive: nothing was restored\n`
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
