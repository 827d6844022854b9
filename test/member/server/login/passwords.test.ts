// bcrypt in its thread: which passwords match, which job goes first, and the bounds on the queue
// and on time (X11).

import { expect, onTestFinished, test } from 'vitest'
import {
  BcryptPasswords,
  THREAD_TIMEOUT_MS,
  WAITING_MAX,
} from '../../../../member/src/server/login/passwords.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const TIMEOUT_MS = 2 * THREAD_TIMEOUT_MS
/** A check against this hash takes days. */
const ENDLESS = Buffer.from(`$2a$31$${'.'.repeat(53)}`)

function scene() {
  const timers = new ManualTimers()
  const passwords = new BcryptPasswords({ cost: 4, timers })
  onTestFinished(() => passwords.close())
  return { timers, passwords }
}

function codeOf(work: Promise<unknown>): Promise<unknown> {
  return work.catch((error: { code: string }) => error.code)
}

test('a password matches only its own hash, and never an invalid hash', async () => {
  const { passwords } = scene()
  const hash = await passwords.hash('pä\0ss', TIMEOUT_MS)
  expect(Buffer.from(hash).toString()).toMatch(/^\$2b\$04\$.{53}$/)
  expect(await passwords.hash('pä\0ss', TIMEOUT_MS)).not.toEqual(hash)
  const checks = [
    ...['pä\0ss', 'pä', '', 'x'.repeat(1_000_000)].map((one) => [one, hash] as const),
    ...[undefined, new Uint8Array(0), hash.subarray(1)].map((one) => ['pä\0ss', one] as const),
  ]
  const matches = await Promise.all(
    checks.map(([one, of]) => passwords.matches(one, of, TIMEOUT_MS)),
  )
  expect(matches).toEqual(checks.map((_, i) => i === 0))
})

test('behind an endless check the queue is bounded, a cached password passes, and a new hash goes first', async () => {
  const { timers, passwords } = scene()
  const hash = await passwords.hash('right', TIMEOUT_MS)
  await passwords.matches('right', hash, TIMEOUT_MS)
  const endless = codeOf(passwords.matches('any', ENDLESS, TIMEOUT_MS))
  const order: unknown[] = []
  const flood = Array.from({ length: WAITING_MAX }, async (_, i) => {
    order.push(await codeOf(passwords.matches(`wrong ${i}`, hash, i === 0 ? TIMEOUT_MS : 1000)))
  })
  const hashed = passwords.hash('new', TIMEOUT_MS).then(() => order.push('hashed'))
  expect(await codeOf(passwords.matches('one more', hash, TIMEOUT_MS))).toBe('OVERLOADED')
  expect(await passwords.matches('right', hash, TIMEOUT_MS)).toBe(true)
  timers.advance(THREAD_TIMEOUT_MS)
  await Promise.all([...flood, hashed])
  expect(await endless).toBe('TIMEOUT')
  expect(order.slice(-3)).toEqual(['TIMEOUT', 'hashed', false])
})

test('the thread ends when idle and restarts for new work, and closing rejects all waiting jobs', async () => {
  const { timers, passwords } = scene()
  const hash = await passwords.hash('right', TIMEOUT_MS)
  timers.advance(THREAD_TIMEOUT_MS)
  expect(timers.count).toBe(0)
  expect(await passwords.matches('right', hash, TIMEOUT_MS)).toBe(true)
  const waiting = ['a', 'b'].map((one) => codeOf(passwords.matches(one, ENDLESS, TIMEOUT_MS)))
  await passwords.close()
  expect(await Promise.all(waiting)).toEqual(['SHUTTING_DOWN', 'SHUTTING_DOWN'])
  expect(timers.count).toBe(0)
})
