// A trim takes the history below its prefixes and no other, and nothing visible depends on sweeps.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { StoreRestorer } from '../../../../member/src/store/mvcc/restore.ts'
import {
  type RangeQuery,
  type Slices,
  Store,
  Watchers,
} from '../../../../member/src/store/mvcc/store.ts'

const bytes = (text: string): Buffer => Buffer.from(text)

function restored(store: Store): Store {
  const restorer = new StoreRestorer()
  for (const chunk of store.capture().chunks(44)) restorer.addChunk(chunk)
  return restorer.finish()
}

function finish<T>(slices: Slices<T>): T {
  for (;;) {
    const step = slices.next()
    if (step.done === true) return step.value
  }
}

function read(store: Store, query: RangeQuery): unknown {
  const found = store.range(query)
  if (!found.ok) return found.reason
  return Array.from({ length: found.kvs.length }, (_, row) => found.kvs.modRevision(row))
}

test.each([1, 2, 3])(
  'swept, unswept and restored stores agree with one that has no trims (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const [whole, lazy] = [new Store(), new Store()]
    let eager = new Store()
    for (let step = 1; step <= 1000; step++) {
      const name = 'abcd'[prng.next(4)]!
      const key = bytes(`${name}/${prng.next(4)}`)
      const [action, revision] = [prng.next(100), Math.max(1, whole.revision - prng.next(40))]
      for (const store of [whole, lazy, eager]) {
        if (action < 60) store.put({ key, value: Buffer.alloc(100) })
        else if (action < 90) store.delete({ key })
        else if (action === 90) store.compact(revision)
        else if (store !== whole && name !== 'b') store.maybeTrim(bytes(`${name}/`), revision - 10)
      }
      eager.compactStep(prng.next(100))
      const query = { key: bytes(name), rangeEnd: bytes(`${name}0`), revision }
      const isTrimmed = lazy.trimmed.prefixes.some(([first]) => first === key[0])
      const isGone = isTrimmed && revision < lazy.trimmed.revision
      expect(read(eager, query)).toEqual(isGone ? 'compacted' : read(whole, query))
      if (step % 50 !== 0) continue
      expect(finish(eager.fingerprint(7))).toBe(finish(lazy.fingerprint(7)))
      expect(eager.hash(eager.compactRevision)).toEqual(lazy.hash(lazy.compactRevision))
      if (step % 200 === 0) eager = restored(step % 400 === 0 ? lazy : eager)
    }
  },
)

test('a trim waits for a fingerprint, frees memory, and ends only the watches that would miss something', () => {
  const store = new Store()
  store.put({ key: bytes('a'), value: bytes('') })
  for (let i = 0; i < 100; i++) store.put({ key: bytes('m/x'), value: Buffer.alloc(1000) })
  const [expected, running] = [finish(store.fingerprint(1)), store.fingerprint(1)]
  running.next()
  store.maybeTrim(bytes('m/'), store.revision)
  expect([store.compactStep(1e6), finish(running), store.compactStep(1e6)]).toEqual([
    true,
    expected,
    false,
  ])
  expect(store.usedBytes).toBeLessThan(2000)
  const watchers = new Watchers(store)
  const heard: Record<string, unknown> = {}
  for (const end of ['m/', 'z', '\0']) {
    watchers.add(
      { key: bytes('a'), rangeEnd: bytes(end), startRevision: 1 },
      {
        isReady: true,
        deliver: () => (heard[end] = 'told'),
        compacted: (revision) => (heard[end] = revision),
      },
    )
  }
  watchers.catchUp({ recordsMax: 1000, bytesMax: Infinity })
  expect(heard).toEqual({ 'm/': 'told', z: 102, '\0': 102 })
})

test('prefixes are limited, and a compaction frees space by forgetting those without keys', () => {
  const store = new Store()
  const trim = (letter: string): boolean => store.maybeTrim(Buffer.alloc(600_000, letter), 1)
  expect([trim('a'), trim('b'), store.compact(1).ok, trim('b')]).toEqual([true, false, true, true])
})

test('a snapshot with trimmed prefixes has the same bytes in every release', () => {
  const store = new Store()
  for (const value of 'ab') store.put({ key: bytes('m/'), value: bytes(value) })
  store.maybeTrim(bytes('m/'), 3)
  expect(Buffer.concat([...restored(store).capture().chunks()]).toString('base64')).toBe(
    'UkJWUwIAAAADAAAAAAAAAAAAAAAAAAAAAwAAAAAAAAABAAAAAgAAAG0AAAAvAAAAAgAAAgEAAAADAAAAAAAAAAAAAAACAAAAAAAAAAIAAAAAAAAAbS9iAP////8BAAAAAAAAAAAAAADQZqs5',
  )
})

test('a trim does not scan the history of other keys again, and a compaction still frees it', () => {
  const store = new Store()
  for (let i = 0; i < 100_000; i++) store.put({ key: bytes(`k${i % 10}`), value: bytes('v') })
  const stepsOfTrim = (): number => {
    store.put({ key: bytes('m/x'), value: bytes('v') })
    store.maybeTrim(bytes('m/'), store.revision)
    let steps = 1
    while (store.compactStep(500)) steps++
    return steps
  }
  const first = stepsOfTrim()
  expect(stepsOfTrim()).toBeLessThan(first / 10)
  const { usedBytes } = store
  store.compact(store.revision)
  while (store.compactStep(500));
  expect(store.usedBytes).toBeLessThan(usedBytes / 10)
})
