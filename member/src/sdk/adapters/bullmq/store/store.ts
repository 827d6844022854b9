// Sorted tables with atomic commands, on the keys of a cluster. This file runs a program's commands
// and queries in batches, and retries them through outages. Nothing in this folder knows of jobs.
// docs/decisions/queues.md gives the reasons for the design.

import type { Command, Outcome, Rules } from './batch.ts'
import { Calls } from './calls.ts'
import type { Draft } from './draft.ts'
import { endOfTurn, type Host, pause } from './host.ts'
import { Journal } from './journal.ts'
import { Space } from './space.ts'
import { Writer } from './writer.ts'

const BATCH_QUERIES_MAX = 1000
/** A query that outgrows the cache loads in every run, and then accepts rows of different ages. */
const QUERY_RUNS_MAX = 3
const RETRY_MS = 50

type Query = (draft: Draft) => unknown

export class Store {
  readonly host: Host
  readonly #journal: Journal
  readonly #space: Space
  readonly #writer: Writer
  readonly #queries: Calls<Query, unknown>
  #userCount = 0
  #isRunning = false

  constructor(host: Host, rules: Rules) {
    this.host = host
    this.#journal = new Journal(host, (key, json) => {
      this.#writer.noteRequest(key, json)
      void this.#run()
    })
    this.#space = new Space(host, this.#journal)
    this.#writer = new Writer({ host, rules, journal: this.#journal, space: this.#space })
    this.#queries = new Calls(host)
  }

  get contentionCount(): number {
    return this.#writer.contentionCount
  }

  /** The store follows the journal as long as it has a user or a call. */
  retain(): void {
    this.#userCount++
  }

  async release(): Promise<void> {
    this.#userCount--
    await this.#maybeClose()
  }

  /** Applies the command at most once. With `patience`, its timeout begins when that aborts. */
  execute(command: Command, patience?: AbortSignal): Promise<Outcome> {
    const outcome = this.#writer.calls.add(command, patience)
    void this.#run()
    return outcome
  }

  /** Reads rows that are at least as new as every command that has ended. */
  query<T>(read: (draft: Draft) => T, patience?: AbortSignal): Promise<T> {
    const result = this.#queries.add(read, patience)
    void this.#run()
    return result as Promise<T>
  }

  /**
   * Reads the program's own view after each entry, until `read` finds something or the wait ends.
   * Otherwise `read` returns the milliseconds after which time alone may change its answer.
   */
  async waitFor<T extends object>(
    read: (draft: Draft) => T | number,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<T | undefined> {
    const { clock } = this.host
    const journal = this.#journal
    const endMs = clock.monotonicMs() + timeoutMs
    for (
      let leftMs = timeoutMs;
      leftMs > 0 && !signal.aborted;
      leftMs = endMs - clock.monotonicMs()
    ) {
      try {
        await journal.open()
        const { head, view } = journal
        const { loadCount } = view
        let { result } = await view.evaluate(read)
        if (typeof result !== 'number' && loadCount !== view.loadCount) {
          // The loaded rows may be ahead of the others.
          await journal.sync()
          result = (await view.evaluate(read)).result
        }
        if (typeof result !== 'number') return result
        await journal.changedFrom(head, Math.min(result, leftMs), signal)
      } catch (error) {
        if (!this.host.isTransient(error)) throw error
        await pause(RETRY_MS, signal)
      }
    }
    return undefined
  }

  /** Deletes the keys of removed rows now, and not with the next regular checkpoint. */
  async freeSpace(): Promise<void> {
    await this.#space
      .checkpoint()
      .catch((error: unknown) => this.host.report('write a checkpoint', error))
  }

  async #run(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    let hasFailed = false
    while (this.#writer.hasWork || this.#queries.size > 0) {
      // The callers that the last batch has resumed join the next one.
      await endOfTurn()
      try {
        await this.#journal.open()
        // A read finds the end of an outage without putting further commands in doubt.
        if (hasFailed) await this.#journal.sync()
        await this.#step()
        hasFailed = false
      } catch (error) {
        hasFailed = true
        this.#writer.dropRequests()
        this.#fail(this.#writer.calls, error)
        this.#fail(this.#queries, error)
        await pause(RETRY_MS)
      }
      this.#writer.releaseUnusedTurn()
    }
    this.#isRunning = false
    await this.#maybeClose()
  }

  async #step(): Promise<void> {
    const queries = this.#queries.oldest(BATCH_QUERIES_MAX)
    if (this.#writer.hasWork) await this.#writer.step()
    if (queries.length === 0) return
    const results = await this.#readAll(queries.map(({ input }) => input))
    for (const [i, each] of results.entries()) {
      if (each.status === 'fulfilled') this.#queries.resolve(queries[i]!.number, each.value.result)
      else if (this.host.isTransient(each.reason)) throw each.reason
      else this.#queries.reject(queries[i]!, each.reason)
    }
  }

  /** Loaded rows may be ahead of the others, so the queries run again if the journal has moved. */
  async #readAll(queries: readonly Query[]) {
    const journal = this.#journal
    await journal.sync()
    for (let run = 1; ; run++) {
      const { head, view } = journal
      const { loadCount } = view
      const results = await Promise.allSettled(queries.map((query) => view.evaluate(query)))
      if (loadCount === view.loadCount || run === QUERY_RUNS_MAX) return results
      await journal.sync()
      if (head === journal.head) return results
    }
  }

  #fail<Input, Output>(calls: Calls<Input, Output>, error: unknown): void {
    if (this.host.isTransient(error)) calls.obstacle = error
    else for (const call of calls.oldest(Infinity)) calls.reject(call, error)
  }

  async #maybeClose(): Promise<void> {
    if (this.#userCount > 0) return
    this.#journal.close()
    await this.#space.close()
  }
}
