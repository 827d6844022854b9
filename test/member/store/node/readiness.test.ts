// Readiness requires a recent successful linearizable read. An old one is not enough.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Readiness } from '../../../../member/src/store/node/readiness.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const PERIOD_MS = 1000
const FRESH_MS = 3000

function scene() {
  const timers = new ManualTimers()
  const asked: { readonly timeoutMs: number; answer(): void; fail(error: Error): void }[] = []
  const told: boolean[] = []
  const readiness = new Readiness({
    read: (timeoutMs) => {
      const read = Promise.withResolvers<void>()
      asked.push({ timeoutMs, answer: read.resolve, fail: read.reject })
      return read.promise
    },
    clock: timers,
    timers,
    periodMs: PERIOD_MS,
    freshMs: FRESH_MS,
    onChange: () => told.push(readiness.isFresh),
  })
  return { timers, asked, told, readiness }
}

test('a successful read counts from its start, and keeps the member ready for a limited time', async () => {
  const { timers, asked, told, readiness } = scene()
  readiness.start()
  timers.advance(PERIOD_MS / 2)
  expect(readiness.isFresh).toBe(false)
  asked[0]!.answer()
  await setImmediate()
  expect([readiness.isFresh, told]).toEqual([true, [true]])
  // No further read succeeds. Only one is in progress at a time.
  timers.advance(FRESH_MS - PERIOD_MS / 2)
  expect([readiness.isFresh, asked.length]).toEqual([true, 2])
  timers.advance(1)
  expect(readiness.isFresh).toBe(false)
  timers.advance(PERIOD_MS)
  expect(told.at(-1)).toBe(false)
  expect(asked[1]!.timeoutMs).toBe(FRESH_MS)
})

test('a failed read does not make the member ready, and another read follows', async () => {
  const { timers, asked, told, readiness } = scene()
  readiness.start()
  asked[0]!.fail(new Error('no leader'))
  await setImmediate()
  expect([readiness.isFresh, asked.length]).toEqual([false, 1])
  readiness.wake()
  expect(asked).toHaveLength(2)
  asked[1]!.answer()
  await setImmediate()
  readiness.wake()
  expect(told).toEqual([true])
  // Other conditions may have changed, so listeners are notified periodically.
  timers.advance(2 * PERIOD_MS)
  expect([told, asked.length]).toEqual([[true, true, true], 3])
})

test('a confirmation from before a stop does not count for the next member', async () => {
  const { timers, asked, readiness } = scene()
  readiness.start()
  asked[0]!.answer()
  await setImmediate()
  readiness.stop()
  readiness.wake()
  timers.advance(PERIOD_MS)
  expect([asked.length, timers.count]).toEqual([1, 0])
  readiness.start()
  expect([readiness.isFresh, asked.length]).toEqual([false, 2])
})
