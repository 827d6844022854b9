// Tests canonical JSON, fingerprints, and the parsing of quantities and durations.

import { expect, test } from 'vitest'
import { canonicalJson, fingerprint, isSameJson } from '../../../operator/src/api/canonical.ts'
import { bytesOf, millisecondsOf } from '../../../operator/src/api/quantity.ts'

test('objects are compared by content, not by the order of their fields', () => {
  expect(canonicalJson({ b: [1, { d: 1, c: 2 }], a: undefined })).toBe('{"b":[1,{"c":2,"d":1}]}')
  expect(fingerprint({ a: 1, b: 2 })).toBe(fingerprint({ b: 2, a: 1 }))
  const prints = Array.from({ length: 2000 }, (_, count) => fingerprint({ count }))
  expect(new Set(prints).size).toBe(2000)
  expect(prints.every((print) => /^[0-9a-f]{16}$/.test(print))).toBe(true)
})

const MANY_FIELDS = Object.fromEntries(
  Array.from({ length: 40 }, (_, i) => [`k${(i * 7) % 40}`, i]),
)

test.each([
  ['ce3bc5d1775b88fc', {}],
  ['f01e58a156df56ac', 'a"b\\c\n'],
  ['49f231fbb9075862', ['Größe', '😀', '\ud800']],
  ['4045be5680c062d7', { b: [1.5, null, undefined, true], a: { c: undefined, 9: 0, 10: -0 } }],
  ['cc3a89e1dae6893f', MANY_FIELDS],
])('fingerprint %s is stable, because stored objects carry fingerprints', (stored, value) => {
  expect(fingerprint(value)).toBe(stored)
})

test('two values are the same exactly when their canonical JSON is', () => {
  const scalars = [undefined, null, Number.NaN, 0, -0, 1, '1', '', false]
  const inner: unknown[] = [
    ...scalars,
    [],
    {},
    [null],
    [undefined],
    { a: 1 },
    { b: 1 },
    { constructor: 1 },
  ]
  const objects = inner.flatMap((a) => [{ a }, { a, b: 1 }, { b: 1, a }, [a], [a, 1]])
  const values = [...inner, ...objects]
  const wrong = values.flatMap((left) =>
    values.flatMap((right) => {
      const isSame = canonicalJson(left) === canonicalJson(right)
      return isSameJson(left, right) === isSame ? [] : [[left, right]]
    }),
  )
  expect(wrong).toEqual([])
})

test.each([
  ['1Gi', 1073741824],
  ['1.5Mi', 1572864],
  ['500m', 1],
  ['1e3', 1000],
  ['2k', 2000],
  [17, 17],
  ['much', undefined],
])('%s is %s bytes', (quantity, bytes) => {
  expect(bytesOf(quantity)).toBe(bytes)
})

test.each([
  ['100ms', 100],
  ['2s', 2000],
  ['1m', undefined],
  ['1.5s', undefined],
])('%s is %s milliseconds', (duration, milliseconds) => {
  expect(millisecondsOf(duration)).toBe(milliseconds)
})
