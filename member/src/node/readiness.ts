// Whether a linearizable read of this member was answered lately. One small read a second in the background, and one at
// once when something has changed: a probe is answered from memory, however many ask.

import type { Clock, TimerHandle, Timers } from '../../../lib/clock.ts'

interface ReadinessOptions {
  /** One linearizable read. */
  readonly read: (timeoutMs: number) => Promise<unknown>
  readonly clock: Clock
  readonly timers: Timers
  readonly periodMs: number
  /** How long an answer counts, from when it was asked for. */
  readonly freshMs: number
  /** It became fresh, or stale. */
  readonly onChange: () => void
}

export class Readiness {
  readonly #options: ReadinessOptions
  #timer: TimerHandle | undefined
  #isProbing = false
  #confirmedAtMs: number | undefined
  #wasFresh = false

  constructor(options: ReadinessOptions) {
    this.#options = options
  }

  get isFresh(): boolean {
    const { clock, freshMs } = this.#options
    const at = this.#confirmedAtMs
    return at !== undefined && clock.monotonicMs() - at <= freshMs
  }

  start(): void {
    const { timers, periodMs, onChange } = this.#options
    this.#timer = timers.every(periodMs, () => {
      this.wake()
      // What else readiness depends on may have changed without a sound.
      onChange()
    })
    this.wake()
  }

  /** What was confirmed says nothing about a member that starts later. */
  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#confirmedAtMs = undefined
  }

  /** Asks now, unless an answer is awaited. */
  wake(): void {
    this.#notifyIfChanged()
    if (this.#isProbing || this.#timer === undefined) return
    this.#isProbing = true
    void this.#probe()
  }

  async #probe(): Promise<void> {
    const { clock, read, freshMs } = this.#options
    const startedAtMs = clock.monotonicMs()
    try {
      await read(freshMs)
      this.#confirmedAtMs = startedAtMs
    } catch {
      // No leader, overload or a stop: what was confirmed before grows old, and the probe says so.
    }
    this.#isProbing = false
    this.#notifyIfChanged()
  }

  #notifyIfChanged(): void {
    const { isFresh } = this
    if (isFresh === this.#wasFresh) return
    this.#wasFresh = isFresh
    this.#options.onChange()
  }
}
