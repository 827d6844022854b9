// One simulated process of a member, with its clock and timers. The clock may run fast or slow, and
// its wall time may jump. A killed process runs nothing more. A paused one (SIGSTOP) runs
// everything that fell due when it resumes.

import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'
import type { Owner, World } from './world.ts'

/** The wall time at which a run begins. Nothing depends on its value. */
export const EPOCH_MS = Date.UTC(2030, 0, 1)

export interface SimProcessOptions {
  readonly world: World
  /** The speed of the monotonic clock, where 1 is accurate. */
  readonly clockRate: number
  /** How long after its first input a turn of the event loop ends. */
  readonly turnMs: number
}

export class SimProcess implements Clock, Timers, Owner {
  readonly #world: World
  readonly #rate: number
  readonly #turnMs: number
  readonly #bornMs: number
  #isAlive = true
  #isPaused = false
  #wallOffsetMs = 0
  #deferred: (() => void)[] = []
  readonly #onKill = new Set<() => void>()
  /**
   * The number of client requests that wait in this process. A tick may end one at its deadline.
   */
  callCount = 0
  pauseCount = 0

  constructor({ world, clockRate, turnMs }: SimProcessOptions) {
    this.#world = world
    this.#rate = clockRate
    this.#turnMs = turnMs
    this.#bornMs = world.nowMs
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  kill(): void {
    if (!this.#isAlive) return
    this.#isAlive = false
    this.#deferred = []
    for (const onKill of this.#onKill) onKill()
    this.#onKill.clear()
  }

  /** Registers a callback for the end of this process. Returns a function that unregisters it. */
  onKill(callback: () => void): () => void {
    this.#onKill.add(callback)
    return () => this.#onKill.delete(callback)
  }

  pause(): void {
    this.#isPaused = true
    this.pauseCount++
  }

  /** Runs the events that fell due during the pause, in their original order. */
  resume(): void {
    this.#isPaused = false
    const deferred = this.#deferred
    this.#deferred = []
    for (const run of deferred) this.#world.schedule({ delayMs: 0, owner: this, run })
  }

  jumpWallClock(byMs: number): void {
    this.#wallOffsetMs += byMs
  }

  // Owner

  defer(run: () => void): void {
    this.#deferred.push(run)
  }

  // Clock

  monotonicMs(): number {
    return (this.#world.nowMs - this.#bornMs) * this.#rate
  }

  wallMs(): number {
    return EPOCH_MS + this.#world.nowMs + this.#wallOffsetMs
  }

  // Timers

  after(delayMs: number, callback: () => void): TimerHandle {
    const run = (): void => this.#world.act(callback)
    return this.#world.schedule({ delayMs: delayMs / this.#rate, owner: this, run })
  }

  every(periodMs: number, callback: () => void): TimerHandle {
    let isCancelled = false
    const delayMs = periodMs / this.#rate
    // Most ticks have no effect, so a tick does not notify the world. Its effects do that.
    const run = (): void => {
      if (isCancelled) return
      this.#world.schedule({ delayMs, owner: this, run })
      callback()
      if (this.callCount > 0) this.#world.touch()
    }
    this.#world.schedule({ delayMs, owner: this, run })
    return {
      cancel: () => {
        isCancelled = true
      },
    }
  }

  endOfTurn(callback: () => void): void {
    const run = (): void => this.#world.act(callback)
    this.#world.schedule({ delayMs: this.#turnMs, owner: this, run })
  }

  /** Resolves after the delay, unless this process has ended by then. */
  sleep(delayMs: number): Promise<void> {
    return this.#world.sleep(delayMs, this)
  }
}
