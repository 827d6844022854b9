// Counts the calls that a program has begun and those that were acknowledged. Each count is
// written to a file at once, so it is exact even if the program is killed.

import { openSync, readFileSync, writeFileSync, writeSync } from 'node:fs'

/** The number of requests that a program serves concurrently. */
export const WORKERS = 16

const KINDS = ['rate', 'own', 'job'] as const
type Kind = (typeof KINDS)[number]

export class Tally {
  readonly #counts = new Uint32Array(2 * KINDS.length * WORKERS)
  readonly #file: number

  constructor(path: string) {
    writeFileSync(path, this.#counts)
    this.#file = openSync(path, 'r+')
  }

  async count<T>(worker: number, kind: Kind, call: () => Promise<T>): Promise<T> {
    this.#add(slotOf(worker, kind))
    const result = await call()
    this.#add(slotOf(worker, kind) + 1)
    return result
  }

  #add(slot: number): void {
    this.#counts[slot]!++
    writeSync(this.#file, this.#counts, 4 * slot, 4, 4 * slot)
  }
}

/** Returns the counts of each worker. */
export function readTally(path: string, kind: Kind) {
  const counts = new Uint32Array(Uint8Array.from(readFileSync(path)).buffer)
  return Array.from({ length: WORKERS }, (_, worker) => ({
    begun: counts[slotOf(worker, kind)]!,
    acknowledged: counts[slotOf(worker, kind) + 1]!,
  }))
}

function slotOf(worker: number, kind: Kind): number {
  return 2 * (KINDS.length * worker + KINDS.indexOf(kind))
}
