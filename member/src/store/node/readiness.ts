// Tracks whether a linearizable read has recently succeeded at this member. It makes one small read
// a second in the background, and one at once after a change. Probes are answered from memory,
// however many there are.

import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'

interface ReadinessOptions {
  /** Makes one linearizable read. */
  readonly read: (timeoutMs: number) => Promise<unknown>
  readonly clock: Clock
  readonly timers: Timers
  readonly periodMs: number
  /** How long a successful read counts, measured from its start. */
  readonly freshMs: number
  /** Called when `isFresh` changes. */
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
      // The other conditions for readiness may have changed without a notification.
      onChange()
    })
    this.wake()
  }

  /** Forgets the last confirmation, which says nothing about a member that starts later. */
  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#confirmedAtMs = undefined
  }

  /** Starts a read now, unless one is in progress. */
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
      // There is no leader, or the member is overloaded or stopping. The last confirmation goes
      // stale, and the probe reports that.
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
