// Which simple tokens a member knows, and for how long (X11).

import { expect, test } from 'vitest'
import {
  digestOf,
  SimpleTokens,
  TOKENS_MAX,
} from '../../../../../member/src/store/node/auth/simple-tokens.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const LETTERS = 'abcdefghijklmnop'
const LOGIN = {
  type: 'login',
  caller: { user: 'app', revision: 3 },
  digest: digestOf(LETTERS),
  ttlSeconds: 10,
  term: 2,
} as const
const EMPTY_LOG = { index: 0, term: 0 }

test("a token's TTL counts from its last use, and both its letters and its index must match", () => {
  const clock = new ManualTimers()
  const tokens = new SimpleTokens(clock, EMPTY_LOG)
  tokens.add({ ...LOGIN, index: 7 })
  for (const wrong of ['', '.7', `${LETTERS}.8`, `${LETTERS.toUpperCase()}.7`, `${LETTERS}.7.`]) {
    expect(tokens.use(wrong)).toBeUndefined()
  }
  const after = (ms: number): unknown => {
    clock.advance(ms)
    return tokens.use(`${LETTERS}.7`)
  }
  expect([after(9999), after(9999), after(10_000)]).toEqual([LOGIN.caller, LOGIN.caller, undefined])
})

test.each([
  [{ index: 7, term: 2 }, false],
  [{ index: 8, term: 1 }, false],
  [{ index: 8, term: 2 }, true],
  [{ index: 5, term: 3 }, true],
])('only a login that is newer than the log at the start gives a token: %o', (at, isKnown) => {
  const tokens = new SimpleTokens(new ManualTimers(), { index: 7, term: 2 })
  tokens.add({ ...LOGIN, ...at })
  expect(tokens.use(`${LETTERS}.${at.index}`) !== undefined).toBe(isKnown)
})

test('beyond the bound, the least recently used token is evicted', () => {
  const tokens = new SimpleTokens(new ManualTimers(), EMPTY_LOG)
  for (let index = 1; index <= TOKENS_MAX; index++) tokens.add({ ...LOGIN, index })
  tokens.use(`${LETTERS}.1`)
  tokens.add({ ...LOGIN, index: TOKENS_MAX + 1 })
  const known = [1, 2, 3].map((index) => tokens.use(`${LETTERS}.${index}`) !== undefined)
  expect(known).toEqual([true, false, true])
})
