// Tests that pings carry a member's pace, and that those of older releases do not seem to.

import { expect, test } from 'vitest'
import { paceOfPing, pingNumber } from '../../../../member/src/store/transport/ping.ts'
import { RoundTrip } from '../../../../member/src/store/transport/round-trip.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const PACE = { majorityMs: 12.5, isSlow: false, mayLead: false }

test('the counter of an older release carries no pace, even after ten years', () => {
  expect([0, 630_720_000].map((count) => paceOfPing(count))).toEqual([undefined, undefined])
})

test('a large time or count leaves the other fields alone', () => {
  const number = pingNumber(2 ** 40 - 1, { ...PACE, majorityMs: 1e6 })
  expect(paceOfPing(number)).toEqual({ ...PACE, majorityMs: 6553.5 })
})

test('timing continues if the last ping before the sequence wraps gets no pong', () => {
  const clock = new ManualTimers()
  const trip = new RoundTrip(clock)
  trip.pinged(pingNumber(1023, PACE))
  trip.ponged(pingNumber(1024, PACE))
  trip.pinged(pingNumber(1025, PACE))
  clock.advance(7)
  trip.ponged(pingNumber(1025, PACE))
  expect(trip.recentMs).toEqual([7])
})
