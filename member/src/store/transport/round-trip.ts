// Measures a connection's round-trip time. It times one ping at a time, so a pong counts however
// many periods it takes.

import type { Clock } from '../../../../lib/clock.ts'
import { PING_SEQUENCES } from './ping.ts'

const RECENT_MAX = 16

export class RoundTrip {
  readonly #clock: Clock
  readonly #recentMs: number[] = []
  #timed: { readonly number: number; readonly sentMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** The latest round-trip times, with the oldest first. */
  get recentMs(): readonly number[] {
    return this.#recentMs
  }

  pinged(number: number): void {
    this.#timed ??= { number, sentMs: this.#clock.monotonicMs() }
  }

  /**
   * Returns the milliseconds since the ping, if that ping was timed. A later sequence number means
   * that the peer skipped the timed one.
   */
  ponged(number: number): number | undefined {
    const timed = this.#timed
    if (timed === undefined) return undefined
    const isEarlier = ((number - timed.number) & (PING_SEQUENCES - 1)) >= PING_SEQUENCES / 2
    if (isEarlier) return undefined
    this.#timed = undefined
    if (number !== timed.number) return undefined
    const ms = this.#clock.monotonicMs() - timed.sentMs
    if (this.#recentMs.push(ms) > RECENT_MAX) this.#recentMs.shift()
    return ms
  }
}
