// Delays a client's writes while one of its watches does not know its start revision yet. A write
// that follows the call of `watch` would otherwise be missed if it reached the cluster first.

import type { Timers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'

/** Delays all writes that begin before it is released. */
export interface WriteHold {
  /** The error of the last attempt to start the watch. A write that times out reports it. */
  obstacle: Error | undefined
  isReleased: boolean
  /** Releasing a hold again has no effect. */
  release(): void
}

export class WriteGate {
  readonly #timers: Timers
  /** The unreleased holds by their serial numbers, which lie in [oldest, next). */
  readonly #holds = new Map<number, WriteHold>()
  /** The waiting writes, by the number of the last hold before them. */
  readonly #waiting = new Map<number, Set<() => void>>()
  #oldest = 0
  #next = 0

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get isOpen(): boolean {
    return this.#holds.size === 0
  }

  hold(): WriteHold {
    const number = this.#next++
    const hold: WriteHold = {
      obstacle: undefined,
      isReleased: false,
      release: () => {
        hold.isReleased = true
        this.#holds.delete(number)
        for (; this.#oldest < this.#next && !this.#holds.has(this.#oldest); this.#oldest++) {
          for (const wake of this.#waiting.get(this.#oldest) ?? []) wake()
        }
      },
    }
    this.#holds.set(number, hold)
    return hold
  }

  /** Waits for the current holds, and not for later ones. Rejects with TIMEOUT or the abort reason. */
  async pass(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted()
    if (this.isOpen) return
    const last = this.#next - 1
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (): void => resolve()
    const waiting = this.#waiting.get(last) ?? new Set()
    this.#waiting.set(last, waiting.add(wake))
    const timer = Number.isFinite(timeoutMs) ? this.#timers.after(timeoutMs, wake) : undefined
    signal?.addEventListener('abort', wake)
    await promise
    waiting.delete(wake)
    if (waiting.size === 0) this.#waiting.delete(last)
    timer?.cancel()
    signal?.removeEventListener('abort', wake)
    signal?.throwIfAborted()
    if (this.#oldest > last) return
    const cause = this.#holds.get(this.#oldest)!.obstacle
    const message = `the write was not sent, because an earlier watch could not start: ${cause?.message ?? 'no answer came in time'}`
    throw new RaftbaseError('TIMEOUT', message, { cause })
  }
}
