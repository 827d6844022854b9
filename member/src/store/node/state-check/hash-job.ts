// Runs one hash of the state beside the member's other work, and measures what it costs.

import type { Clock, TimerHandle, Timers } from '../../../../../lib/clock.ts'
import type { Slices } from '../../mvcc/store.ts'

const SLICE_MS = 2
const PAUSE_MS = 8
/** A longer slice means that the process was suspended, which costs no processor time. */
const CHARGED_MS_MAX = 100
/** Resting this many times as long as the work took keeps the average below 2 % of a core. */
const REST_FACTOR = 70

interface HashJobOptions {
  readonly slices: Slices<string>
  readonly clock: Clock
  readonly timers: Timers
  /** While this holds, slices follow each other without a pause. */
  readonly isUrgent: () => boolean
  readonly onHash: (hash: string) => void
  readonly onFailure: (error: unknown) => void
}

export class HashJob {
  readonly #options: HashJobOptions
  #pause: TimerHandle | undefined
  #workedMs = 0
  #isRunning = true

  /** Takes the first slice at once, because that fixes the state to be hashed. */
  constructor(options: HashJobOptions) {
    this.#options = options
    const startMs = options.clock.monotonicMs()
    options.slices.next()
    this.#charge(startMs)
    options.timers.endOfTurn(this.#resume)
  }

  get isRunning(): boolean {
    return this.#isRunning
  }

  /** The time without hashing that pays for the work done so far. */
  get restMs(): number {
    return Math.ceil(this.#workedMs * REST_FACTOR)
  }

  cancel(): void {
    this.#isRunning = false
    this.#pause?.cancel()
    this.#options.slices.return('')
  }

  readonly #resume = (): void => {
    if (!this.#isRunning) return
    try {
      this.#work()
    } catch (error) {
      this.cancel()
      this.#options.onFailure(error)
    }
  }

  #work(): void {
    const { slices, clock, timers, isUrgent, onHash } = this.#options
    const startMs = clock.monotonicMs()
    let step = slices.next()
    while (step.done !== true && clock.monotonicMs() - startMs < SLICE_MS) step = slices.next()
    this.#charge(startMs)
    if (step.done === true) {
      this.#isRunning = false
      onHash(step.value)
    } else if (isUrgent()) timers.endOfTurn(this.#resume)
    else this.#pause = timers.after(PAUSE_MS, this.#resume)
  }

  #charge(startMs: number): void {
    this.#workedMs += Math.min(CHARGED_MS_MAX, this.#options.clock.monotonicMs() - startMs)
  }
}
