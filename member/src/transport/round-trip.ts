// Times the pings of one connection, one at a time: so a pong counts however many periods it takes.

import type { Clock } from '../../../lib/clock.ts'

export class RoundTrip {
  readonly #clock: Clock
  #timed: { readonly number: number; readonly sentMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  pinged(number: number): void {
    this.#timed ??= { number, sentMs: this.#clock.monotonicMs() }
  }

  /** Milliseconds since its ping, if that was timed. A later number means that the peer has left that pong out. */
  ponged(number: number): number | undefined {
    const timed = this.#timed
    if (timed === undefined || number < timed.number) return undefined
    this.#timed = undefined
    return number === timed.number ? this.#clock.monotonicMs() - timed.sentMs : undefined
  }
}
