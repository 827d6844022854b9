// Which backups of a schedule are no longer wanted. Age is counted from the newest good backup, not from now: while backups fail,
// nothing grows old. Pure.

import {
  isDiscarded,
  isGood,
  newestFirst,
  type RaftBackup,
  type Retention,
  takenMs,
  urlIn,
} from '../api/backup.ts'

/** Enough to see what goes wrong. */
const FAILED_KEPT = 3
const DAY_MS = 24 * 3_600_000

/** Of the backups that one schedule has made. */
export function expired(
  backups: readonly RaftBackup[],
  retention: Retention | undefined,
): readonly RaftBackup[] {
  const all = newestFirst(backups).filter((backup) => !isDiscarded(backup))
  const failed = all.filter(({ status }) => status.phase === 'Failed').slice(FAILED_KEPT)
  if (retention === undefined) return failed
  const places = Map.groupBy(all.filter(isGood), placeOf)
  return [...[...places.values()].flatMap((good) => oldOnes(good, retention)), ...failed]
}

/** Backups that lie elsewhere replace none of this place. The Secrets that lead there may change. */
function placeOf({ status: { location = {} } }: RaftBackup): string {
  return `${location.s3?.endpoint ?? ''} ${urlIn(location, '')}`
}

/** `good`: newest first. */
function oldOnes(good: readonly RaftBackup[], retention: Retention): readonly RaftBackup[] {
  const { keepLast = 0, keepDays } = retention
  const kept = lastGoodOnes(good)
  const isYoung = (backup: RaftBackup): boolean =>
    keepDays !== undefined && takenMs(good[0]!) - takenMs(backup) < keepDays * DAY_MS
  return good.filter(
    (backup, position) => position >= keepLast && !kept.has(backup) && !isYoung(backup),
  )
}

/**
 * The newest, and the newest that was verified, of each cluster id. A cluster that was made anew under its name, or recovered, has
 * another id: its backups do not replace the last one of the data before.
 */
function lastGoodOnes(good: readonly RaftBackup[]): ReadonlySet<RaftBackup> {
  const kept = new Set<RaftBackup>()
  for (const ofOne of Map.groupBy(good, ({ status }) => status.clusterId).values()) {
    const verified = ofOne.find(({ status }) => status.verified === true)
    for (const backup of [ofOne[0], verified]) if (backup !== undefined) kept.add(backup)
  }
  return kept
}
