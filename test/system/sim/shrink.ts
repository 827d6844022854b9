// Finds the fewest faults that still make a run fail in the same way. It removes halves, then
// quarters, down to single faults (delta debugging), until it reaches `runsMax`. The cluster and
// its clients remain those of the seed.

import type { Plan } from '../../../member/src/simulator/plan.ts'
import { type RunFailure, runPlan } from './run.ts'

export interface Shrunk {
  /** The numbers of the remaining faults. */
  readonly faults: readonly number[]
  readonly failure: RunFailure
  readonly runs: number
}

export async function shrink(options: {
  readonly plan: Plan
  readonly failure: RunFailure
  readonly runsMax: number
}): Promise<Shrunk> {
  const search = new Search(options)
  await search.run()
  return search
}

class Search implements Shrunk {
  readonly #plan: Plan
  readonly #runsMax: number
  faults: readonly number[]
  failure: RunFailure
  runs = 0

  constructor(options: { plan: Plan; failure: RunFailure; runsMax: number }) {
    this.#plan = options.plan
    this.#runsMax = options.runsMax
    this.failure = options.failure
    this.faults = options.plan.faults.map((_, i) => i)
  }

  async run(): Promise<void> {
    if (await this.#fails([])) return
    let size = Math.ceil(this.faults.length / 2)
    while (size >= 1 && !this.#isExhausted) {
      const isShorter = await this.#pass(size)
      if (size > 1) size = Math.ceil(size / 2)
      else if (!isShorter) return
    }
  }

  get #isExhausted(): boolean {
    return this.runs >= this.#runsMax
  }

  /**
   * Tries to remove each group of `size` consecutive faults. Returns true if any could be removed.
   */
  async #pass(size: number): Promise<boolean> {
    let isShorter = false
    let at = 0
    while (at < this.faults.length && !this.#isExhausted) {
      const left = [...this.faults.slice(0, at), ...this.faults.slice(at + size)]
      if (await this.#fails(left)) isShorter = true
      else at += size
    }
    return isShorter
  }

  async #fails(faults: readonly number[]): Promise<boolean> {
    this.runs++
    const { failure } = await runPlan({ plan: this.#plan, faults })
    if (failure?.checker !== this.failure.checker) return false
    this.failure = failure
    this.faults = faults
    return true
  }
}
