// Tests several concurrent reads in slices. Each keeps its versions from compaction, in whatever
// order they begin and end.

import { expect, test } from 'vitest'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { accepted, FROM, put, rows, text } from './support.ts'

const KEYS = ['a', 'b', 'c', 'd']
const ORDERS = ['012', '021', '102', '120', '201', '210']

test.each(ORDERS.flatMap((begins) => ORDERS.map((ends) => [begins, ends])))(
  'reads of three revisions that begin in the order %s and end in the order %s each see their own',
  (begins, ends) => {
    const store = new Store()
    const writeAll = (value: string): number => KEYS.map((key) => put(store, key, value)).at(-1)!
    const revisions = ['0', '1', '2'].map(writeAll)
    const running = new Map(
      Array.from(begins, (value) => {
        const revision = revisions[Number(value)]!
        const work = store.rangeInSlices({ key: FROM, rangeEnd: FROM, revision }, 1)
        work.next()
        return [value, { revision, work }]
      }),
    )
    store.compact(writeAll('3'))
    for (const value of ends) {
      store.compactStep(Infinity)
      const oldest = Math.min(...Array.from(running.values(), ({ revision }) => revision))
      expect(store.sweptRevision).toBe(oldest)
      const { work } = running.get(value)!
      let slice = work.next()
      while (slice.done !== true) slice = work.next()
      running.delete(value)
      const seen = rows(accepted(slice.value).kvs).map((kv) => text(kv.value))
      expect(seen).toEqual(KEYS.map(() => value))
    }
    expect([store.compactStep(Infinity), store.sweptRevision]).toEqual([false, store.revision])
  },
)
