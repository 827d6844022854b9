// A clock that leaves out pauses of the process, for timing the disk. An fsync that returns during a SIGSTOP, a VM
// migration or a blocked event loop is only noticed afterwards, and that delay is no fault of the disk.

import type { Clock } from '../../../../../lib/clock.ts'

export class RunningClock implements Clock {
  readonly #clock: Clock
  readonly #stepMsMax: number
  #lastMs: number
  #pausedMs = 0

  /** The caller reads it at every tick. Of a longer gap between two readings, only `stepMsMax` counts. */
  constructor(clock: Clock, stepMsMax: number) {
    this.#clock = clock
    this.#stepMsMax = stepMsMax
    this.#lastMs = clock.monotonicMs()
  }

  monotonicMs(): number {
    const nowMs = this.#clock.monotonicMs()
    this.#pausedMs += Math.max(0, nowMs - this.#lastMs - this.#stepMsMax)
    this.#lastMs = nowMs
    return nowMs - this.#pausedMs
  }

  wallMs(): number {
    return this.#clock.wallMs()
  }
}
