// Guards an archive against `--retention 6m` from a user who means months. It does mean minutes, so
// the archiver would delete nearly all of the archive at its first cleanup.

import type { Logger } from '../../../lib/logger.ts'
import { type Span, timelinesOf } from '../archive/catalog.ts'
import type { ArchivePolicy } from '../archive/policy.ts'
import type { ArchiveStore } from '../archive/ports.ts'
import { BackupFailure } from '../backup/failure.ts'
import type { CommandFlags } from './command-flags.ts'

/** An archive that was written with a retention of minutes may still be this much longer. */
const SLACK_MS = 3_600_000

/** Rejects with CONFIG_INVALID if the archive is longer than those minutes can explain. */
export async function refuseMonths(
  flags: CommandFlags,
  options: { readonly store: ArchiveStore; readonly policy: ArchivePolicy; readonly log: Logger },
): Promise<void> {
  const { store, policy, log } = options
  const given = flags.given('retention')
  const count = /^(\d+) ?m$/.exec(given?.text ?? '')?.[1]
  if (given === undefined || count === undefined) return
  const cure = `write ${30 * Number(count)}d for months, or ${count}min for minutes`
  const meaning = `${given.field} ${given.text} means minutes, not months`
  log.warn({ detail: meaning, cure }, 'check the command line')
  let windows: readonly Span[]
  try {
    windows = timelinesOf(await store.list('')).at(-1)?.windows ?? []
  } catch (error) {
    // The archiver must start while its storage is down, and reports that failure itself.
    if (error instanceof BackupFailure) return
    throw error
  }
  const restorableMs = windows.reduce((sum, { from, to }) => sum + to.timeMs - from.timeMs, 0)
  // The oldest base may precede the retention period by as much again.
  if (restorableMs <= 2 * policy.retentionMs + SLACK_MS) return
  const detail = `${meaning}, and would delete most of ${store.location}`
  throw new BackupFailure('CONFIG_INVALID', detail, { cure })
}
