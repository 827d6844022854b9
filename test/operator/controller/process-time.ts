// The clock and timers of one process. A test advances them, pauses them as SIGSTOP would, and sets
// the date.

import type { Clock, TimerHandle, Timers } from '../../../lib/clock.ts'

export class ProcessTime implements Clock, Timers {
  readonly #pending = new Set<{ dueMs: number; callback: () => void }>()
  #nowMs: number
  wallOffsetMs = 0
  isStopped = false

  constructor(nowMs: number) {
    this.#nowMs = nowMs
  }

  monotonicMs(): number {
    return this.#nowMs
  }

  wallMs(): number {
    return 1_700_000_000_000 + this.#nowMs + this.wallOffsetMs
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    const timer = { dueMs: this.#nowMs + delayMs, callback }
    this.#pending.add(timer)
    return { cancel: () => void this.#pending.delete(timer) }
  }

  every(): TimerHandle {
    throw new Error('the election uses no intervals')
  }

  endOfTurn(callback: () => void): void {
    setImmediate(callback)
  }

  /** Time passes; timers fire unless the process is stopped. */
  pass(ms: number): void {
    this.#nowMs += ms
    if (this.isStopped) return
    for (const timer of this.#pending) {
      if (timer.dueMs > this.#nowMs) continue
      this.#pending.delete(timer)
      timer.callback()
    }
  }
}
