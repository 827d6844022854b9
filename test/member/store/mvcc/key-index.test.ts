// Tests the counts of ranges, which come from the leaves of the key index and not from the keys,
// while leaves split and merge.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { LEAF_ENTRIES_MAX } from '../../../../member/src/store/mvcc/leaf-pool.ts'
import { State } from '../../../../member/src/store/mvcc/state.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, NO_BYTES, put, text } from './support.ts'

const KEYS = 3000

const keyOf = (number: number): string => `k${String(number).padStart(5, '0')}`

/** Returns the keys in an order that inserts into the middle of leaves. */
function shuffled(): string[] {
  const prng = new SeededPrng(7)
  const keys = Array.from({ length: KEYS }, (_, i) => keyOf(i))
  for (let i = keys.length - 1; i > 0; i--) {
    const other = prng.next(i + 1)
    ;[keys[i], keys[other]] = [keys[other]!, keys[i]!]
  }
  return keys
}

test('a range that ends at its limit counts the rest, whatever leaves its keys are in', () => {
  const store = new Store()
  const live = new Set<string>()
  const write = (keys: readonly string[]): void => {
    for (const key of keys) {
      put(store, key, '')
      live.add(key)
    }
  }
  const check = (): void => {
    for (const [from, to] of [
      [0, KEYS],
      [700, 1900],
      [1234, 1236],
    ] as const) {
      const [key, rangeEnd] = [from, to].map(keyOf) as [string, string]
      const { count } = accepted(
        store.range({ key: bytes(key), rangeEnd: bytes(rangeEnd), limit: 1 }),
      )
      expect(count).toBe([...live].filter((one) => one >= key && one < rangeEnd).length)
    }
  }
  const keys = shuffled()
  write(keys)
  check()
  write(keys.slice(0, 500))
  check()
  // Most are deleted and compacted away: leaves become small, and join their neighbours.
  for (const key of keys.slice(0, KEYS * 0.9)) {
    accepted(store.delete({ key: bytes(key) }))
    live.delete(key)
  }
  check()
  accepted(store.compact(store.revision))
  while (store.compactStep(1000));
  check()
  write(keys.slice(0, KEYS / 2))
  check()
})

test('two small neighbouring leaves are joined, whichever became small first', () => {
  for (const order of [
    [1, 2],
    [2, 1],
  ]) {
    const state = new State()
    const { index } = state
    for (let i = 0; i < 3 * LEAF_ENTRIES_MAX; i++) {
      const change = {
        key: bytes(keyOf(i)),
        value: NO_BYTES,
        leaseHigh: 0,
        leaseLow: 0,
        deadlineMs: 0,
        disposable: 0,
      }
      state.put({ ...change, main: 2 + i, sub: 0 })
    }
    const leaves = (): number => index.end / LEAF_ENTRIES_MAX
    expect(leaves()).toBe(3)
    for (const leaf of order) {
      const first = leaf * LEAF_ENTRIES_MAX
      for (let i = 5; i < LEAF_ENTRIES_MAX; i++) index.remove(index.seek(bytes(keyOf(first + i))))
    }
    expect([leaves(), index.entryCount]).toEqual([2, LEAF_ENTRIES_MAX + 10])
  }
})

/** The keys of a state in the order of its index. */
function keysOf({ index, log }: State): string[] {
  const keys: string[] = []
  for (let place = index.seek(NO_BYTES); place < index.end; place = index.next(place)) {
    const location = log.mustLocate(index.sequenceAt(place))
    keys.push(text(log.slabOf(location).key(log.wordOf(location))))
  }
  return keys
}

test('an empty leaf is removed, however full its neighbours are', () => {
  for (const emptied of [0, 1, 2]) {
    const state = new State()
    const { index } = state
    const keys = Array.from({ length: 3 * LEAF_ENTRIES_MAX }, (_, i) => keyOf(i))
    const lost = keys.splice(emptied * LEAF_ENTRIES_MAX, LEAF_ENTRIES_MAX)
    for (const [i, key] of [...keys, ...lost].toSorted().entries()) {
      const change = {
        key: bytes(key),
        value: NO_BYTES,
        leaseHigh: 0,
        leaseLow: 0,
        deadlineMs: 0,
        disposable: 0,
      }
      state.put({ ...change, main: 2 + i, sub: 0 })
    }
    for (const key of lost) index.remove(index.seek(bytes(key)))
    expect(keysOf(state)).toEqual(keys)
  }
})

test('an index that is filled and emptied again and again does not grow', () => {
  const state = new State()
  const { index } = state
  const prefix = 'x'.repeat(300)
  const sizes: number[] = []
  let main = 2
  for (let round = 0; round < 5; round++) {
    const keys = Array.from({ length: 2500 }, (_, i) => `${prefix}${(i * 7) % 2500}`)
    for (const key of keys) {
      const change = {
        key: bytes(key),
        value: NO_BYTES,
        leaseHigh: 0,
        leaseLow: 0,
        deadlineMs: 0,
        disposable: 0,
      }
      state.put({ ...change, main: main++, sub: 0 })
    }
    expect(keysOf(state)).toEqual(keys.toSorted())
    for (const key of keys) index.remove(index.seek(bytes(key)))
    sizes.push(index.allocatedBytes)
  }
  expect(sizes.at(-1)).toBeLessThan(2 * sizes[0]!)
})
