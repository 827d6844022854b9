// Tests the revision at which a restored cluster begins.

import { describe, expect, test } from 'vitest'
import { type RaiseInputs, recoveryRaiseOf, revisionRaiseOf } from '../../lib/revision-raise.ts'

const NOW_MS = Date.parse('2027-01-31T00:00:00Z')
const DAY_MS = 86_400_000
const DIGITS_15 = 1e14

const raised = (inputs: RaiseInputs) => inputs.revision + revisionRaiseOf(inputs)
const recovered = (inputs: RaiseInputs) => inputs.revision + recoveryRaiseOf(inputs)
/** This is where 0.6.0 and 0.7.0 begin. */
const microsecondsAt = (timeMs: number) => (timeMs - Date.parse('2020-01-01')) * 1000

describe.each([
  { revisionClock: 'auto', writesPerMs: 39, limit: DIGITS_15 },
  { revisionClock: 'microseconds', writesPerMs: 1000, limit: Number.MAX_SAFE_INTEGER },
] as const)('the clock $revisionClock', ({ revisionClock, writesPerMs, limit }) => {
  test('daily restores and recoveries repeat no revision at the promised rate, through 2100', () => {
    const backups = [{ revision: 24, timeMs: NOW_MS }]
    let highest = 236
    for (let day = 1, nowMs = NOW_MS; nowMs < Date.parse('2101-01-01'); day++) {
      nowMs += DAY_MS
      const source = { ...backups.at(day % 3 === 0 ? day / 3 : -1)!, nowMs }
      const revision = day % 5 === 0 ? recovered(source) : raised({ ...source, revisionClock })
      if (revision <= highest) throw new Error(`day ${day} begins at ${revision}, after ${highest}`)
      backups.push({ revision: revision + 100, timeMs: nowMs + 1000 })
      highest = revision + DAY_MS * writesPerMs - 1
    }
    expect(highest).toBeLessThan(limit)
  })

  test.each([
    ['an ordinary backup', { revision: 24, timeMs: NOW_MS - 5000 }],
    ['a backup without a time', { revision: 24 }],
    ['a backup that is ahead of the clock', { revision: 2e13, timeMs: NOW_MS - 5000 }],
    ['a backup that is ahead of both clocks', { revision: 2 ** 52, timeMs: NOW_MS - 5000 }],
    ['such a backup without a time', { revision: 2 ** 52 }],
    ['a backup with an absurd time', { revision: 24, timeMs: Date.parse('9000-01-01') }],
  ])('each restore of %s begins above what was written before it', (_, backup) => {
    const first = raised({ ...backup, revisionClock, nowMs: NOW_MS })
    const second = raised({ ...backup, revisionClock, nowMs: NOW_MS + 2000 })
    expect(first).toBeGreaterThanOrEqual(backup.revision + 5000 * writesPerMs)
    expect(second).toBeGreaterThanOrEqual(first + 2000 * writesPerMs)
    expect(Number.isSafeInteger(second)).toBe(true)
  })

  test('a recovery just after a write stays below a restore just after that', () => {
    const backup = { revision: 24, timeMs: NOW_MS - DAY_MS, revisionClock }
    const revision = raised({ ...backup, nowMs: NOW_MS }) + 1
    const first = recovered({ revision, timeMs: NOW_MS + 100, nowMs: NOW_MS + 200 })
    expect(first).toBeGreaterThan(revision)
    expect(raised({ ...backup, nowMs: NOW_MS + 300 })).toBeGreaterThan(first)
  })

  test('a machine whose clock was reset goes by the time of the backup', () => {
    const revision = raised({ revision: 24, revisionClock, nowMs: NOW_MS - DAY_MS })
    const raise = revisionRaiseOf({ revision, timeMs: NOW_MS, nowMs: 0 })
    expect(raise).toBeGreaterThan(DAY_MS * writesPerMs)
  })
})

test('a store that 0.7.0 raised keeps its clock, which the archive or the setting selects too', () => {
  const old = { revision: microsecondsAt(NOW_MS - DAY_MS) + 5, timeMs: NOW_MS - 60_000 }
  const earlier = { revision: 24, timeMs: NOW_MS - 2 * DAY_MS, nowMs: NOW_MS }
  expect([
    raised({ ...old, nowMs: NOW_MS }),
    recovered({ ...old, nowMs: NOW_MS }),
    raised({ ...earlier, archiveEnds: [old] }),
    raised({ ...earlier, revisionClock: 'microseconds' }),
  ]).toEqual(Array(4).fill(microsecondsAt(NOW_MS)))
  expect(raised(earlier)).toBeLessThan(DIGITS_15)
})

test('hundreds of recoveries keep 14 digits, and a restore of the first backup exceeds them', () => {
  let state = { revision: 24, timeMs: NOW_MS }
  for (let hour = 1; hour <= 200; hour++) {
    const nowMs = NOW_MS + hour * 3_600_000
    const revision = recovered({ ...state, nowMs })
    expect(revision).toBeGreaterThan(state.revision + 3_600_000 * 38)
    expect(raised({ revision: 24, timeMs: NOW_MS, nowMs: nowMs + 1 })).toBeGreaterThan(revision)
    state = { revision: revision + 100, timeMs: nowMs + 1000 }
  }
  expect(state.revision).toBeLessThan(DIGITS_15)
})

test('a store that wrote faster than the clock is exceeded by its lead, and by no more', () => {
  const clock = raised({ revision: 24, nowMs: NOW_MS })
  const fast = { revision: clock + 5e9, timeMs: NOW_MS }
  const nowMs = NOW_MS + 10_000
  expect([
    raised({ ...fast, nowMs }),
    recovered({ ...fast, nowMs }),
    raised({ revision: 24, timeMs: NOW_MS - DAY_MS, nowMs, archiveEnds: [fast] }),
  ]).toEqual(Array(3).fill(fast.revision + 390_000))
})

test('members agree although the old cluster writes to the archive between their restores', () => {
  const revision = raised({ revision: 24, nowMs: NOW_MS - DAY_MS })
  const source = { revision, timeMs: NOW_MS - DAY_MS, nowMs: NOW_MS }
  const results = [-5000, -1, 60_000].map((ms) =>
    raised({ ...source, archiveEnds: [{ revision: revision + 9000 + ms, timeMs: NOW_MS + ms }] }),
  )
  expect(new Set(results).size).toBe(1)
})
