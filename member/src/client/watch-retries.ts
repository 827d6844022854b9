// Lets the interrupted watches of a client wait together. With a timer for each, thousands of them
// would keep the program and its member busy for as long as the interruption lasts.

import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import type { Channel } from './channel.ts'

const RETRY_MS = 100
const REFUSED_PER_ROUND = 100
/** Without shared calls, each retry reaches the member. */
const UNSHARED_PER_ROUND = 500

/** The state that the retries of one round share. */
export interface Round {
  /** The result of a linearizable read that one of them has begun. */
  revision?: Promise<number>
}

export class RetryQueue {
  readonly #timers: Timers
  readonly #pauseMs: number
  readonly #roundMax: () => number
  readonly #waiting = new Set<(round: Round) => void>()
  #timer: TimerHandle | undefined

  constructor(timers: Timers, { pauseMs = RETRY_MS, roundMax = (): number => Infinity } = {}) {
    this.#timers = timers
    this.#pauseMs = pauseMs
    this.#roundMax = roundMax
  }

  add(retry: (round: Round) => void): TimerHandle {
    this.#waiting.add(retry)
    this.#timer ??= this.#timers.after(this.#pauseMs, () => this.#run())
    return {
      cancel: () => {
        if (!this.#waiting.delete(retry) || this.#waiting.size > 0) return
        this.#timer?.cancel()
        this.#timer = undefined
      },
    }
  }

  #run(): void {
    const due = [...this.#waiting].slice(0, this.#roundMax())
    const hasMore = due.length < this.#waiting.size
    this.#timer = hasMore ? this.#timers.after(this.#pauseMs, () => this.#run()) : undefined
    const round: Round = {}
    for (const retry of due) if (this.#waiting.delete(retry)) retry(round)
  }
}

export type WatchRetries = Readonly<Record<'atOnce' | 'soon' | 'refused', RetryQueue>>

export function watchRetries(channel: Channel, timers: Timers): WatchRetries {
  const atMost = (count: number) => ({ roundMax: () => (channel.isClosed ? Infinity : count) })
  const isShared = channel.connectionId !== undefined
  return {
    atOnce: new RetryQueue(timers, { pauseMs: 0 }),
    soon: new RetryQueue(timers, atMost(isShared ? Infinity : UNSHARED_PER_ROUND)),
    refused: new RetryQueue(timers, atMost(REFUSED_PER_ROUND)),
  }
}
