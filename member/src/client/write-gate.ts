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
  /** Each hold has the writes that wait for it. */
  readonly #holds = new Map<WriteHold, Set<() => void>>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get isOpen(): boolean {
    return this.#holds.size === 0
  }

  hold(): WriteHold {
    const waiting = new Set<() => void>()
    const hold: WriteHold = {
      obstacle: undefined,
      isReleased: false,
      release: () => {
        hold.isReleased = true
        this.#holds.delete(hold)
        for (const wake of waiting) wake()
      },
    }
    this.#holds.set(hold, waiting)
    return hold
  }

  /** Waits for the current holds, and not for later ones. Rejects with TIMEOUT or the abort reason. */
  async pass(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    let isOver = signal?.aborted === true
    let wake: (() => void) | undefined
    const giveUp = (): void => {
      isOver = true
      wake?.()
    }
    const timer = Number.isFinite(timeoutMs) ? this.#timers.after(timeoutMs, giveUp) : undefined
    signal?.addEventListener('abort', giveUp)
    const holds = Array.from(this.#holds)
    for (const [hold, waiting] of holds) {
      if (isOver || hold.isReleased) continue
      await new Promise<void>((resolve) => waiting.add((wake = resolve)))
      waiting.delete(wake!)
    }
    timer?.cancel()
    signal?.removeEventListener('abort', giveUp)
    signal?.throwIfAborted()
    const [remaining] = holds.find(([hold]) => !hold.isReleased) ?? []
    if (remaining === undefined) return
    const { obstacle: cause } = remaining
    const message = `the write was not sent, because an earlier watch could not start: ${cause?.message ?? 'no answer came in time'}`
    throw new RaftbaseError('TIMEOUT', message, { cause })
  }
}
