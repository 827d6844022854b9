// Tests more watchers of one key or prefix than a function call can take arguments. Several streams
// may each have 100,000.

import { expect, test } from 'vitest'
import { IntervalIndex } from '../../../../member/src/store/mvcc/interval-index.ts'
import { bytes } from './support.ts'

const WATCHERS = 200_000

test.each([undefined, bytes('b')])(
  'all watchers of one interval are listed when a snapshot is installed (%#)',
  (rangeEnd) => {
    const index = new IntervalIndex<number>()
    const interval = { key: bytes('a'), rangeEnd }
    for (let i = 0; i < WATCHERS; i++) index.add(interval, i)
    expect(index.all().length).toBe(WATCHERS)
  },
)
