// The largest prefixes and the versions of a key, compared with naive counts.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { atOnce } from '../../../../member/src/store/mvcc/slices.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'

const bytes = (text: string) => Buffer.from(text)
const many = (count: number, name: (i: number) => string) =>
  Array.from({ length: count }, (_, i) => name(i))
const measure = (store: Store, prefix = '', slice = 7) =>
  atOnce(store.measurePrefixes(bytes(prefix), slice))

function storeOf(keys: readonly string[]): Store {
  const store = new Store()
  for (const key of keys) store.put({ key: bytes(key), value: bytes('value') })
  return store
}

const KUBERNETES = [
  ...many(
    300,
    (i) => `/registry/pods/${['kube-system', 'kube-system', 'kube-public'][i % 3]}/p-${i}`,
  ),
  ...many(40, (i) => `/registry/podtemplates/ns${i}/t`),
  ...many(20, (i) => `/registry/minions/node-${i}`),
  'compact_rev_key',
]

test.each([
  [
    'Kubernetes',
    KUBERNETES,
    '',
    '/registry/pods/* /registry/podtemplates/* /registry/minions/* compact_rev_key',
  ],
  [
    'one resource',
    KUBERNETES,
    '/registry/pods',
    '/registry/pods/kube-system/* /registry/pods/kube-public/*',
  ],
  [
    'punctuation',
    [...many(90, (i) => `session:${i}`), ...many(50, (i) => `stock_${i}`)],
    '',
    'session:* stock_*',
  ],
  [
    'no separator',
    [...many(90, (i) => `user${i}`), ...many(50, (i) => `order${i}`)],
    '',
    'user* order*',
  ],
  ['numbered folders', [...many(90, (i) => `jobs/${i}/state`), 'motto'], '', 'jobs/* motto'],
  [
    'a shared first byte',
    [...many(90, (i) => `é${i}`), ...many(50, (i) => `è${i}`), 'a'],
    '',
    'é* è* a',
  ],
  ['a key that begins others', ['a', 'a/1', 'a/2'], '', 'a/* a'],
  ['very long keys', many(3, (i) => 'k'.repeat(300) + i), '', `${'k'.repeat(256)}*`],
  ['no key', ['a'], 'b', ''],
])('keys are grouped as a person would group them: %s', (_, keys, prefix, expected) => {
  const groups = measure(storeOf(keys), prefix).groups(10)
  const names = groups.map(
    ({ label, isKey }) => `${Buffer.from(label, 'latin1').toString()}${isKey ? '' : '*'}`,
  )
  expect(names.join(' ')).toBe(expected)
})

test('one key with a long history stands out among thousands, and takes many slices', () => {
  const store = storeOf([...many(5000, (i) => `id${i}`), ...many(500, () => 'id3141')])
  expect(measure(store).groups(20)).toContainEqual(
    expect.objectContaining({ label: 'id3141', isKey: true }),
  )
  expect(measure(store, '', 512).total).toMatchObject({ count: 5000, weight: store.usedBytes })
  expect([...store.measurePrefixes(bytes('id3141'), 10)].length).toBeGreaterThanOrEqual(50)
})

test.each([1, 2, 3])(
  'groups are exact and disjoint, whatever compaction has swept (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const store = new Store()
    const live = new Set<string>()
    for (let i = 0; i < 1500; i++) {
      const key = many(1 + prng.next(5), () => 'ab/:'[prng.next(4)]!).join('')
      if (prng.next(3) === 0 && live.delete(key)) store.delete({ key: bytes(key) })
      else {
        live.add(key)
        store.put({ key: bytes(key), value: new Uint8Array(prng.next(50)) })
      }
    }
    const tree = measure(store)
    expect(tree.total).toMatchObject({ weight: store.usedBytes, count: live.size })
    for (const { label, isKey, count, weight } of tree.groups(100)) {
      const inside = [...live].filter((key) => (isKey ? key === label : key.startsWith(label)))
      expect(inside.filter((key) => live.delete(key))).toHaveLength(count)
      expect(isKey || measure(store, label).total.weight === weight).toBe(true)
    }
    store.compact(1000)
    const before = measure(store).total
    const scan = store.measurePrefixes(bytes(''), 3)
    let step = scan.next()
    for (; step.done !== true; step = scan.next()) store.compactStep(30)
    expect(store.isSwept).toBe(true)
    expect(step.value.total).toEqual(before)
  },
)

test('versions span deletions, are paged by count and bytes, and end at a compaction or trim', () => {
  const store = storeOf(['a', 'a', 'b'])
  const key = bytes('a')
  store.delete({ key })
  store.put({ key, value: key })
  const page = (wanted = {}) => {
    const { kvs, next, compactRevision } = store.versions({
      key,
      revision: Infinity,
      limit: 9,
      bytesMax: 99,
      ...wanted,
    })
    return [kvs.map((kv) => `${kv.modRevision}:${kv.version}`).join(' '), next, compactRevision]
  }
  expect(page()).toEqual(['6:1 5:0 3:2 2:1', undefined, 0])
  expect(page({ limit: 2 })).toEqual(['6:1 5:0', 3, 0])
  expect(page({ revision: 4, bytesMax: 1 })).toEqual(['3:2', 2, 0])
  store.compact(4)
  expect(page()).toEqual(['6:1 5:0 3:2', undefined, 4])
  store.maybeTrim(key, 6)
  expect(page()).toEqual(['6:1', undefined, 6])
})
