// Computes how far a restore raises the revision. Fencing tokens are revisions, so a restored
// cluster must begin above every revision that its ancestors and earlier restores have used, none
// of which it can ask. It therefore begins at the reading of a revision clock, which has counted
// 39,000 a second since 2020. That keeps revisions within the 14 digits that Lua prints until 2101.
//
// Versions 0.6.0 and 0.7.0 counted microseconds. A revision cannot go back, so a store with 15
// digits stays on that clock (docs/internals/decisions/storage.md#0240).

/** `auto` counts microseconds only if a known revision has 15 digits. */
export const REVISION_CLOCKS = ['auto', 'microseconds'] as const
export type RevisionClock = (typeof REVISION_CLOCKS)[number]

const EPOCH_MS = 1_577_836_800_000
const REVISIONS_PER_MS = 39
const MICROSECONDS_PER_MS = 1000
/** A time after the year 2200 comes from a wrong clock. */
const TIME_MS_MAX = 7_258_118_400_000
/** The source counts as this old if the clock of the restore is behind its time. */
const ASSUMED_AGE_MS = 1000
/** Every restore raises the revision beyond this. Writes never reach it, but five recoveries do. */
const RAISED_REVISION_MIN = 5_000_000_000_000
/** Every restore by the microsecond clock raises the revision beyond this. */
const MICROSECOND_REVISION_MIN = 100_000_000_000_000
/** More than lost members can have written beyond a survivor: a year at 30,000 writes a second. */
export const RECOVERY_REVISION_RAISE = 1_000_000_000_000

/** A revision that a store has reached. */
export interface DatedRevision {
  readonly revision: number
  /** The cluster time at that revision. It is 0 or absent if it is unknown. */
  readonly timeMs?: number
}

/** All members of one new cluster must use the same. */
export interface RaiseTime {
  /** The time of the restore. */
  readonly nowMs: number
  readonly revisionClock?: RevisionClock | undefined
}

/** The revision and time are those of the state that is restored. */
export interface RaiseInputs extends DatedRevision, RaiseTime {
  /** The ends of the archive's timelines, which the restore must exceed too. */
  readonly archiveEnds?: readonly DatedRevision[] | undefined
}

/** Returns a positive amount to add to the revision. */
export function revisionRaiseOf(inputs: RaiseInputs): number {
  const { nowMs, revisionClock, archiveEnds = [] } = inputs
  const rates = [inputs, ...archiveEnds].map(({ revision }) => rateOf(revision))
  const perMs = revisionClock === 'microseconds' ? MICROSECONDS_PER_MS : Math.max(...rates)
  // The clock exceeds the other ends anyway. Leaving them out lets members agree on the result
  // while the old cluster still writes to the archive.
  const known = [inputs, ...archiveEnds.filter((end) => isAheadOfClock(end, nowMs))]
  return Math.max(...known.map((one) => revisionAbove(one, { nowMs, perMs }))) - inputs.revision
}

/**
 * Returns the amount for a recovery from a survivor. The constant would take a restored cluster
 * far ahead of its clock, and a restore of an earlier backup would then begin below its revisions.
 */
export function recoveryRaiseOf(inputs: RaiseInputs): number {
  const { revision, timeMs = 0, nowMs } = inputs
  const isBehind = revision < revisionAt(Math.max(timeMs, nowMs), rateOf(revision))
  // A store with 14 digits can get ahead of its clock by writing, and still follows it then.
  const mayBeAhead = revision < MICROSECOND_REVISION_MIN && isDated(timeMs)
  const followsClock = revision >= RAISED_REVISION_MIN && (isBehind || mayBeAhead)
  return followsClock ? revisionRaiseOf(inputs) : RECOVERY_REVISION_RAISE
}

/** Returns true if the revision was ahead of its clock at its own time, or is so at `nowMs`. */
export function isAheadOfClock({ revision, timeMs = 0 }: DatedRevision, nowMs: number): boolean {
  return revision >= revisionAt(isDated(timeMs) ? Math.min(timeMs, nowMs) : nowMs, rateOf(revision))
}

function revisionAbove(
  { revision, timeMs = 0 }: DatedRevision,
  { nowMs, perMs }: { readonly nowMs: number; readonly perMs: number },
): number {
  const sourceMs = isDated(timeMs) ? timeMs : EPOCH_MS
  const reached = revisionAt(nowMs >= sourceMs + 1 ? nowMs : sourceMs + ASSUMED_AGE_MS, perMs)
  if (!isDated(timeMs) && revision < reached) return reached
  // A store that is ahead of the clock, by fast writes or -bump-revision, stays ahead by as much.
  return reached + Math.max(0, revision - revisionAt(sourceMs, perMs))
}

function isDated(timeMs: number): boolean {
  return timeMs > EPOCH_MS && timeMs < TIME_MS_MAX
}

/** Returns the revisions per millisecond of the clock that a store at `revision` follows. */
function rateOf(revision: number): number {
  return revision < MICROSECOND_REVISION_MIN ? REVISIONS_PER_MS : MICROSECONDS_PER_MS
}

function revisionAt(timeMs: number, perMs: number): number {
  return (Math.floor(timeMs) - EPOCH_MS) * perMs
}
