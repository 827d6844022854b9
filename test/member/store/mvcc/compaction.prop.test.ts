// A store of many slabs that is swept step by step must look the same as one that is never swept. A
// large value gets its own slab and seals the previous one, so a few changes create as many slabs
// as thousands otherwise would.

import { expect, test } from 'vitest'
import { type Prng, SeededPrng } from '../../../../lib/prng.ts'
import { StoreRestorer } from '../../../../member/src/store/mvcc/restore.ts'
import { Store, type StoreSnapshot } from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, FROM, reasonOf, rows } from './support.ts'

const ALL = { key: FROM, rangeEnd: FROM }
const LARGE = new Uint8Array(270_000)
const KEYS = 12
const COMPACTIONS = 8

/**
 * Makes the same change in both stores. Most changes are small, so that some slabs are barely worth
 * copying.
 */
function change(stores: readonly Store[], prng: Prng): void {
  const key = bytes(`k${prng.next(KEYS)}`)
  const dice = prng.next(16)
  const value = dice === 0 ? LARGE : new Uint8Array(prng.next(4) * 40)
  for (const store of stores) {
    if (dice > 12) accepted(store.delete({ key }))
    else accepted(store.put({ key: dice === 0 ? bytes('large') : key, value }))
  }
}

/** Returns everything that is visible in the store from the compact revision on. */
function seen(store: Store): unknown {
  const { revision, compactRevision } = store
  const revisions = Array.from({ length: revision - compactRevision + 1 }, (_, i) => revision - i)
  const states = revisions.slice(0, 6).map((at) => {
    const { kvs } = accepted(store.range({ ...ALL, revision: at }))
    return rows(kvs).map(({ value, key, ...kv }) => ({
      ...kv,
      key: String(key),
      size: value.length,
    }))
  })
  const { records } = accepted(store.changes(compactRevision, Infinity))
  const changes = rows(records).map(({ key, modRevision }) => `${String(key)} ${modRevision}`)
  return { states, changes, hash: store.hash(0), keys: store.keyCount, bytes: store.liveBytes }
}

function restored(snapshot: StoreSnapshot): Store {
  const restorer = new StoreRestorer()
  for (const chunk of snapshot.chunks()) restorer.addChunk(chunk)
  return restorer.finish()
}

test.each(Array.from({ length: 6 }, (_, seed) => seed))('seed %i', (seed) => {
  const prng = new SeededPrng(seed)
  const [store, untouched] = [new Store(), new Store()]
  for (let round = 0; round < COMPACTIONS; round++) {
    for (let i = prng.next(25); i >= 0; i--) change([store, untouched], prng)
    const captured =
      prng.next(3) === 0 ? { snapshot: store.capture(), was: seen(store) } : undefined
    const { revision, compactRevision } = store
    const at = revision - prng.next(Math.min(8, revision - Math.max(compactRevision, 0)))
    for (const one of [store, untouched]) expect(reasonOf(one.compact(at))).toBe('accepted')
    const hashes: unknown[][] = []
    for (let steps = prng.next(30); steps > 0 && store.compactStep(1 + prng.next(6)); steps--) {
      if (prng.next(4) === 0) change([store, untouched], prng)
      // A hash that is requested meanwhile is computed at once.
      if (prng.next(8) === 0) hashes.push([store.hash(at), untouched.hash(at)])
    }
    for (const [found, expected] of hashes) expect(found).toEqual(expected)
    expect(seen(store)).toEqual(seen(untouched))
    expect(store.bytes).toBeGreaterThan(store.usedBytes)
    // A snapshot that was pinned earlier is unchanged.
    expect(captured && seen(restored(captured.snapshot))).toEqual(captured?.was)
  }
  while (store.compactStep(100));
  expect(seen(store)).toEqual(seen(untouched))
  // Once everything is deleted and compacted, all of its memory is freed.
  accepted(store.delete(ALL))
  const fresh = new Store()
  for (const one of [store, fresh]) accepted(one.put({ key: bytes('last'), value: bytes('1') }))
  accepted(store.compact(store.revision))
  while (store.compactStep(100));
  expect(store.usedBytes).toBe(fresh.usedBytes)
  expect(store.bytes).toBeLessThanOrEqual(fresh.bytes)
})
