// Turns elapsed monotonic time into ticks of the core. The process may have been suspended, or its
// event loop blocked, for any length of time. Missed ticks are delivered before the next input is
// handled, so that a suspended leader notices the gap before it acts as leader again
// (docs/testing.md, F6, F7).

import type { Clock, TimerHandle, Timers } from '../../../../../lib/clock.ts'

export class Ticker {
  readonly #clock: Clock
  readonly #tickMs: number
  readonly #followerTicksMax: number
  readonly #onLeaderTicks: ((ticks: number) => void) | undefined
  #lastMs: number
  #timer: TimerHandle | undefined
  /** While ticks are held, this is the most that will be due at the release. */
  #heldMax: number | undefined
  #held = 0
  #ahead = 0

  /**
   * `options.followerTicksMax` is the most missed ticks that a follower gets at once. It is less
   * than an election timeout, so that the heartbeats in its sockets are read before it campaigns.
   */
  constructor(options: {
    clock: Clock
    tickMs: number
    followerTicksMax: number
    onLeaderTicks?: (ticks: number) => void
  }) {
    this.#onLeaderTicks = options.onLeaderTicks
    this.#clock = options.clock
    this.#tickMs = options.tickMs
    this.#followerTicksMax = options.followerTicksMax
    this.#lastMs = options.clock.monotonicMs()
  }

  /** Milliseconds since a tick was last due. */
  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#lastMs
  }

  start(timers: Timers, onTick: () => void): void {
    this.#lastMs = this.#clock.monotonicMs()
    this.#timer = timers.every(this.#tickMs, onTick)
  }

  /** No tick is due until `release`. Then the missed ticks are due, up to `ticksMax`. */
  hold(ticksMax: number): void {
    this.#heldMax = ticksMax
  }

  release(): void {
    this.#heldMax = undefined
  }

  /** Makes this many ticks due at once. It has no effect on a leader, or while ticks are held. */
  skipAhead(ticks: number): void {
    this.#ahead = ticks
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Returns the whole ticks since the last call, which is 0 if less than one has passed. */
  due(leads: boolean): number {
    if (this.#ahead > 0) {
      const ahead = this.#ahead
      this.#ahead = 0
      this.#held = 0
      if (!leads && this.#heldMax === undefined) return ahead
    }
    const ticks = Math.floor((this.#clock.monotonicMs() - this.#lastMs) / this.#tickMs)
    if (ticks <= 0) return 0
    this.#lastMs += ticks * this.#tickMs
    if (this.#heldMax !== undefined) {
      this.#held = Math.min(this.#held + ticks, this.#heldMax)
      return 0
    }
    const held = this.#held
    this.#held = 0
    if (leads) this.#onLeaderTicks?.(ticks)
    return leads ? ticks : held + Math.min(ticks, this.#followerTicksMax)
  }
}
