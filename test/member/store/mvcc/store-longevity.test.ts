// Tests the key space after long use: revisions beyond 32 bits, keys that are attached to and
// detached from leases, many watched intervals that come and go, and watchers that pause more than
// once.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { IntervalIndex } from '../../../../member/src/store/mvcc/interval-index.ts'
import { type Interval, Store, Watchers } from '../../../../member/src/store/mvcc/store.ts'
import { contains, hex } from './model.ts'
import {
  accepted,
  bytes,
  copyOf,
  edgeKeys,
  FROM,
  put,
  RequestSource,
  rows,
  text,
} from './support.ts'

const ALL = { key: FROM, rangeEnd: FROM }
const SLICE = { recordsMax: 2, bytesMax: 1000 }

/** Records the revisions that it receives, and a compaction as a negative revision. */
function listener() {
  const heard: number[] = []
  const owner: Parameters<Watchers['add']>[1] & { isReady: boolean } = {
    isReady: true,
    deliver: (batch) => void heard.push(...batch.rows.map((row) => batch.records.modRevision(row))),
    compacted: (revision) => void heard.push(-revision),
  }
  return { heard, owner }
}

const seenFrom = (base: number): unknown => {
  const store = new Store()
  store.raiseRevision(base - store.revision)
  for (let i = 0; i < 12; i++) put(store, `k${i % 3}`, `${i}`)
  accepted(store.delete({ key: bytes('k1') }))
  accepted(store.compact(base + 8))
  const hashes = (one: Store) => [8, 10, 13].map((offset) => one.hash(base + offset))
  const [before, early] = [hashes(store), copyOf(store)]
  store.compactStep(Infinity)
  return [store, early, copyOf(store)].map((one) => {
    expect(hashes(one)).toEqual(before)
    const past = accepted(one.range({ ...ALL, revision: base + 8, sortTarget: 'mod' })).kvs
    const changes = accepted(one.changes(base + 8, Infinity)).records
    const kvs = [...rows(past), ...rows(changes)].map((kv) => {
      const created = kv.version === 0 ? 0 : kv.createRevision - base
      return [text(kv.value), kv.modRevision - base, created, kv.version]
    })
    return [kvs, one.usedBytes, one.revision - base, one.sweptRevision - base]
  })
}

test.each([2 ** 31, 2 ** 32, 2 ** 52])(
  'revisions around %d are read, compacted and restored as small ones',
  (edge) => {
    for (const below of [1, 5, 10]) expect(seenFrom(edge - below)).toEqual(seenFrom(1))
  },
)

test.each([1, 2, 3])(
  'a lease has the keys that name it, through every kind of write and snapshots (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const source = new RequestSource(prng, edgeKeys(prng, 12))
    // These IDs are equal in one half, or zero in one half.
    const leases = ['0000000100000000', '0000000000000001', '0000000100000001']
    let store = new Store()
    for (let i = 0; i < 200; i++) {
      const request = source.put()
      const lease = request.ignoreLease === true ? '' : source.pick(['', ...leases])
      store.put({ ...request, lease })
      if (source.chance(15)) store.delete({ key: source.key() })
      if (source.chance(3)) store.deleteLeased(source.pick(leases))
      if (source.chance(5)) store.compact(store.revision - prng.next(5))
      if (source.chance(10)) store = copyOf(store)
      const kvs = rows(accepted(store.range(ALL)).kvs)
      const allowed = source.interval()
      const covers = (key: Uint8Array, rangeEnd?: Uint8Array): boolean =>
        contains(allowed, key) &&
        kvs.every((kv) => !contains({ key, rangeEnd }, kv.key) || contains(allowed, kv.key))
      const expected = leases.map((id) => {
        const keys = kvs.filter((kv) => kv.lease === id).map((kv) => kv.key)
        return [keys.map(hex), keys.every((key) => contains(allowed, key))]
      })
      const found = leases.map((id) => [
        store.leasedKeys(id).map(hex),
        store.areLeasedKeysCovered(id, covers),
      ])
      expect(found).toEqual(expected)
    }
  },
)

test.each([1, 2, 3])(
  'the index finds the intervals that hold a key, while many are added and removed (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const keys = edgeKeys(prng, 40).toSorted((a, b) => Buffer.compare(a, b))
    const index = new IntervalIndex<number>()
    const model = new Map<number, Interval>()
    for (let item = 0; item < 600; item++) {
      const at = prng.next(keys.length)
      // Most intervals are short, so that the end of one is seldom hidden by that of another.
      const rangeEnd =
        prng.next(5) === 0 ? undefined : (keys[at + 1 + prng.next(1 + prng.next(12))] ?? FROM)
      model.set(item, { key: keys[at]!, rangeEnd })
      index.add(model.get(item)!, item)
      while (model.size > prng.next(400)) {
        const [gone, interval] = [...model][prng.next(model.size)]!
        index.delete(interval, gone)
        model.delete(gone)
      }
      const key = keys[prng.next(keys.length)]!
      const found: number[] = []
      index.find(key, (one) => found.push(one))
      const expected = [...model.keys()].filter((one) => contains(model.get(one)!, key))
      expect(found.toSorted((a, b) => a - b).join()).toBe(expected.join())
    }
    expect([index.count, new Set(index.all())]).toEqual([model.size, new Set(model.keys())])
  },
)

describe('a watcher', () => {
  test('of a quiet key resumes after a pause, although all history before the pause is compacted', () => {
    const store = new Store()
    const watchers = new Watchers(store)
    const { heard, owner } = listener()
    const watcher = watchers.add({ key: bytes('quiet') }, owner)
    const expected = [0, 1, 2].map(() => {
      for (let i = 0; i < 5; i++) put(store, 'busy')
      owner.isReady = false
      const revision = put(store, 'quiet')
      watchers.changed()
      accepted(store.compact(revision))
      owner.isReady = true
      watchers.resume(watcher)
      while (watchers.catchUp(SLICE));
      return revision
    })
    expect([heard, watchers.isSynced(watcher), watchers.count]).toEqual([expected, true, 1])
  })

  test.each(['synced', 'unsynced', 'paused'])(
    'that ends while %s stays ended even if it is resumed',
    (state) => {
      const store = new Store()
      const watchers = new Watchers(store)
      const { heard, owner } = listener()
      const watcher = watchers.add({ key: bytes('a') }, owner)
      owner.isReady = false
      if (state !== 'synced') put(store, 'a')
      watchers.changed()
      owner.isReady = true
      if (state === 'unsynced') watchers.resume(watcher)
      expect(watcher.state).toBe(state)
      for (let i = 0; i < 2; i++) watchers.remove(watcher)
      watchers.resume(watcher)
      put(store, 'a')
      watchers.changed()
      expect([watchers.catchUp(SLICE), heard, watchers.count]).toEqual([false, [], 0])
    },
  )

  test('passes over skipped revisions, whether it is synced or not', () => {
    const store = new Store()
    const watchers = new Watchers(store)
    const [early, late] = [listener(), listener()]
    const all = [watchers.add({ key: bytes('a') }, early.owner)]
    const revisions = [0, 1, 2].map(() => {
      const revision = put(store, 'a')
      store.raiseRevision(1000)
      watchers.changed()
      return revision
    })
    all.push(watchers.add({ key: bytes('a'), startRevision: 1 }, late.owner))
    const more = [0, 1, 2].map(() => watchers.catchUp(SLICE))
    expect([early.heard, late.heard, more.at(-1)]).toEqual([revisions, revisions, false])
    expect(all.map((one) => watchers.isSynced(one))).toEqual([true, true])
  })

  test('that is unsynced gets no more bytes at once than a slice allows', () => {
    const store = new Store()
    for (let i = 0; i < 9; i++) put(store, 'a', 'x'.repeat(600))
    const watchers = new Watchers(store)
    const { heard, owner } = listener()
    watchers.add({ key: bytes('a'), startRevision: 1 }, owner)
    expect([watchers.catchUp({ recordsMax: 100, bytesMax: 1000 }), heard]).toEqual([true, [2, 3]])
  })

  test('gets the version that a change replaced, even after another store was installed', () => {
    const store = new Store()
    const watchers = new Watchers(store)
    const next = copyOf(store)
    for (const value of ['first', 'second']) put(next, 'a', value)
    accepted(next.delete({ key: bytes('a') }))
    put(next, 'a', 'again')
    watchers.install(next)
    const before = [2, 3, 4, 5].map((main) => watchers.before(bytes('a'), main)?.modRevision)
    expect(before).toEqual([undefined, 2, 3, undefined])
  })
})

test('overlapping snapshots each keep their own state, whichever is released', () => {
  const store = new Store()
  const taken = [0, 1, 2].map((round) => {
    for (let i = 0; i < 20; i++) put(store, `k${i % 5}`, `${round}`)
    accepted(store.compact(store.revision - 2))
    const stream = Buffer.concat([...store.capture().chunks()])
    const [given, kept] = [store.capture(), store.capture()]
    given.release()
    store.compactStep(round === 1 ? Infinity : 3)
    return { stream, kept }
  })
  store.compactStep(Infinity)
  for (const { stream, kept } of taken)
    expect(Buffer.concat([...kept.chunks()]).equals(stream)).toBe(true)
})
