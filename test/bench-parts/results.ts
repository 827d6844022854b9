// Results made up for the tests of verdicts and the report.

import type { Result } from '../bench/compare/results.ts'

/** One pair for each of `ours`. */
export function resultOf(ours: readonly number[], theirs?: readonly number[]): Result {
  return {
    date: '2026-01-01T10:00Z',
    commit: 'aaaaaaa',
    machine: '2 cores',
    raftbase: 'raftbase',
    ...(theirs && { other: 'etcd' }),
    seconds: 3,
    scale: 1,
    otherLoadCores: 0.02,
    thrownAway: [],
    pairs: ours.map((value, i) => ({
      raftbase: { value },
      ...(theirs && { other: { value: theirs[i]! } }),
    })),
  }
}
