// The permission check of a lease is exact, and its cost does not grow with the lease's keys.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { LeasedKeys } from '../../../../member/src/store/mvcc/leased-keys.ts'

const LEASE = '0000000000000001'

function check(keys: readonly string[], prefixes: readonly string[]) {
  const leased = new LeasedKeys()
  for (const key of keys) leased.attach({ key: Buffer.from(key), leaseHigh: 0, leaseLow: 1 })
  let questions = 0
  const isCovered = leased.areCovered(LEASE, (key, rangeEnd = key) => {
    questions++
    const bounds = [key, rangeEnd].map((bound) => Buffer.from(bound).toString())
    return prefixes.some((prefix) => bounds.every((bound) => bound.startsWith(prefix)))
  })
  return { isCovered, questions }
}

test('keys under a few prefixes take a few checks, and one stray key is found', () => {
  const prng = new SeededPrng(1)
  const prefixes = ['app/sessions/', 'app/users/', 'zone/']
  const keys = Array.from({ length: 5000 }, () => `${prefixes[prng.next(3)]}${prng.next(1e9)}`)
  expect(check(keys, prefixes)).toEqual({ isCovered: true, questions: 16 })
  for (const stray of ['a', 'app/t', 'b', 'zz']) {
    expect(check(keys.toSpliced(2500, 0, stray), prefixes).isCovered).toBe(false)
  }
})

test('keys under more prefixes than there are spans are checked exactly', () => {
  const prefixes = Array.from({ length: 100 }, (_, i) => `${1000 + i * 7}/`)
  const keys = prefixes.flatMap((prefix) => [`${prefix}a`, `${prefix}b`])
  expect(check(keys, prefixes).isCovered).toBe(true)
  for (const missing of prefixes.keys()) {
    expect(check(keys, prefixes.toSpliced(missing, 1)).isCovered).toBe(false)
  }
})
