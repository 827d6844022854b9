// Guards an archive against `--retention 6m` from a user who means months. It does mean minutes, so
// the archiver would delete nearly all of the archive at its first cleanup.

import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import { type Span, timelinesOf } from '../../../server/archive/catalog.ts'
import type { ArchivePolicy } from '../../../server/archive/policy.ts'
import type { ArchiveStore } from '../../../server/archive/ports.ts'
import { BackupFailure } from '../../../server/backup/failure.ts'
import type { CommandFlags } from '../command-flags.ts'

/** An archive that was written with a retention of minutes may still be this much longer. */
const SLACK_MS = 3_600_000
const MONTH_MS = 30 * 86_400_000

/**
 * Returns the policy to run with. If the archive is or may be longer than those minutes explain,
 * the policy keeps that many months. Refusing to start would stop the archive of a user who does
 * mean minutes, and whose window has only grown during an outage.
 */
export async function guardRetention(
  flags: CommandFlags,
  options: { readonly store: ArchiveStore; readonly policy: ArchivePolicy; readonly log: Logger },
): Promise<ArchivePolicy> {
  const { store, policy, log } = options
  const given = flags.given('retention')
  const count = /^(\d+) ?m$/.exec(given?.text ?? '')?.[1]
  if (given === undefined || count === undefined) return policy
  const remedy = `write ${30 * Number(count)}d for months, or ${count}min for minutes`
  const meaning = `${given.field} ${given.text} means minutes, not months`
  log.warn({ detail: meaning, cure: remedy }, 'check the command line')
  const keepMonths = (why: string): ArchivePolicy => {
    const retentionMs = Number(count) * MONTH_MS
    const facts = {
      detail: `${meaning}, and ${why}`,
      cure: remedy,
      retentionSeconds: retentionMs / 1000,
    }
    log.error(facts, 'keeping months of the archive')
    return { ...policy, retentionMs }
  }
  let windows: readonly Span[]
  try {
    windows = timelinesOf(await store.list('')).at(-1)?.windows ?? []
  } catch (error) {
    // The archiver must start while its storage is down, and reports that failure itself.
    if (error instanceof BackupFailure) return keepMonths('the archive cannot be listed')
    throw error
  }
  const restorableMs = windows.reduce((sum, { from, to }) => sum + to.timeMs - from.timeMs, 0)
  // The oldest base may precede the retention period by as much again.
  if (restorableMs <= 2 * policy.retentionMs + SLACK_MS) return policy
  return keepMonths(`would delete most of ${store.location}`)
}
