// How often long work yields to the event loop.

import { stat } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { type Clock, systemTimers, type Timers } from '../../../../lib/clock.ts'
import { Yielder } from '../../../../member/src/store/node/yielder.ts'

/** Every reading of this clock counts as a millisecond of work. */
class WorkingClock implements Clock, Timers {
  nowMs = 0
  turns = 0

  monotonicMs(): number {
    return this.nowMs++
  }

  wallMs(): number {
    return this.nowMs
  }

  after(): never {
    throw new Error('no timer is needed')
  }

  every(): never {
    throw new Error('no timer is needed')
  }

  endOfTurn(callback: () => void): void {
    this.turns++
    queueMicrotask(callback)
  }
}

test('a slice of work ends after five milliseconds, and the next begins with the next turn', async () => {
  const clock = new WorkingClock()
  const yielder = new Yielder(clock, clock)
  let pauses = 0
  for (let i = 0; i < 1000; i++) {
    const pause = yielder.pause()
    if (pause === undefined) continue
    pauses++
    await pause
  }
  expect(pauses).toBe(clock.turns)
  // A slice takes five clock readings, and one more at its end.
  expect(pauses).toBeGreaterThanOrEqual(1000 / 6 - 1)
  expect(pauses).toBeLessThanOrEqual(1000 / 5)
})

test('work that takes no time is never interrupted', () => {
  const clock = new WorkingClock()
  const yielder = new Yielder({ monotonicMs: () => 7, wallMs: () => 7 }, clock)
  for (let i = 0; i < 1000; i++) expect(yielder.pause()).toBeUndefined()
  expect(clock.turns).toBe(0)
})

test('a pause of a whole turn that begins in a disk callback ends in a later turn', async () => {
  const clock = new WorkingClock()
  const yielder = new Yielder(clock, systemTimers)
  await stat(import.meta.filename)
  clock.nowMs += 20
  let turns = 0
  setImmediate(() => {
    turns++
    setImmediate(() => turns++)
  })
  await yielder.pauseWholeTurn()
  expect(turns).toBe(2)
})
