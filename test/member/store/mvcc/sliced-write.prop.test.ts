// Tests writes in slices (X12). Until the last slice, every reader sees the store as it was before.
// Afterwards, the store equals one that made the same write at once.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { atOnce, type Slices, Store, Watchers } from '../../../../member/src/store/mvcc/store.ts'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { seeds } from '../../../support/seeds.ts'
import { accepted, bytes, copyOf, edgeKeys, FROM, put, RequestSource, rows } from './support.ts'

const LEASES = ['00000000000000ab', '00000000000000cd']
const ALL = { key: FROM, rangeEnd: FROM }

function plain(value: unknown): string {
  return JSON.stringify(value, (name, part) => {
    if (name === 'kvs' || name === 'prevKvs' || name === 'records') {
      return Array.isArray(part) ? part : rows(part)
    }
    return part instanceof Uint8Array ? Array.from(part) : part
  })
}

/** Draws one read of every kind. */
function readsOf(source: RequestSource, revision: number): (store: Store) => string {
  const [key, range] = [source.key(), source.range(revision)]
  const success = [{ type: 'range', range }] as const
  const txn = { compares: [source.compare(revision)], success, failure: success }
  const covers = (one: Uint8Array, end?: Uint8Array) =>
    end === undefined && !key.every((byte, i) => byte === one[i])
  return (store) =>
    plain([
      [store.revision, store.keyCount, store.liveBytes, store.liveKeyBytes, store.leasedHeapBytes],
      [store.get(key), store.range(ALL), store.range(range), store.readTxn(txn)],
      store.versions({ key, revision: Infinity, limit: 3, bytesMax: Infinity }),
      store.changes(revision, Infinity),
      LEASES.map((id) => [store.leasedKeys(id), store.areLeasedKeysCovered(id, covers)]),
      [store.hash(0), atOnce(store.fingerprint(Infinity)), copyOf(store).hash(0)],
    ])
}

/** Draws a write, which a store can make in one go or in slices. */
function writeOf(source: RequestSource, revision: number) {
  const [remove, lease] = [{ ...source.interval(), prevKv: true }, source.pick(LEASES)]
  const drawn = source.txn(revision)
  const attach = { type: 'put', put: { key: source.key(), value: FROM, lease } } as const
  const success = [{ type: 'delete', delete: remove } as const, attach, ...drawn.success]
  const txn = { ...drawn, success, failure: [attach, ...success] }
  return source.pick<[(store: Store) => unknown, (store: Store) => Slices<unknown>]>([
    [(store) => store.delete(remove), (store) => store.deleteInSlices(remove, 2)],
    [(store) => store.deleteLeased(lease), (store) => store.deleteLeasedInSlices(lease, 2)],
    [(store) => store.txn(txn), (store) => store.txnInSlices(txn, { sliceKeys: 2 })],
  ])
}

test.each(seeds(IS_NIGHTLY ? 3 : 1))(
  'no reader sees a part of a write in slices (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const source = new RequestSource(prng, edgeKeys(prng, 16))
    const [whole, store] = [new Store(), new Store()]
    let openCount = 0
    for (let round = 0; round < 40; round++) {
      for (let i = 0; i < 12; i++) {
        const request = { key: source.key(), value: FROM, lease: source.pick(['', ...LEASES]) }
        for (const one of [whole, store]) one.put(request)
      }
      if (source.chance(50)) for (const one of [whole, store]) one.compact(one.revision)
      const [inOneGo, inSlices] = writeOf(source, store.revision)
      const reads = readsOf(source, store.revision)
      const before = reads(whole)
      const work = inSlices(store)
      let step = work.next()
      for (; step.done !== true; step = work.next()) {
        if (store.isWriting) openCount++
        store.compactStep(20)
        expect(reads(store)).toBe(before)
      }
      expect(plain(step.value)).toBe(plain(inOneGo(whole)))
      expect(reads(store)).toBe(reads(whole))
    }
    expect(openCount).toBeGreaterThan(40)
  },
)

function storeOf(count: number): Store {
  const store = new Store()
  for (let i = 0; i < count; i++) put(store, `k${i}`, 'v')
  return store
}

test('a hash pauses within a large revision', () => {
  const store = storeOf(1000)
  store.compact(accepted(store.delete(ALL)).revision - 1)
  const hashing = store.hashing(store.revision)
  for (let step = 0; step < 19; step++) expect(hashing.step(100)).toBeUndefined()
  expect(hashing.step(Infinity)).toEqual(store.hash(0))
})

test.each(['compaction', 'trim'])(
  'a watcher that keeps up gets a large revision over several turns, whole and despite a %s',
  (removal) => {
    const store = storeOf(10_000)
    const watchers = new Watchers(store)
    const heard: unknown[] = []
    const watcher = watchers.add(ALL, {
      isReady: true,
      deliver({ revision, records, rows: matched }) {
        const before = matched.filter((row) => watchers.before(records.key(row), revision))
        heard.push([revision, matched.length, before.length])
      },
      compacted: () => void heard.push('compacted'),
    })
    const { revision } = accepted(store.delete(ALL))
    put(store, 'k1')
    if (removal === 'trim') store.maybeTrim(bytes('k'), store.revision)
    else store.compact(store.revision)
    watchers.changed()
    expect([heard, watchers.isSynced(watcher)]).toEqual([[], false])
    do store.compactStep(Infinity)
    while (watchers.catchUp({ recordsMax: 10, bytesMax: 1000 }))
    expect(heard).toEqual([
      [revision, 10_000, 10_000],
      [revision + 1, 1, 0],
    ])
    expect([store.compactStep(Infinity), watchers.isSynced(watcher)]).toEqual([false, true])
  },
)
