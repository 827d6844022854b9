// Counts the writes that a program has begun, so that `close` can wait for them. It does not wait
// for later ones, or a program that writes in a loop could never close. They count all the same,
// because an instance goes on serving after a signal, and its `close` then waits once more.

import { invariant } from '../../../lib/assert.ts'
import type { Timers } from '../../../lib/clock.ts'
import { isTransient } from './failures.ts'
import { BACKLOG_MS_MAX } from './queue-timeouts.ts'

/** The wait ends once no write has ended in such a period, which is longer than an election. */
const PERIOD_MS = 3000

export class UnfinishedWrites {
  readonly #timers: Timers
  #count = 0
  /** Each call of `finish` begins an epoch. The next three counts are of the earlier epochs' writes. */
  #epoch = 0
  #awaitedCount = 0
  #completedCount = 0
  #failedCount = 0
  #finishing: Promise<number> | undefined
  /** This is set during a wait. */
  #onNone: (() => void) | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Returns the write's epoch, which must be passed to `end`. */
  begin(): number {
    this.#count++
    return this.#epoch
  }

  end(epoch: number, error?: unknown): void {
    if (--this.#count < 0) invariant(false, 'a write has ended twice')
    if (epoch === this.#epoch) return
    if (isTransient(error)) this.#failedCount++
    else this.#completedCount++
    if (--this.#awaitedCount === 0) this.#onNone?.()
  }

  /** Counts an operation that makes its writes later, or outside the queue. */
  track<T>(operation: Promise<T>): Promise<T> {
    const epoch = this.begin()
    return operation.then(
      (result) => {
        this.end(epoch)
        return result
      },
      (error: unknown) => {
        this.end(epoch, error)
        throw error
      },
    )
  }

  /** Resolves with the number of writes that were given up. Returns undefined if none is under way. */
  finish(): Promise<number> | undefined {
    if (this.#count === 0) return undefined
    // New writes join a running wait. Writes that were given up get no second wait by themselves.
    if (this.#count > this.#awaitedCount && this.#onNone === undefined) this.#finishing = undefined
    this.#epoch++
    this.#awaitedCount = this.#count
    return (this.#finishing ??= this.#wait())
  }

  /** Waits as `finish` does, for a program that may go on writing afterwards. */
  async drain(): Promise<void> {
    await this.finish()
    this.#finishing = undefined
  }

  async #wait(): Promise<number> {
    this.#failedCount = 0
    for (let waitedMs = 0; waitedMs < BACKLOG_MS_MAX; waitedMs += PERIOD_MS) {
      const before = this.#completedCount
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onNone = resolve
      const timer = this.#timers.after(PERIOD_MS, resolve)
      await promise
      timer.cancel()
      if (this.#awaitedCount === 0 || this.#completedCount === before) break
    }
    this.#onNone = undefined
    return this.#awaitedCount + this.#failedCount
  }
}
