// Moves the writing to the program with the most commands, which is usually a producer. A command of
// the writer takes one write to the cluster. Any other takes two, and waits for a batch in between.

import type { Request } from './batch.ts'

/** The count lasts twice as long after each move, because a successor may be too slow to keep the role. */
const WINDOW_BATCHES = { min: 32, max: 4096 }
/** A successor has this many times the writer's commands. */
const LEAD = 1.5

export class Succession {
  readonly #writer: string
  readonly #commandCounts = new Map<string, number>()
  #batchCount = 0
  #windowBatches = WINDOW_BATCHES.min

  constructor(writer: string) {
    this.#writer = writer
  }

  /** Counts a batch, and returns the program that is to write the next one. */
  next(ownCount: number, requests: readonly Request[]): string {
    const counts = this.#commandCounts
    const countOf = (writer: string): number => counts.get(writer) ?? 0
    if (++this.#batchCount > 2 * this.#windowBatches) this.#restart()
    counts.set(this.#writer, countOf(this.#writer) + LEAD * ownCount)
    for (const { writer, commands } of requests)
      counts.set(writer, countOf(writer) + commands.length)
    if (this.#batchCount < this.#windowBatches) return this.#writer
    const most = Math.max(...counts.values())
    // Only a program with a request in this batch is known to be running.
    const successor = requests.find(({ writer, hasInbox }) => hasInbox && countOf(writer) === most)
    if (successor === undefined) return this.#writer
    this.#windowBatches = Math.min(2 * this.#windowBatches, WINDOW_BATCHES.max)
    this.#restart()
    return successor.writer
  }

  #restart(): void {
    this.#commandCounts.clear()
    this.#batchCount = 0
  }
}
