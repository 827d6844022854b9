// Which simple tokens a member knows below feature level 5, and for how long (X11).

import { expect, test } from 'vitest'
import { tokenOf } from '../../../../../member/src/store/apply/auth-convert.ts'
import type { LoginOutcome } from '../../../../../member/src/store/apply/state-machine.ts'
import { TOKENS_MAX } from '../../../../../member/src/store/auth/auth-store.ts'
import {
  digestOf,
  LocalTokens,
  parseToken,
} from '../../../../../member/src/store/node/auth/simple-tokens.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const LETTERS = 'abcdefghijklmnop'
const LOGIN = { digest: digestOf(LETTERS), ttlSeconds: 10 }
const EMPTY_LOG = { index: 0, term: 0 }

function login({ index = 7, term = 2, timeMs = 0 } = {}): LoginOutcome {
  const token = tokenOf(LOGIN, { user: 'app', revision: 3 }, index)
  return { type: 'login', token, isReplicated: false, term, timeMs }
}

function isValid(tokens: LocalTokens, text = `${LETTERS}.7`): boolean {
  const presented = parseToken(text)
  return presented !== undefined && tokens.use(presented)?.user === 'app'
}

test("a token's TTL counts from its last use, and both its letters and its index must match", () => {
  const clock = new ManualTimers()
  const tokens = new LocalTokens(clock, EMPTY_LOG)
  tokens.add(login())
  for (const wrong of ['', '.7', `${LETTERS}.8`, `${LETTERS.toUpperCase()}.7`, `${LETTERS}.7.`]) {
    expect(isValid(tokens, wrong)).toBe(false)
  }
  const after = (ms: number): boolean => {
    clock.advance(ms)
    return isValid(tokens)
  }
  expect([after(9999), after(9999), after(10_000)]).toEqual([true, true, false])
})

test.each([
  [{ index: 7, term: 2 }, false, false],
  [{ index: 8, term: 1 }, false, false],
  [{ index: 8, term: 2 }, true, false],
  [{ index: 8, term: 2 }, false, true],
  [{ index: 5, term: 3 }, false, true],
])(
  'the TTL of a login from before the start or the join counts from its timestamp: %o, %s',
  (at, isNewcomer, isKnown) => {
    const clock = new ManualTimers()
    const tokens = new LocalTokens(clock, { index: 7, term: 2 })
    tokens.add(login({ ...at, timeMs: clock.wallMs() - 9000 }), { isNewcomer })
    clock.advance(1000)
    expect(isValid(tokens, `${LETTERS}.${at.index}`)).toBe(isKnown)
  },
)

test('beyond the bound, the least recently used token is evicted', () => {
  const tokens = new LocalTokens(new ManualTimers(), EMPTY_LOG)
  for (let index = 1; index <= TOKENS_MAX; index++) tokens.add(login({ index }))
  isValid(tokens, `${LETTERS}.1`)
  tokens.add(login({ index: TOKENS_MAX + 1 }))
  const known = [1, 2, 3].map((index) => isValid(tokens, `${LETTERS}.${index}`))
  expect(known).toEqual([true, false, true])
})
