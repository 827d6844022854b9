// Tests which reads run in slices (X12), that they do pause, and which versions they keep from
// compaction meanwhile.

import { describe, expect, test } from 'vitest'
import {
  type RangeQuery,
  Store,
  type TxnOp,
  type TxnRequest,
} from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, FROM, put, rows, text } from './support.ts'

const ALL = { key: FROM, rangeEnd: FROM }
const KEYS = 10_000
const keyOf = (number: number): string => String(number).padStart(5, '0')
const first = (count: number) => ({ key: FROM, rangeEnd: bytes(keyOf(count)) })
const range = (query: RangeQuery): TxnOp => ({ type: 'range', range: query })
const txnOf = (parts: Partial<TxnRequest>) => ({ compares: [], success: [], failure: [], ...parts })

function filled(count: number): Store {
  const store = new Store()
  for (let i = 0; i < count; i++) put(store, keyOf(i), 'old')
  return store
}

function finish<Result>(work: Generator<void, Result, void>): { result: Result; pauses: number } {
  for (let pauses = 0; ; pauses++) {
    const next = work.next()
    if (next.done === true) return { result: next.value, pauses }
  }
}

describe('among ten thousand keys', () => {
  const store = filled(KEYS)

  test.each<[string, boolean, RangeQuery]>([
    ['one key', false, { key: bytes(keyOf(7)), revision: 99, sortTarget: 'value' }],
    ['a few keys', false, first(500)],
    ['a page', false, { ...ALL, limit: 100 }],
    ['a count', false, { ...ALL, countOnly: true }],
    ['all keys', true, ALL],
    ['a page of the past', true, { ...ALL, limit: 1, revision: KEYS }],
    ['a count of the past', true, { ...ALL, countOnly: true, revision: KEYS }],
    ['a filtered page', true, { ...ALL, limit: 1, minModRevision: KEYS }],
    ['the last page', true, { ...ALL, limit: 1, sortOrder: 'descend' }],
    ['a sort of some', true, { ...first(2000), sortTarget: 'mod' }],
    ['a sort of a few values', true, { ...first(200), sortTarget: 'value' }],
  ])('a read of %s is costly: %s', (_, isCostly, query) => {
    const inner: TxnOp = { type: 'txn', txn: txnOf({ failure: [range(query)] }) }
    const txns = [{ success: [range(query)] }, { failure: [range(query)] }, { success: [inner] }]
    const results = [store.isCostlyRange(query), ...txns.map((t) => store.isCostlyTxn(txnOf(t)))]
    expect(results).toEqual([isCostly, isCostly, isCostly, isCostly])
    expect(finish(store.rangeInSlices(query)).pauses).toBeGreaterThanOrEqual(isCostly ? 1 : 0)
  })

  test('each key is found and counted, in an index that has outgrown its initial arrays', () => {
    const lost = Array.from({ length: KEYS }, (_, i) => keyOf(i)).filter(
      (key) => store.get(bytes(key)) === undefined,
    )
    const counts = [ALL, first(9000)].map(
      (keys) => accepted(store.range({ ...keys, limit: 1 })).count,
    )
    expect([lost, counts]).toEqual([[], [KEYS, 9000]])
  })

  test('guards are costly by their keys and values, and cheap parts add up', () => {
    const guard = { target: 'version', result: 'greater' } as const
    const few = { ...first(500), ...guard }
    const txns = [
      { compares: [few], success: [range(first(500))] },
      { compares: [{ ...ALL, ...guard }] },
      { compares: [{ ...few, target: 'value' } as const] },
      { compares: Array.from({ length: 20 }, () => few) },
      { success: Array.from({ length: 20 }, () => range(first(500))) },
    ].map(txnOf)
    expect(txns.map((txn) => store.isCostlyTxn(txn))).toEqual([false, true, true, true, true])
    expect(finish(store.readTxnInSlices(txns[1]!)).pauses).toBeGreaterThan(10)
  })

  test('counting in the past stops at countMax, and still reports that there is more', () => {
    const query = { ...ALL, revision: KEYS, limit: 3, countMax: 4 }
    const { result, pauses } = finish(store.rangeInSlices(query))
    for (const found of [store.range(query), result]) {
      expect(found).toMatchObject({ count: 4, more: true, kvs: { length: 3 } })
    }
    expect(pauses).toBe(0)
  })
})

test('a page behind many deleted keys is costly until they are compacted away', () => {
  const store = filled(3.4 * KEYS)
  accepted(store.delete(ALL))
  expect(store.isCostlyRange({ ...ALL, limit: 1 })).toBe(true)
  accepted(store.compact(put(store, 'last')))
  store.compactStep(Infinity)
  expect(store.isCostlyRange({ ...ALL, limit: 1 })).toBe(false)
})

/** Returns the revision before. */
function rewrite(store: Store): number {
  const { revision } = store
  for (let i = 0; i < 4; i++) put(store, keyOf(i), 'new')
  return revision
}

const usedAfter = (steps: number | undefined): number => {
  const store = filled(4)
  const large = { key: bytes('large'), value: new Uint8Array(270_000) }
  for (let i = 0; i < 3; i++) {
    accepted(store.put(large))
    for (let j = 0; j < 2; j++) put(store, `gone ${i}`)
  }
  if (steps !== undefined) accepted(store.compact(store.revision))
  store.hash(store.revision)
  for (let i = 0; i < (steps ?? 0); i++) store.compactStep(1)
  accepted(store.delete(ALL))
  accepted(store.compact(put(store, 'last')))
  while (store.compactStep(1));
  return store.usedBytes
}

describe('compaction', () => {
  test.each(['success', 'failure'] as const)(
    'spares what any range of the %s branch reads',
    (branch) => {
      const store = filled(4)
      const revision = rewrite(store)
      const compares = [
        { ...ALL, target: 'version', result: branch === 'success' ? 'greater' : 'less' },
      ] as const
      const ops = [range(ALL), range({ ...ALL, revision }), range(ALL)]
      const work = store.readTxnInSlices(txnOf({ compares, [branch]: ops }), 1)
      work.next()
      accepted(store.compact(store.revision))
      store.compactStep(Infinity)
      const values = accepted(finish(work).result).responses.map(
        (one) =>
          one.type === 'range' &&
          rows(one.range.kvs)
            .map((kv) => text(kv.value))
            .join(),
      )
      expect(values).toEqual(['new,new,new,new', 'old,old,old,old', 'new,new,new,new'])
    },
  )

  test('waits for the last of several reads of one revision, and for none that was refused', () => {
    const store = filled(4)
    const reads = [1, 2, 3].map(() => store.rangeInSlices(ALL, 1))
    for (const work of reads) work.next()
    for (const refused of [
      { ...ALL, revision: 99 },
      { key: new Uint8Array(0), revision: 2 },
    ]) {
      expect(finish(store.rangeInSlices(refused)).result.ok).toBe(false)
    }
    const revision = rewrite(store)
    accepted(store.compact(store.revision))
    for (const work of reads) {
      expect([store.compactStep(Infinity), store.sweptRevision]).toEqual([true, revision])
      expect(accepted(finish(work).result).kvs).toHaveLength(4)
    }
    expect([store.compactStep(Infinity), store.sweptRevision]).toEqual([false, store.revision])
  })

  test('that overtakes another at any step frees as much as one alone', () => {
    const alone = usedAfter(undefined)
    expect(new Set(Array.from({ length: 20 }, (_, i) => usedAfter(i)))).toEqual(new Set([alone]))
  })
})
