// The caches of passwords and tokens never return a result that is no longer true.

import { createSecretKey } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { Jwt } from '../../../../member/src/server/login/jwt.ts'
import { BcryptPasswords } from '../../../../member/src/server/login/passwords.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const TIMEOUT_MS = 20_000

function scene() {
  const timers = new ManualTimers()
  const passwords = new BcryptPasswords({ cost: 4, timers })
  onTestFinished(() => passwords.close())
  return { timers, passwords }
}

test('a password that was right for one hash is not right for the next', async () => {
  const { passwords } = scene()
  const [before, after] = [
    await passwords.hash('a', TIMEOUT_MS),
    await passwords.hash('b', TIMEOUT_MS),
  ]
  const answers: boolean[] = []
  for (const hash of [before, after, undefined, before]) {
    answers.push(await passwords.matches('a', hash, TIMEOUT_MS))
  }
  expect(answers).toEqual([true, false, false, true])
})

test('a check that timed out is repeated, and its result goes to no other caller', async () => {
  const { timers, passwords } = scene()
  const hash = await passwords.hash('right', TIMEOUT_MS)
  const late = passwords.matches('right', hash, 1)
  timers.advance(1)
  await expect(late).rejects.toMatchObject({ code: 'TIMEOUT' })
  const checks = ['wrong', 'right'].map((one) => passwords.matches(one, hash, TIMEOUT_MS))
  expect(await Promise.all(checks)).toEqual([false, true])
})

test('tokens of one second keep their own user and revision, and later ones expire later', async () => {
  const clock = new ManualTimers()
  const jwt = new Jwt({ method: 'HS256', ttlMs: 10_000, key: createSecretKey(Buffer.of(1)), clock })
  const callers = [
    { user: 'a', revision: 1 },
    { user: 'b', revision: 1 },
    { user: 'a', revision: 2 },
  ]
  for (let round = 0; round < 2; round++) {
    for (const caller of callers) {
      const token = (await jwt.sign(caller))!
      expect(await jwt.verify(token)).toMatchObject({ caller, expiresMs: clock.wallMs() + 10_000 })
      expect(await jwt.verify(token.replace(/[^.]+$/, 'AAAA'))).toBeUndefined()
    }
    clock.advance(10_000)
  }
})
