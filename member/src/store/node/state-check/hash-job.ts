// Runs one hash of the state beside the member's other work, and measures what it costs.

import type { Clock, TimerHandle, Timers } from '../../../../../lib/clock.ts'
import type { Slices } from '../../mvcc/store.ts'

/** Slices are short, because a call takes several turns on two members and all members hash at once. */
const SLICE_MS_MIN = 0.25
const SLICE_MS_MAX = 2
const PAUSE_MS = 2
/** A busy member's pauses last longer. Its slices grow with them, so that the hash keeps its pace. */
const SLICE_PER_PAUSE = SLICE_MS_MIN / PAUSE_MS
/** A longer slice means that the process was suspended, which costs no processor time. */
const CHARGED_MS_MAX = 100
/** Resting this many times as long as the work took keeps the average below 2 % of a core. */
const REST_FACTOR = 70

interface HashJobOptions {
  readonly slices: Slices<string>
  readonly clock: Clock
  readonly timers: Timers
  /** While this holds, slices are long and follow each other without a pause. */
  readonly isUrgent: () => boolean
  readonly onHash: (hash: string) => void
  readonly onFailure: (error: unknown) => void
}

export class HashJob {
  readonly #options: HashJobOptions
  #pause: TimerHandle | undefined
  #workedMs = 0
  #sliceEndMs = 0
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
    const earnedMs = isUrgent() ? SLICE_MS_MAX : (startMs - this.#sliceEndMs) * SLICE_PER_PAUSE
    const endMs = startMs + Math.min(SLICE_MS_MAX, Math.max(SLICE_MS_MIN, earnedMs))
    let step = slices.next()
    while (step.done !== true && clock.monotonicMs() < endMs) step = slices.next()
    this.#charge(startMs)
    if (step.done === true) {
      this.#isRunning = false
      onHash(step.value)
    } else if (isUrgent()) timers.endOfTurn(this.#resume)
    else this.#pause = timers.after(PAUSE_MS, this.#resume)
  }

  #charge(startMs: number): void {
    this.#sliceEndMs = this.#options.clock.monotonicMs()
    this.#workedMs += Math.min(CHARGED_MS_MAX, this.#sliceEndMs - startMs)
  }
}
