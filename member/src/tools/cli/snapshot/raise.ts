// Reads the flags that decide at which revision a restored cluster begins.

import { systemClock } from '../../../../../lib/clock.ts'
import type { Parsed } from '../../../../../lib/config/typed-text.ts'
import { parsePointInTime, showTime } from '../../../../../lib/point-in-time.ts'
import { REVISION_CLOCKS, type RevisionClock } from '../../../../../lib/revision-raise.ts'
import { integerIn, oneOf } from '../../../config/setting-values.ts'
import type { RestoreTarget } from '../../../server/backup/restore.ts'
import type { CommandFlags } from '../command-flags.ts'

/** This is half of the safe integers. No real revision comes near the other half. */
const BUMP_MAX = 2 ** 52
/** The restores of one cluster's members may be this far apart without a warning. */
const NOW_SLACK_MS = 3_600_000

export function readRaise(
  flags: CommandFlags,
  memberCount: number,
): Pick<RestoreTarget, 'raiseRevisionBy' | 'compacts'> {
  const [chosen, second] = ['bump-revision', 'exact-revision', 'now'].filter((name) =>
    flags.isGiven(name),
  )
  if (second !== undefined) {
    flags.refuse({ field: `-${second}`, reason: `contradicts -${chosen}: give one of them` })
  }
  const compacts = flags.isGiven('mark-compacted')
  if (chosen === 'now' || (chosen === undefined && memberCount === 1)) {
    return {
      raiseRevisionBy: { nowMs: readNow(flags), revisionClock: readRevisionClock(flags) },
      compacts,
    }
  }
  flags.warnIfGiven(['revision-clock'], 'this restore does not raise the revision by the clock')
  // Members that each read their own clock would begin at different revisions.
  if (chosen === undefined) flags.warn(repeatedTokens())
  const raiseRevisionBy = flags.read('bump-revision', 0, integerIn(0, BUMP_MAX))
  if (raiseRevisionBy > 0 !== compacts) {
    const [field, other] = compacts
      ? ['-mark-compacted', '-bump-revision or -now']
      : ['-bump-revision', '-mark-compacted']
    flags.refuse({ field, reason: `is given without ${other}` })
  }
  return { raiseRevisionBy, compacts }
}

export function readRevisionClock(flags: CommandFlags): RevisionClock {
  return flags.read('revision-clock', 'auto', oneOf(REVISION_CLOCKS))
}

function repeatedTokens(): string {
  const now = showTime(systemClock.wallMs())
  return `the revision is not raised, so the new cluster may repeat fencing tokens: restore every member with the same -now, such as -now ${now}, or accept that with -exact-revision`
}

function readNow(flags: CommandFlags): number {
  const clockMs = systemClock.wallMs()
  const nowMs = flags.read('now', clockMs, parseTime)
  if (Math.abs(nowMs - clockMs) > NOW_SLACK_MS) {
    flags.warn(
      `-now: is over an hour from this machine's time, ${showTime(clockMs)}: give each new cluster the time of its restore, or fencing tokens may repeat`,
    )
  }
  return nowMs
}

function parseTime(text: string): Parsed<number> {
  const parsed = parsePointInTime(text, undefined)
  if (!parsed.ok) return parsed
  if (parsed.value.kind === 'time') return { ok: true, value: parsed.value.timeMs }
  return { ok: false, reason: 'is a number: give the output of "date -u +%FT%TZ"' }
}
