// Counts the writes that a program has begun, so that `close` can wait for them. It does not wait
// for later ones, or a program that writes in a loop could never close.

import { invariant } from '../../../lib/assert.ts'
import type { Timers } from '../../../lib/clock.ts'
import { isTransient } from './failures.ts'
import { BACKLOG_MS_MAX } from './queue-timeouts.ts'

/** The wait ends once no write has ended in such a period, which is longer than an election. */
const PERIOD_MS = 3000

export class UnfinishedWrites {
  readonly #timers: Timers
  #count = 0
  #failedCount = 0
  #finishing: Promise<number> | undefined
  #onNone: (() => void) | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Returns true if the write is counted, and must be passed to `end`. */
  maybeBegin(): boolean {
    if (this.#finishing === undefined) this.#count++
    return this.#finishing === undefined
  }

  end(error?: unknown): void {
    if (--this.#count < 0) invariant(false, 'a write has ended twice')
    if (this.#finishing !== undefined && isTransient(error)) this.#failedCount++
    if (this.#count === 0) this.#onNone?.()
  }

  /** Counts an operation that makes its writes later, or outside the queue. */
  track<T>(operation: Promise<T>): Promise<T> {
    if (!this.maybeBegin()) return operation
    return operation.then(
      (result) => {
        this.end()
        return result
      },
      (error: unknown) => {
        this.end(error)
        throw error
      },
    )
  }

  /** Resolves with the number of writes that were given up. Returns undefined if none is under way. */
  finish(): Promise<number> | undefined {
    return this.#count === 0 ? undefined : (this.#finishing ??= this.#wait())
  }

  /** Waits as `finish` does, for a program that may go on writing afterwards. */
  async drain(): Promise<void> {
    await this.finish()
    this.#finishing = undefined
    this.#failedCount = 0
  }

  async #wait(): Promise<number> {
    for (let waitedMs = 0; waitedMs < BACKLOG_MS_MAX; waitedMs += PERIOD_MS) {
      const before = this.#count + this.#failedCount
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onNone = resolve
      const timer = this.#timers.after(PERIOD_MS, resolve)
      await promise
      timer.cancel()
      if (this.#count === 0 || this.#count + this.#failedCount === before) break
    }
    const givenUp = this.#count + this.#failedCount
    // An instance goes on serving after a signal, so its `close` may have new writes to wait for.
    if (givenUp === 0) this.#finishing = undefined
    return givenUp
  }
}
