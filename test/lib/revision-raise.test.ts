// Tests the revision at which a restored cluster begins.

import { expect, test } from 'vitest'
import { type RaiseInputs, recoveryRaiseOf, revisionRaiseOf } from '../../lib/revision-raise.ts'

const NOW_MS = Date.parse('2027-01-31T00:00:00Z')
const DAY_MS = 86_400_000
/** This is several times the highest measured write rate. */
const WRITES_PER_MS = 500

const raised = (inputs: RaiseInputs) => inputs.revision + revisionRaiseOf(inputs)

test('daily restores of new and old backups repeat no revision, and stay safe for a century', () => {
  const backups = [{ revision: 24, timeMs: NOW_MS }]
  let highest = 236
  for (let day = 1; day <= 36_500; day++) {
    const nowMs = NOW_MS + day * DAY_MS
    const revision = raised({ ...backups.at(day % 3 === 0 ? day / 3 : -1)!, nowMs })
    if (revision <= highest) throw new Error(`day ${day} begins at ${revision}, after ${highest}`)
    backups.push({ revision: revision + 100, timeMs: nowMs + 1000 })
    highest = revision + DAY_MS * WRITES_PER_MS
  }
  expect(Number.isSafeInteger(highest)).toBe(true)
})

test.each([
  ['an ordinary backup', { revision: 24, timeMs: NOW_MS - 5000 }],
  ['a backup without a time', { revision: 24 }],
  ['a backup that is ahead of the clock', { revision: 2 ** 52, timeMs: NOW_MS - 5000 }],
  ['such a backup without a time', { revision: 2 ** 52 }],
  ['a backup with an absurd time', { revision: 24, timeMs: Date.parse('9000-01-01') }],
])('each restore of %s begins above what was written before it', (_, backup) => {
  const first = raised({ ...backup, nowMs: NOW_MS })
  const second = raised({ ...backup, nowMs: NOW_MS + 2000 })
  expect(first).toBeGreaterThan(backup.revision + 5000 * WRITES_PER_MS)
  expect(second).toBeGreaterThan(first + 2000 * WRITES_PER_MS)
  expect(Number.isSafeInteger(second)).toBe(true)
})

test('a machine whose clock was reset goes by the time of the backup', () => {
  const revision = raised({ revision: 24, nowMs: NOW_MS - DAY_MS })
  const raise = revisionRaiseOf({ revision, timeMs: NOW_MS, nowMs: 0 })
  expect(raise).toBeGreaterThan(DAY_MS * WRITES_PER_MS)
})

test('a recovery between two restores of one backup stays between their revisions', () => {
  const revision = raised({ revision: 24, nowMs: NOW_MS })
  const raise = recoveryRaiseOf({ revision, timeMs: NOW_MS + 1000, nowMs: NOW_MS + 60_000 })
  expect(raise).toBeGreaterThan(60_000 * WRITES_PER_MS)
  expect(raised({ revision: 24, nowMs: NOW_MS + 61_000 })).toBeGreaterThan(revision + raise)
})
