// Tests compaction and the state hash against etcd's documented behaviour, rule by rule.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, copyOf, FROM, put, reasonOf, rows, text } from './support.ts'

const ALL = { key: FROM, rangeEnd: FROM }

function finishSteps(store: Store): void {
  while (store.compactStep(1000));
}

/** a at 2, 3 and 5; b at 4, deleted at 6; c at 7. */
function history(): Store {
  const store = new Store()
  put(store, 'a', '1')
  put(store, 'a', '2')
  put(store, 'b', '1')
  put(store, 'a', '3')
  accepted(store.delete({ key: bytes('b') }))
  put(store, 'c', '1')
  return store
}

function hashAfter(change: (store: Store) => void): number {
  const store = history()
  change(store)
  return accepted(store.hash(0)).hash
}

/** Returns the hashes at revisions 3, 5, ... 25, or the reason why there is none. */
function readHashes(store: Store): unknown[] {
  return Array.from({ length: 12 }, (_, i) => {
    const result = store.hash(3 + 2 * i)
    return result.ok ? [3 + 2 * i, result.hash, result.compactRevision] : result.reason
  })
}

/** Compacts, compares the hash with one that read every record, and returns the step count. */
function compactAndCompare(store: Store, revision = store.revision): number {
  const expected = store.hash(revision)
  accepted(store.compact(revision))
  let steps = 1
  while (store.compactStep(100)) steps++
  expect(store.hash(revision)).toEqual(expected)
  return steps
}

function changesFrom(store: Store, revision: number): [string, number][] {
  const { records } = accepted(store.changes(revision, Infinity))
  return rows(records).map((kv) => [text(kv.key), kv.modRevision])
}

describe('compaction', () => {
  test('a revision already compacted or in the future is refused, the current one is not', () => {
    const store = history()
    expect(reasonOf(store.compact(8))).toBe('future')
    expect(reasonOf(store.compact(4))).toBe('accepted')
    expect(reasonOf(store.compact(4))).toBe('compacted')
    expect(reasonOf(store.compact(3))).toBe('compacted')
    expect(reasonOf(store.compact(0))).toBe('compacted')
    expect(reasonOf(store.compact(7))).toBe('accepted')
    expect(store.compactRevision).toBe(7)
  })

  test('reads below it fail at once, before anything has been removed', () => {
    const store = history()
    accepted(store.compact(5))
    expect(reasonOf(store.range({ ...ALL, revision: 4 }))).toBe('compacted')
    expect(reasonOf(store.changes(4, 1))).toBe('compacted')
    expect([store.get(bytes('b'), 4), store.get(bytes('b'), 5)?.modRevision]).toEqual([
      undefined,
      4,
    ])
    expect(reasonOf(store.range({ ...ALL, revision: 5 }))).toBe('accepted')
  })

  test('what exists at the revision and everything newer is kept, and nothing else', () => {
    const store = history()
    accepted(store.compact(5))
    finishSteps(store)
    for (const kept of [store, copyOf(store)]) {
      expect(changesFrom(kept, 5)).toEqual([
        ['a', 5],
        ['b', 6],
        ['c', 7],
      ])
      const { kvs } = accepted(kept.range({ ...ALL, revision: 5 }))
      expect(rows(kvs).map((kv) => [text(kv.key), text(kv.value)])).toEqual([
        ['a', '3'],
        ['b', '1'],
      ])
    }
  })

  test('a deletion at the revision itself can still be watched, an older one is gone', () => {
    const store = history()
    accepted(store.compact(6))
    finishSteps(store)
    expect(changesFrom(store, 6)[0]).toEqual(['b', 6])
    const before = store.usedBytes
    accepted(store.compact(7))
    finishSteps(store)
    expect(store.usedBytes).toBeLessThan(before)
    expect(changesFrom(copyOf(store), 7)).toEqual([['c', 7]])
  })

  test('every change of the revision itself is kept for a watch that starts there', () => {
    const store = new Store()
    put(store, 'a')
    const txn = store.begin()
    accepted(txn.delete(ALL))
    accepted(txn.put({ key: bytes('a'), value: bytes('again') }))
    txn.commit()
    accepted(store.compact(3))
    finishSteps(store)
    for (const kept of [store, copyOf(store)]) {
      expect(changesFrom(kept, 3)).toEqual([
        ['a', 3],
        ['a', 3],
      ])
    }
  })

  test('the current revision is unchanged, also when nothing is left', () => {
    const store = new Store()
    put(store, 'a')
    accepted(store.delete(ALL))
    put(store, 'b')
    accepted(store.delete(ALL))
    accepted(store.compact(5))
    finishSteps(store)
    expect(store.revision).toBe(5)
    expect(copyOf(store).revision).toBe(5)
  })

  test('a step examines no more records than its budget', () => {
    const store = new Store()
    for (let i = 0; i < 5000; i++) put(store, `key-${i % 500}`, 'value')
    accepted(store.compact(store.revision))
    let steps = 0
    while (store.compactStep(100)) steps++
    expect(steps).toBeGreaterThan(80)
    expect(store.compactStep(100)).toBe(false)
  })

  test('writes between steps are not lost, whichever slab is being rewritten', () => {
    const store = new Store()
    for (let i = 0; i < 4000; i++) put(store, `key-${i % 400}`, `old ${i}`)
    accepted(store.compact(store.revision))
    for (let i = 0; store.compactStep(20); i++) {
      put(store, `key-${i % 400}`, `new ${i}`)
      if (i % 7 === 0) accepted(store.delete({ key: bytes(`key-${(i * 3) % 400}`) }))
    }
    const plain = new Store()
    for (let i = 0; i < 4000; i++) put(plain, `key-${i % 400}`, `old ${i}`)
    accepted(plain.compact(plain.revision))
    for (let i = 0; plain.revision < store.revision; i++) {
      put(plain, `key-${i % 400}`, `new ${i}`)
      if (i % 7 === 0) accepted(plain.delete({ key: bytes(`key-${(i * 3) % 400}`) }))
    }
    expect(store.hash(0)).toEqual(plain.hash(0))
    expect(rows(accepted(store.range(ALL)).kvs)).toEqual(rows(accepted(plain.range(ALL)).kvs))
  })
})

describe('hash', () => {
  test('zero is the latest; the future and what is compacted are refused', () => {
    const store = history()
    expect(store.hash(0)).toEqual(store.hash(7))
    expect(reasonOf(store.hash(8))).toBe('future')
    accepted(store.compact(5))
    expect(reasonOf(store.hash(4))).toBe('compacted')
    expect(reasonOf(store.hash(5))).toBe('accepted')
  })

  test('it does not depend on what has been removed from memory', () => {
    const [lazy, eager] = [history(), history()]
    for (const store of [lazy, eager]) accepted(store.compact(6))
    finishSteps(eager)
    for (const revision of [6, 7]) expect(eager.hash(revision)).toEqual(lazy.hash(revision))
  })

  test('every field of a record counts', () => {
    const key = bytes('k')
    const hashes = [
      hashAfter(() => {}),
      hashAfter((store) => put(store, 'k', '1')),
      hashAfter((store) => put(store, 'k', '2')),
      hashAfter((store) => put(store, 'k1', '')),
      hashAfter((store) => put(store, 'k', '\0')),
      hashAfter((store) => put(store, 'k\0', '')),
      hashAfter((store) => store.put({ key, value: bytes('1'), lease: '0000000000000001' })),
      hashAfter((store) => store.put({ key, value: bytes('1'), lease: '0000000100000000' })),
      hashAfter((store) => store.delete({ key: bytes('a') })),
      hashAfter((store) => (put(store, 'k', '1'), put(store, 'k', '1'))),
      hashAfter((store) => (put(store, 'x', '1'), put(store, 'k', '1'))),
    ]
    expect(new Set(hashes).size).toBe(hashes.length)
  })

  test('it names the compaction point, -1 before the first compaction', () => {
    const store = history()
    expect(store.hash(5)).toMatchObject({ compactRevision: -1, hashRevision: 5, revision: 7 })
    accepted(store.compact(4))
    expect(store.hash(5)).toMatchObject({ compactRevision: 4, hashRevision: 5, revision: 7 })
  })

  test('just before and just after a compaction it is the same', () => {
    const store = history()
    for (const revision of [3, 5, 6, 7]) {
      const before = store.hash(revision)
      accepted(store.compact(revision))
      expect(store.hash(revision)).toEqual(before)
      finishSteps(store)
      expect(store.hash(revision)).toEqual(before)
      expect(copyOf(store).hash(revision)).toEqual(before)
    }
  })

  test('the last ten compactions are remembered, computed before or after', () => {
    const [lazy, eager] = [new Store(), new Store()]
    const hashes: unknown[] = []
    for (let i = 0; i < 12; i++) {
      for (const store of [lazy, eager]) put(store, 'a', String(i))
      for (const store of [lazy, eager]) put(store, `b${i}`, 'x')
      const { revision } = lazy
      const { hash, compactRevision } = accepted(eager.hash(revision))
      hashes.push([revision, hash, compactRevision])
      for (const store of [lazy, eager]) accepted(store.compact(revision))
      finishSteps(eager)
    }
    const expected = ['compacted', 'compacted', ...hashes.slice(2)]
    expect(readHashes(copyOf(lazy))).toEqual(expected)
    expect(readHashes(eager)).toEqual(expected)
    expect(readHashes(copyOf(eager))).toEqual(expected)
    finishSteps(lazy)
    expect(readHashes(lazy)).toEqual(expected)
  })
})

describe('the hash of a compaction in a store of many slabs', () => {
  /** A value of this size ends a slab. */
  const LARGE = new Uint8Array(270_000)

  /** Puts the keys s0/a, s0/b, s1/a and so on, each pair in another slab. */
  function sealedSlabs(): Store {
    const store = new Store()
    for (let i = 0; i < 10; i++) {
      // The second value is too large for the death of the first to make a sweep copy the slab.
      put(store, `s${i}/a`, 'small')
      put(store, `s${i}/b`, 'v'.repeat(5000))
      accepted(store.put({ key: bytes(`large${i}`), value: LARGE }))
    }
    return store
  }

  test('does not read the oldest slabs again while they are unchanged', () => {
    const store = sealedSlabs()
    put(store, 's0/a', 'dead, but not worth a copy')
    put(store, 'hot')
    expect(compactAndCompare(store)).toBeGreaterThanOrEqual(10)
    put(store, 'hot')
    expect(compactAndCompare(store)).toBeGreaterThanOrEqual(10)
    put(store, 'hot')
    // Only the newest slab is read, which the last sweep has rewritten.
    expect(compactAndCompare(store)).toBeLessThanOrEqual(2)
  })

  test('notices every overwrite, deletion and trim', () => {
    const store = sealedSlabs()
    const prng = new SeededPrng(1)
    for (let round = 0; round < 60; round++) {
      const prefix = `s${prng.next(10)}/`
      const key = `${prefix}${'aab'[prng.next(3)]}`
      const dice = prng.next(8)
      if (dice === 0) store.maybeTrim(bytes(prefix), store.revision)
      else if (dice === 1) accepted(store.delete({ key: bytes(key) }))
      else if (dice === 2) accepted(store.put({ key: bytes(`more${round}`), value: LARGE }))
      else if (dice < 5) put(store, key, `round ${round}`)
      for (let i = 0; i < 2; i++) put(store, 'hot')
      compactAndCompare(store, store.revision - prng.next(2))
    }
    expect(copyOf(store).hash(0)).toEqual(store.hash(0))
  })
})

describe('compaction under continuous writes', () => {
  const KEY_COUNT = 1000
  const VALUE = 'v'.repeat(4096)

  /** Overwrites all keys ten times, with one step for ten puts. Returns the peak size over the live size. */
  function peakGrowth({ compactsEvery }: { readonly compactsEvery: number }): number {
    const store = new Store()
    let peakBytes = 0
    for (let i = 1; i <= 10 * KEY_COUNT; i++) {
      put(store, `key-${i % KEY_COUNT}`, VALUE)
      if (i % compactsEvery === 0) accepted(store.compact(store.revision))
      if (i % 10 === 0) store.compactStep(20)
      peakBytes = Math.max(peakBytes, store.usedBytes)
    }
    return peakBytes / store.liveBytes
  }

  test('keeps up with writes that exceed the budget of its steps', () => {
    expect(peakGrowth({ compactsEvery: KEY_COUNT / 2 })).toBeLessThan(2)
  })

  test('frees memory although compactions arrive faster than they are hashed', () => {
    expect(peakGrowth({ compactsEvery: 20 })).toBeLessThan(2)
  })
})
