// Compares the union of permissions with a model that checks key by key.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  Coverage,
  isValidRange,
  type KeyRange,
} from '../../../../member/src/store/auth/permissions.ts'

const LETTERS = ['\0', 'a', 'b']

function wordsUpTo(length: number): string[] {
  if (length === 1) return LETTERS
  return [...LETTERS, ...wordsUpTo(length - 1).flatMap((word) => LETTERS.map((one) => word + one))]
}

/** Ranges are bounded by the short words. The long words fill every gap between them. */
const [BOUNDS, KEYS] = [wordsUpTo(2), wordsUpTo(3)]

function has({ key, rangeEnd = new Uint8Array(0) }: KeyRange, one: string): boolean {
  const [from, to] = [Buffer.from(key).toString(), Buffer.from(rangeEnd).toString()]
  if (to === '') return one === from
  return from <= one && (to === '\0' || one < to)
}

test('a range is covered exactly if each of its keys is in some permission (X10)', () => {
  const prng = new SeededPrng(1)
  const bound = (): Buffer => Buffer.from(BOUNDS[prng.next(BOUNDS.length)]!)
  const ranges = (count: number) =>
    Array.from({ length: count }, () => {
      const rangeEnd = prng.next(3) === 0 ? Buffer.alloc(0) : bound()
      return { type: 'read', key: bound(), rangeEnd } as const
    }).filter(isValidRange)
  const results = new Set<boolean>()
  for (let round = 0; round < 500; round++) {
    const permissions = ranges(prng.next(10))
    const coverage = new Coverage(permissions)
    const covered = new Set(KEYS.filter((key) => permissions.some((one) => has(one, key))))
    const queries = ranges(20)
    const expected = queries.map((range) =>
      KEYS.every((key) => !has(range, key) || covered.has(key)),
    )
    expect([round, queries.map((range) => coverage.covers(range))]).toEqual([round, expected])
    for (const result of expected) results.add(result)
  }
  expect(results.size).toBe(2)
})
