// Decides when a member writes a snapshot. A snapshot has two purposes: it frees disk space, and it
// shortens the next start. It costs a pass over the whole state, so it waits until it serves one.

/** A snapshot of a smaller state is too cheap to be worth postponing. */
const LARGE_STATE_BYTES = 64 * 1024 * 1024
/** Entries of this average size replay as fast as the same data loads from a snapshot. */
const LARGE_ENTRY_BYTES = 2048

interface StorageSizes {
  readonly stateBytes: number
  /** The size of the newest snapshot file, or 0. */
  readonly snapshotBytes: number
  /** The size and number of the entries that were applied after that snapshot. */
  readonly logBytes: number
  readonly entryCount: number
}

/**
 * A snapshot is due when the log has grown by `logBytesMin` and by half of the state. While large
 * entries only add to a large state, a snapshot would merely repeat the log. It then waits until
 * the files exceed the state by half, as they also do before each snapshot of a constant state.
 */
export function isSnapshotDue(sizes: StorageSizes, logBytesMin: number): boolean {
  const { stateBytes, snapshotBytes, logBytes, entryCount } = sizes
  if (logBytes < Math.max(logBytesMin, stateBytes / 2)) return false
  if (stateBytes < LARGE_STATE_BYTES || logBytes < entryCount * LARGE_ENTRY_BYTES) return true
  return snapshotBytes + logBytes - stateBytes >= stateBytes / 2
}
