// Tests how typed values are parsed.

import { describe, expect, test } from 'vitest'
import {
  parseLeniently,
  parseBoolean,
  parseBytes,
  parseDuration,
  parseInteger,
  splitList,
  unwrap,
  whyNoPath,
} from '../../../lib/config/typed-text.ts'

test.each([
  ['  n1\r\n', 'n1'],
  ['"n1"', 'n1'],
  [` '“n1”' `, 'n1'],
  ['\uFEFFn1\u00A0\u200B', 'n1'],
  ['"a","b"', '"a","b"'],
  ['"a', '"a'],
  ['"', '"'],
  ['it’s', 'it’s'],
])('unwrap strips only the surrounding spaces and quotes of %j', (text, value) => {
  expect(unwrap(text)).toBe(value)
})

test('a list drops empty items and unwraps the others', () => {
  expect(splitList(' a, "b" ,,\n c,')).toEqual(['a', 'b', 'c'])
  expect(splitList(',')).toEqual([])
})

test('a trailing comment is distinguished from an invalid value', () => {
  expect(parseLeniently('1024 # 1 KiB', parseBytes)).toEqual({
    ok: false,
    reason: 'has a comment in it, which counts as a part of the value: remove it',
  })
  expect(parseLeniently('much # 1 KiB', parseBytes)).toEqual(parseBytes('much # 1 KiB'))
  expect(parseLeniently('# 1 KiB', parseBytes)).toEqual(parseBytes('# 1 KiB'))
})

test.each([
  ['~/data', 'has ~, which only a shell expands: write the path itself'],
  ['/data/$(POD_NAME)', 'has $(POD_NAME), which was not expanded: write the path itself'],
  ['file:///data', 'has file:, with which a URL begins: write the path itself'],
  ['/data # the big disk', 'has a comment in it: write the path itself'],
  ['"/data', 'has a quote at one end only: write the path itself'],
  ['/data/50% full/$/a#b~', undefined],
])('%s as a path', (text, reason) => {
  expect(whyNoPath(text)).toBe(reason)
})

describe.each<[string, (text: string) => unknown, readonly (readonly [string, unknown])[]]>([
  [
    'an amount of bytes',
    parseBytes,
    [
      ['1024', 1024],
      ['2Gi', 2 ** 31],
      ['2 gib', 2 ** 31],
      ['0.5KiB', 512],
      ['100B', 100],
      ['2G', 'can mean 2000000000 or 2147483648 bytes: write 2000000000, or 2Gi for 2147483648'],
      ['0.0001KiB', 'is not a whole number of bytes'],
      ['2Gib/s', 'is not an integer'],
    ],
  ],
  [
    'a duration',
    parseDuration,
    [
      ['1h30m', 5_400_000],
      ['1 h 30 min', 5_400_000],
      ['500 MS', 500],
      ['1w', 604_800_000],
      ['10 Seconds', 10_000],
      ['5M', 'has the unknown unit M'],
      ['10', 'has no unit: write 10s for seconds or 10ms for milliseconds'],
      ['soon', 'is not a duration'],
    ],
  ],
  [
    'a word for yes or no',
    parseBoolean,
    [
      ['TRUE', true],
      ['Off', false],
      ['maybe', 'is neither true nor false'],
    ],
  ],
  [
    'a whole number',
    parseInteger,
    [
      ['1_000_000', 1_000_000],
      ['1_00', 'is not an integer'],
      ['1,5', 'is not an integer'],
    ],
  ],
])('%s', (_, parse, cases) => {
  test.each(cases)('%s', (text, expected) => {
    const isRefused = typeof expected === 'string'
    expect(parse(text)).toEqual(
      isRefused ? { ok: false, reason: expected } : { ok: true, value: expected },
    )
  })
})
