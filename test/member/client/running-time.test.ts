// Tests the edges of running time. test/system/sim/paused-program.test.ts tests its effect on calls.

import { expect, test } from 'vitest'
import { PauseMeter, runningTimes } from '../../../member/src/client/running-time.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

function start() {
  const timers = new ManualTimers()
  const pauses = new PauseMeter({
    monotonicMs: () => timers.monotonicMs(),
    after: (delayMs, callback) => timers.after(delayMs, callback),
  })
  const running = runningTimes({ clock: timers, timers, pauses })
  const timeout = { hasFired: false }
  const timer = running.timers.after(2000, () => (timeout.hasFired = true))
  return { timers, running, timeout, timer }
}

test('the clock stands still during a pause, and not only after it', () => {
  const { timers, running } = start()
  timers.advance(1000)
  timers.block(5000)
  expect(running.clock.monotonicMs()).toBe(1100)
  timers.block(5000)
  timers.advance(400)
  expect(running.clock.monotonicMs()).toBe(1500)
})

test('a pause just before the end of a timeout leaves time to read the input', () => {
  const { timers, timeout } = start()
  timers.advance(1999)
  timers.block(5000)
  timers.advance(1)
  expect(timeout.hasFired).toBe(false)
  timers.advance(50)
  expect(timeout.hasFired).toBe(true)
})

test('a timeout ends even if the program pauses in every turn', () => {
  const { timers, timeout } = start()
  for (let turn = 0; turn < 21; turn++) {
    timers.block(3000)
    timers.advance(0)
  }
  expect(timeout.hasFired).toBe(true)
})

test('an idle program has no timer', () => {
  const { timers, timer } = start()
  timer.cancel()
  timers.advance(150)
  expect(timers.count).toBe(0)
})
