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
const MONTH_MS = 30 * 86_400_000

/**
 * Returns the policy to run with. If the archive is longer than those minutes explain, the policy
 * keeps that many months. Refusing to start would stop the archive of a user who does mean minutes,
 * and whose window has only grown during an outage.
 */
export async function guardRetention(
  flags: CommandFlags,
  options: { readonly store: ArchiveStore; readonly policy: ArchivePolicy; readonly log: Logger },
): Promise<ArchivePolicy> {
  const { store, policy, log } = options
  const given = flags.given('retention')
  const count = /^(\d+) ?m$/.exec(given?.text ?? '')?.[1]
  if (given === undefined || count === undefined) return policy
  const cure = `write ${30 * Number(count)}d for months, or ${count}min for minutes`
  const meaning = `${given.field} ${given.text} means minutes, not months`
  log.warn({ detail: meaning, cure }, 'check the command line')
  let windows: readonly Span[]
  try {
    windows = timelinesOf(await store.list('')).at(-1)?.windows ?? []
  } catch (error) {
    // The archiver must start while its storage is down, and reports that failure itself.
    if (error instanceof BackupFailure) return policy
    throw error
  }
  const restorableMs = windows.reduce((sum, { from, to }) => sum + to.timeMs - from.timeMs, 0)
  // The oldest base may precede the retention period by as much again.
  if (restorableMs <= 2 * policy.retentionMs + SLACK_MS) return policy
  const detail = `${meaning}, and would delete most of ${store.location}`
  const retentionMs = Number(count) * MONTH_MS
  log.error({ detail, cure, retentionSeconds: retentionMs / 1000 }, 'keeping months of the archive')
  return { ...policy, retentionMs }
}
