// Compares reads in slices with the same reads at once, while the store is written, compacted and
// swept between the slices.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  type RangeResult,
  type Refusal,
  Store,
  type TxnOp,
  type TxnResult,
} from '../../../../member/src/store/mvcc/store.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { accepted, edgeKeys, FROM, put, RequestSource, rows, text } from './support.ts'
import { seeds } from '../../../support/seeds.ts'

const SEEDS = seeds(IS_NIGHTLY ? 6 : 2)
const ALL = { key: FROM, rangeEnd: FROM }

/** A record is identified by its main and sub revision. */
function plain(result: RangeResult | TxnResult | Refusal): unknown {
  if (!result.ok) return result
  if ('responses' in result) {
    const responses = result.responses.map((one) =>
      one.type === 'range' ? plain(one.range) : one.type === 'txn' && plain(one.txn),
    )
    return { ...result, responses }
  }
  const { kvs } = result
  const nameOf = (row: number): string =>
    `${kvs.modRevision(row)}.${kvs.subRevision(row)} ${kvs.valueLength(row)}`
  return { ...result, kvs: Array.from({ length: kvs.length }, (_, row) => nameOf(row)).join() }
}

test.each(SEEDS)(
  'a read in slices gives what it would have given at its first (X12, seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const source = new RequestSource(prng, edgeKeys(prng, seed % 2 === 0 ? 30 : 400))
    const store = new Store()
    const disturb = (): void => {
      if (source.chance(80)) store.put(source.put())
      else store.delete(source.chance(2) ? source.interval() : { key: source.key() })
      if (source.chance(2)) store.compact(store.revision - source.pick([0, 100]))
      if (source.chance(30)) store.compactStep(source.pick([10, 10_000]))
    }
    const query = () => ({
      ...source.range(store.revision),
      ...(source.chance(30) ? { revision: store.revision - prng.next(50) } : {}),
    })
    const ops = (): TxnOp[] =>
      Array.from({ length: prng.next(4) }, () => ({ type: 'range', range: query() }))
    for (let i = 0; i < 500; i++) store.put(source.put())
    for (let i = 0; i < 200; i++) {
      const range = query()
      const txn = { ...source.txn(store.revision), success: ops(), failure: ops() }
      const keys = 1 + prng.next(40)
      const expected = plain(i % 2 === 0 ? store.range(range) : store.readTxn(txn))
      const work = i % 2 === 0 ? store.rangeInSlices(range, keys) : store.readTxnInSlices(txn, keys)
      let next = work.next()
      for (; next.done !== true; next = work.next()) disturb()
      expect(plain(next.value)).toEqual(expected)
    }
    expect(store.compactStep(Infinity)).toBe(false)
  },
)

test.each(SEEDS)('a transaction that writes gives the same in slices (X12, seed %i)', (seed) => {
  const prng = new SeededPrng(seed)
  const source = new RequestSource(prng, edgeKeys(prng, seed % 2 === 0 ? 8 : 60))
  const [whole, store] = [new Store(), new Store()]
  for (let i = 0; i < 400; i++) {
    const drawn = source.txn(store.revision)
    const look: TxnOp = { type: 'range', range: ALL }
    const txn = { ...drawn, success: drawn.success.flatMap((op) => [look, op]) }
    const work = store.txnInSlices(txn, { sliceKeys: 1 + prng.next(9) })
    let step = work.next()
    for (; step.done !== true; step = work.next()) store.compactStep(3)
    expect(plain(step.value)).toEqual(plain(whole.txn(txn)))
    const [next, compacts] = [source.put(), source.chance(5)]
    for (const one of [whole, store]) {
      one.put(next)
      if (compacts) one.compact(one.revision)
    }
  }
  expect(store.hash(0)).toEqual(whole.hash(0))
})

test('old versions are removed up to the revision of a read, and the rest once the read is cancelled', () => {
  const store = new Store()
  for (const key of 'abcabc') put(store, key)
  const { revision } = store
  const work = store.rangeInSlices(ALL, 1)
  work.next()
  store.compact(put(store, 'c'))
  expect([store.compactStep(Infinity), store.sweptRevision]).toEqual([true, revision])
  work.return(store.range(ALL))
  expect([store.compactStep(Infinity), store.sweptRevision]).toEqual([false, revision + 1])
})

test('values are sorted by all their bytes, however long their common start is', () => {
  const store = new Store()
  const values = [17, 0, 15, 40, 16].flatMap((n) =>
    ['z', '', 'é', 'a'].map((end) => 'm'.repeat(n) + end),
  )
  for (const [i, value] of values.entries()) put(store, `k${i}`, value)
  const { kvs } = accepted(store.range({ ...ALL, sortTarget: 'value' }))
  expect(rows(kvs).map(({ value }) => text(value))).toEqual(values.toSorted())
})
