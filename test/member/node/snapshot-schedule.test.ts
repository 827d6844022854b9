// When a snapshot is worth its cost. All sizes but that of an entry are in MiB.

import { expect, test } from 'vitest'
import { isSnapshotDue } from '../../../member/src/node/snapshots/schedule.ts'

const MIB = 1024 * 1024

test.each([
  ['a constant state waits for half of its size', 1000, 1000, 499, 4096, false],
  ['a constant state is saved after half of its size', 1000, 1000, 500, 4096, true],
  ['a state that grows by large entries is not saved', 1000, 100, 900, 4096, false],
  ['that state is saved once a compaction has removed a third', 666, 100, 900, 4096, true],
  ['a state that grows by small entries is saved', 1000, 100, 900, 300, true],
  ['a small state is saved while it grows', 10, 0, 10, 4096, true],
])('%s', (_, state, snapshot, log, entryBytes, isDue) => {
  const sizes = {
    stateBytes: state * MIB,
    snapshotBytes: snapshot * MIB,
    logBytes: log * MIB,
    entryCount: (log * MIB) / entryBytes,
  }
  expect(isSnapshotDue(sizes, MIB)).toBe(isDue)
})
