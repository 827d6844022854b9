// The core's ticks follow the elapsed time, however irregularly the ticker is polled
// (docs/testing.md, F6, F7).

import { expect, test } from 'vitest'
import { Ticker } from '../../../../../member/src/store/node/loop/ticker.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

const TICK_MS = 10

function scene() {
  const clock = new ManualTimers()
  const ticker = new Ticker({ clock, tickMs: TICK_MS, followerTicksMax: 5 })
  /** Advances the clock, and returns the ticks that are due. */
  const after = (ms: number, leads = false): number => {
    clock.advance(ms)
    return ticker.due(leads)
  }
  return { clock, ticker, after }
}

test('no fraction of a tick is lost between two polls', () => {
  const { after } = scene()
  expect([9, 1, 0, 15, 4, 1, 19, 1].map((ms) => after(ms))).toEqual([0, 1, 0, 1, 0, 1, 1, 1])
})

test('after a pause a leader sees all the time that has passed, and a follower too little to campaign', () => {
  const { after } = scene()
  expect([after(1000, true), after(1000), after(TICK_MS)]).toEqual([100, 5, 1])
})

test('held ticks are due once at the release, up to the given limit', () => {
  const { ticker, after } = scene()
  ticker.hold(20)
  expect([after(150), after(1000)]).toEqual([0, 0])
  ticker.release()
  expect([after(TICK_MS), after(TICK_MS)]).toEqual([21, 1])
})

test('the ticker runs until it is stopped, and reports the age of its last tick', () => {
  const { clock, ticker } = scene()
  clock.advance(500)
  let count = 0
  ticker.start(clock, () => void (count += ticker.due(true)))
  clock.advance(10 * TICK_MS + 3)
  expect([count, ticker.ageMs]).toEqual([10, 3])
  ticker.stop()
  clock.advance(100)
  expect([count, clock.count]).toEqual([10, 0])
})
