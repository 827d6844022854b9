// Limits the reads with which a client's watches load their current values. Thousands at once would
// take every stream that a proxy allows, and other calls would time out behind them.

const RUNNING_MAX = 64
const BACKLOG_MIN = 500

export class ReadLimiter {
  /** Each watch has at most one read here. */
  readonly #waiting: (() => void)[] = []
  #runningCount = 0

  /** True if a further read would wait for many round trips. */
  get isBacklogged(): boolean {
    return this.#waiting.length >= BACKLOG_MIN
  }

  async run<T>(read: () => Promise<T>): Promise<T> {
    if (this.#runningCount < RUNNING_MAX) this.#runningCount++
    else await new Promise<void>((resolve) => void this.#waiting.push(resolve))
    try {
      return await read()
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#runningCount--
      else next()
    }
  }
}
