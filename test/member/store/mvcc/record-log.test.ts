// The slabs of the log of changes stay within the bounds that keep each step of a compaction short.

import { expect, test } from 'vitest'
import { RecordLog } from '../../../../member/src/store/mvcc/record-log.ts'
import { SLAB_RECORDS_MAX, SLAB_WORDS_MAX } from '../../../../member/src/store/mvcc/slab.ts'
import { bytes, NO_BYTES } from './support.ts'

test('small records fill one slab after the other, none beyond its bounds', () => {
  const log = new RecordLog()
  const count = 6 * SLAB_RECORDS_MAX
  for (let main = 2; main < 2 + count; main++) {
    const lease = { leaseHigh: 0, leaseLow: 0, disposable: 0 }
    const history = { createRevision: main, version: 1, previous: -1, jump: -1, depth: 0 }
    log.append({ key: bytes('k'), value: NO_BYTES, main, sub: 0, ...lease, ...history })
  }
  const counts = log.slabs.map((slab) => slab.count)
  expect(counts.reduce((sum, one) => sum + one, 0)).toBe(count)
  expect(Math.max(...counts)).toBe(SLAB_RECORDS_MAX)
  expect(Math.max(...log.slabs.map((slab) => slab.usedWords))).toBeLessThanOrEqual(SLAB_WORDS_MAX)
})
