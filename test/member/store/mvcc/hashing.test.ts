// The state hash is the same in steps as at once, whatever is written and removed between the
// steps.

import { expect, test } from 'vitest'
import { type HashResult, type Refusal, Store } from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, put } from './support.ts'

const CHANGES = 400
const REVISION = 300

/**
 * Returns a store with some unchanged keys, and twenty that are often written, sometimes together,
 * and sometimes deleted.
 */
function history(): Store {
  const store = new Store()
  for (let i = 0; i < 5; i++) put(store, `kept ${i}`)
  for (let i = 5; i < CHANGES; i++) {
    const txn = store.begin()
    const value = bytes(`value ${i}`)
    if (i % 7 === 6) accepted(txn.delete({ key: bytes(`k${(i - 1) % 20}`) }))
    else accepted(txn.put({ key: bytes(`k${i % 20}`), value }))
    if (i % 3 === 0) for (const key of ['k1', 'k2']) accepted(txn.put({ key: bytes(key), value }))
    txn.commit()
  }
  accepted(store.compact(100))
  return store
}

/** `between` is called after each step but the last, with the number of steps so far. */
function hashInParts(
  store: Store,
  between: (parts: number) => void,
): HashResult | Refusal | undefined {
  const hashing = store.hashing(REVISION)
  let result = hashing.step(1)
  for (let parts = 1; result === undefined && parts < 10 * CHANGES; parts++) {
    between(parts)
    result = hashing.step(1)
  }
  return result
}

test('writes and the removal of what was compacted before change nothing', () => {
  const expected = accepted(history().hash(REVISION))
  const store = history()
  let partsMade = 0
  const found = hashInParts(store, (parts) => {
    partsMade = parts
    put(store, `k${parts % 20}`, 'later')
    store.compactStep(5)
  })
  expect(partsMade).toBeGreaterThan(REVISION / 2)
  expect(found).toEqual({ ...expected, revision: store.revision })
  expect(found).toMatchObject({ hashRevision: REVISION, compactRevision: 100 })
})

test.each([200, REVISION, REVISION + 1])(
  'a compaction to %d meanwhile counts as if it had come before',
  (revision) => {
    const compacted = history()
    accepted(compacted.compact(revision))
    const store = history()
    const found = hashInParts(store, (parts) => {
      if (parts === 60) accepted(store.compact(revision))
      if (parts > 60) store.compactStep(20)
    })
    expect(found).toEqual(compacted.hash(REVISION))
  },
)
