// The time of a test cluster: real time plus an offset that the test and the members' threads
// share in memory. It bypasses the globals, which a test runner's fake timers replace.

import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import type { Clock, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { isFakeTimer } from '../../client/end-of-turn.ts'

// Some fake timers replace the functions of node:timers too, so these are kept from the import.
const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate } = timers

export const realTimers: Timers = {
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
  every(periodMs, callback) {
    const timer = setInterval(callback, periodMs)
    return { cancel: () => clearInterval(timer) }
  },
  endOfTurn(callback) {
    setImmediate(callback)
  },
}

/** Throws CONFIG_INVALID if the import came too late to get the real timers. */
export function mustHaveRealTimers(): void {
  if (!isFakeTimer(setTimeout)) return
  const message =
    'fake timers were on when raftbase/testing was imported, and a cluster needs real ones: turn them on after the import, for example in beforeEach'
  throw new RaftbaseError('CONFIG_INVALID', message)
}

/** Only the wall clock has the offset. Elections, leases and timeouts use the monotonic clock. */
export class OffsetClock implements Clock {
  readonly memory: SharedArrayBuffer
  readonly #offsetMs: BigInt64Array

  constructor(memory = new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT)) {
    this.memory = memory
    this.#offsetMs = new BigInt64Array(memory)
  }

  monotonicMs(): number {
    return performance.now()
  }

  wallMs(): number {
    const realMs = Math.floor(performance.timeOrigin + performance.now())
    return realMs + Number(Atomics.load(this.#offsetMs, 0))
  }

  move(byMs: number): void {
    Atomics.add(this.#offsetMs, 0, BigInt(byMs))
  }
}
