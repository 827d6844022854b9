// Tests the comparison of a live object with the desired one, which decides whether the operator
// writes the object again.

import { describe, expect, test } from 'vitest'
import {
  describeDifferences,
  differences,
  includes,
  storedOf,
} from '../../../operator/src/api/differences.ts'

describe('a live object includes the desired one', () => {
  test.each<[string, unknown, unknown]>([
    ['with extra fields', { a: 1, b: 2 }, { a: 1 }],
    ['with defaults inside of list items', [{ name: 'x', p: 1, q: 2 }], [{ name: 'x', p: 1 }]],
    ['with list items in another order', [{ name: 'y' }, { name: 'x' }], [{ name: 'x' }]],
    [
      'with a quantity in another notation',
      { requests: { cpu: '1', memory: '1Gi' } },
      { requests: { cpu: '1000m', memory: '1024Mi' } },
    ],
    ['with a quantity that was a number', { limits: { cpu: '2' } }, { limits: { cpu: 2 } }],
    ['when nothing is wanted of a field', { a: 1 }, { b: undefined }],
    ['without empty fields', { a: 1 }, { a: 1, b: [], c: {}, d: '', e: { f: [] }, g: null }],
    ['without an empty value in a list', [{ key: 'a' }], [{ key: 'a', value: '' }]],
    [
      'with several items of one key',
      [
        { key: 'a', effect: 'NoSchedule' },
        { key: 'a', effect: 'NoExecute' },
      ],
      [
        { key: 'a', effect: 'NoSchedule' },
        { key: 'a', effect: 'NoExecute' },
      ],
    ],
    ['with a fraction in thousandths', { limits: { cpu: '700m' } }, { limits: { cpu: '0.7' } }],
    [
      'with the largest amount',
      { limits: { x: '9223372036854775807' } },
      { limits: { x: '1e30' } },
    ],
  ])('%s', (_what, live, desired) => {
    expect(includes(live, desired)).toBe(true)
  })
})

describe('a live object differs from the desired one', () => {
  test.each<[string, unknown, unknown]>([
    ['with another value', { a: 1 }, { a: 2 }],
    ['with a text that only looks alike', { a: 'x1' }, { a: 'x2' }],
    ['without a field', {}, { a: 1 }],
    ['without an item', [{ name: 'x' }], [{ name: 'x' }, { name: 'y' }]],
    ['with a shorter list of texts', ['a'], ['a', 'b']],
    ['with another order of arguments', ['a', 'b'], ['b', 'a']],
    ['with another quantity', { limits: { cpu: '1' } }, { limits: { cpu: '1001m' } }],
    ['with a switch the other way', { on: true }, { on: false }],
    ['with a list where an object is wanted', [], { a: 1 }],
    ['with something where nothing is wanted', { a: 'x' }, { a: '' }],
    ['with another text that reads as the same amount', { note: '1' }, { note: '1.0' }],
    [
      'with another of several items of one key',
      [{ key: 'a', effect: 'NoSchedule' }, { key: 'a' }],
      [
        { key: 'a', effect: 'NoSchedule' },
        { key: 'a', effect: 'NoExecute' },
      ],
    ],
  ])('%s', (_what, live, desired) => {
    expect(includes(live, desired)).toBe(false)
  })
})

test('differences are described by field path', () => {
  const live = { spec: { list: [{ name: 'x', image: 'a' }], replicas: 5 }, notes: { 'a.b/c': '1' } }
  const desired = {
    spec: { list: [{ name: 'x', image: 'b' }], replicas: 3 },
    notes: { 'a.b/c': '2' },
  }
  expect(describeDifferences(differences(live, desired))).toBe(
    'spec.list[x].image is a instead of b, spec.replicas is 5 instead of 3, notes[a.b/c] is 1 instead of 2',
  )
  const many = differences({}, Object.fromEntries(['a', 'b', 'c', 'd', 'e'].map((key) => [key, 1])))
  expect(describeDifferences(many)).toMatch(/^a is absent instead of 1, .*, 2 more$/)
})

test('an object matches the stored result of a write until one of the written fields changes', () => {
  const written = { image: 'a', list: [{ key: 'a' }, { key: 'b' }], gone: 'x', empty: '', on: true }
  const stored = { image: 'mirror/a', list: [{ key: 'a' }], on: true, beside: 1 }
  const known = storedOf(stored, written)
  expect(includes(stored, known)).toBe(true)
  expect(includes({ ...stored, beside: 2 }, known)).toBe(true)
  for (const change of [
    { image: 'a' },
    { gone: 'x' },
    { gone: 'y' },
    { empty: 'x' },
    { list: [] },
  ]) {
    expect([change, includes({ ...stored, ...change }, known)]).toEqual([change, false])
  }
})
