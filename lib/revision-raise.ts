// Computes how far a restore raises the revision. Fencing tokens are revisions, so a restored
// cluster must begin above every revision that its ancestors and earlier restores have used, none
// of which it can ask. It therefore begins at the number of microseconds since 2020. No cluster
// writes as fast as that number grows, and it remains a safe integer until the year 2305.

const EPOCH_MS = 1_577_836_800_000
const REVISIONS_PER_MS = 1000
/** A time after the year 2200 comes from a wrong clock. */
const TIME_MS_MAX = 7_258_118_400_000
/** The source counts as at least this old, even if the clock of the restore is behind. */
const AGE_MS_MIN = 1000
/** Every restore raises the revision beyond this, and neither writes nor recoveries reach it. */
const RAISED_REVISION_MIN = 100_000_000_000_000
/** More than lost members can have written beyond a survivor: a year at 30,000 writes a second. */
export const RECOVERY_REVISION_RAISE = 1_000_000_000_000

export interface RaiseInputs {
  /** The revision of the state that is restored. */
  readonly revision: number
  /** The cluster time of that state. It is 0 or absent if it is unknown. */
  readonly timeMs?: number
  /** The time of the restore. All members of one new cluster must use the same. */
  readonly nowMs: number
}

/** Returns a positive amount to add to the revision. */
export function revisionRaiseOf({ revision, timeMs = 0, nowMs }: RaiseInputs): number {
  const isDated = timeMs > EPOCH_MS && timeMs < TIME_MS_MAX
  const sourceMs = isDated ? timeMs : EPOCH_MS
  const reached = revisionAt(Math.max(nowMs, sourceMs + AGE_MS_MIN))
  if (!isDated && revision < reached) return reached - revision
  // A source that is ahead of the clock, as after -bump-revision, stays ahead by as much.
  return reached - Math.min(revision, revisionAt(sourceMs))
}

/**
 * Returns the amount for a recovery from a survivor. The constant would take a restored cluster
 * eleven days ahead of the clock, and the next restore would then begin below its revisions.
 */
export function recoveryRaiseOf(inputs: RaiseInputs): number {
  const { revision, timeMs = 0, nowMs } = inputs
  const followsClock =
    revision >= RAISED_REVISION_MIN && revision < revisionAt(Math.max(timeMs, nowMs))
  return followsClock ? revisionRaiseOf(inputs) : RECOVERY_REVISION_RAISE
}

function revisionAt(timeMs: number): number {
  return (Math.floor(timeMs) - EPOCH_MS) * REVISIONS_PER_MS
}
