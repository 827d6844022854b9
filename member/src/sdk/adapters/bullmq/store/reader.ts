// Answers a program's queries. One read of the journal's head serves a whole round of them. Each then
// loads its rows by itself, so that a long query delays neither other queries nor commands.

import { type Call, Calls } from './calls.ts'
import type { Draft } from './draft.ts'
import type { Host } from './host.ts'
import type { Journal } from './journal.ts'
import type { Head } from './layout.ts'

/** A query that loads in this many runs, or outgrows the cache, accepts rows of different ages. */
const RUNS_MAX = 3
const RUNNING_MAX = 200
const FAILED_RUN_MS = 50

export interface Query {
  readonly read: (draft: Draft) => unknown
  isRunning?: boolean
  /** The result of the last run, whose loaded rows may have been ahead of the others. */
  unconfirmed?: { readonly head: Head; readonly value: unknown; readonly runCount: number }
}

export class Reader {
  readonly calls: Calls<Query, unknown>
  readonly #host: Host
  readonly #journal: Journal
  readonly #onRunEnded: () => void

  constructor(host: Host, journal: Journal, onRunEnded: () => void) {
    this.calls = new Calls(host, RUNNING_MAX)
    this.#host = host
    this.#journal = journal
    this.#onRunEnded = onRunEnded
  }

  nextRound(): Call<Query, unknown>[] {
    this.calls.admit()
    return this.calls.oldest(Infinity).filter(({ input }) => input.isRunning !== true)
  }

  async start(round: readonly Call<Query, unknown>[]): Promise<void> {
    const { loadCount } = this.#journal.view
    await this.#journal.sync()
    for (const call of round) {
      const { unconfirmed } = call.input
      if (unconfirmed?.head === this.#journal.head)
        this.calls.resolve(call.number, unconfirmed.value)
      else void this.#run(call, loadCount)
    }
  }

  async #run(call: Call<Query, unknown>, syncedLoadCount: number): Promise<void> {
    const { input: query, number } = call
    const journal = this.#journal
    const runCount = (query.unconfirmed?.runCount ?? 0) + 1
    query.isRunning = true
    try {
      const { result, lastLoad, outgrewCache } = await journal.view.evaluate((draft) => ({
        head: journal.head,
        value: query.read(draft),
        runCount,
      }))
      if (lastLoad > syncedLoadCount && runCount < RUNS_MAX && !outgrewCache)
        query.unconfirmed = result
      else this.calls.resolve(number, result.value)
    } catch (error) {
      if (this.#host.isTransient(error)) {
        this.calls.obstacle = error
        await this.#host.pause(FAILED_RUN_MS)
      } else this.calls.reject(call, error)
    }
    query.isRunning = false
    this.#onRunEnded()
  }
}
