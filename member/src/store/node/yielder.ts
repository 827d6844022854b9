// Yields to the event loop during long work that never waits by itself, so that status requests and
// probes are served meanwhile.

import type { Clock, Timers } from '../../../../lib/clock.ts'

/**
 * How long work may hold the event loop. Several such slices fit into the time that a status
 * request may take.
 */
const SLICE_MS = 5

export class Yielder {
  readonly #clock: Clock
  readonly #timers: Timers
  #sinceMs: number

  constructor(clock: Clock, timers: Timers) {
    this.#clock = clock
    this.#timers = timers
    this.#sinceMs = clock.monotonicMs()
  }

  /** Returns a promise to await if the slice is over, and undefined otherwise. */
  pause(): Promise<void> | undefined {
    if (this.#clock.monotonicMs() - this.#sinceMs < SLICE_MS) return undefined
    return new Promise((resolve) => {
      this.#timers.endOfTurn(() => {
        this.#sinceMs = this.#clock.monotonicMs()
        resolve()
      })
    })
  }

  /** Runs the remaining slices of `work`. */
  async finish(work: Iterator<void, void>): Promise<void> {
    while (work.next().done !== true) await this.pause()
  }

  /**
   * Pauses between two steps that each take far longer than a slice. Waiting for the end of one
   * turn is not enough, because that comes before any socket is read again.
   */
  async pauseWholeTurn(): Promise<void> {
    if (this.#clock.monotonicMs() - this.#sinceMs < SLICE_MS) return
    await this.pause()
    await new Promise<void>((resolve) => this.#timers.endOfTurn(resolve))
  }
}
