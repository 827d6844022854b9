// Measures a connection's round-trip time. It times one ping at a time, so a pong counts however
// many periods it takes.

import type { Clock } from '../../../../lib/clock.ts'

export class RoundTrip {
  readonly #clock: Clock
  #timed: { readonly number: number; readonly sentMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  pinged(number: number): void {
    this.#timed ??= { number, sentMs: this.#clock.monotonicMs() }
  }

  /**
   * Returns the milliseconds since the ping, if that ping was timed. A higher number means that the
   * peer skipped the timed one.
   */
  ponged(number: number): number | undefined {
    const timed = this.#timed
    if (timed === undefined || number < timed.number) return undefined
    this.#timed = undefined
    return number === timed.number ? this.#clock.monotonicMs() - timed.sentMs : undefined
  }
}
