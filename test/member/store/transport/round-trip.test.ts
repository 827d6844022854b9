// Tests the measurement of a peer's round-trip time.

import { expect, test } from 'vitest'
import { RoundTrip } from '../../../../member/src/store/transport/round-trip.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

test('a pong is timed from its own ping however late it is, and a missing one does not stop the timing', () => {
  const clock = new ManualTimers()
  const trip = new RoundTrip(clock)
  const ping = (...numbers: readonly number[]): void => {
    for (const number of numbers) {
      trip.pinged(number)
      clock.advance(500)
    }
  }
  ping(0, 1, 2)
  expect(trip.ponged(0)).toBe(1500)
  ping(3)
  expect([1, 2, 3].map((number) => trip.ponged(number))).toEqual([undefined, undefined, 500])
  ping(4, 5)
  expect(trip.ponged(5)).toBeUndefined()
  ping(6)
  expect(trip.ponged(6)).toBe(500)
})
