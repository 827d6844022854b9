// Which simple tokens a member knows, and for how long (X11).

import { expect, test } from 'vitest'
import { digestOf, SimpleTokens, TOKENS_MAX } from '../../../member/src/node/auth/simple-tokens.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

const LETTERS = 'abcdefghijklmnop'
const LOGIN = {
  type: 'login',
  caller: { user: 'app', revision: 3 },
  digest: digestOf(LETTERS),
  ttlSeconds: 10,
} as const

test('a token lasts from its last use, and needs its letters and its index', () => {
  const clock = new ManualTimers()
  const tokens = new SimpleTokens(clock, 0)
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

test('a login that was in the log before the start gives no token', () => {
  const tokens = new SimpleTokens(new ManualTimers(), 7)
  for (const index of [7, 8]) tokens.add({ ...LOGIN, index })
  expect([tokens.use(`${LETTERS}.7`), tokens.use(`${LETTERS}.8`)]).toEqual([
    undefined,
    LOGIN.caller,
  ])
})

test('beyond the bound the token that was unused for longest is forgotten', () => {
  const tokens = new SimpleTokens(new ManualTimers(), 0)
  for (let index = 1; index <= TOKENS_MAX; index++) tokens.add({ ...LOGIN, index })
  tokens.use(`${LETTERS}.1`)
  tokens.add({ ...LOGIN, index: TOKENS_MAX + 1 })
  const known = [1, 2, 3].map((index) => tokens.use(`${LETTERS}.${index}`) !== undefined)
  expect(known).toEqual([true, false, true])
})
