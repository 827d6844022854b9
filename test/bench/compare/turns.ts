// Alternates the runs of one measure between the systems, and repeats spoiled runs.

import { messageOf, SpoiledRun } from './errors.ts'
import { inTurn } from './statistics.ts'

const SPOILED_RUNS_MAX = 3

/** Anything that belongs to one of the compared systems. */
export interface Side {
  readonly system: { readonly name: string }
}

export class Turns {
  /** The system and the cause of each run that was repeated. */
  readonly spoiled: string[] = []

  /** Runs the sides in the order A B, B A, A B, and returns the results of each side. */
  async alternate<S extends Side, T>(
    sides: readonly S[],
    pairs: number,
    run: (side: S) => Promise<T>,
  ): Promise<T[][]> {
    const results = new Map(sides.map((side): [S, T[]] => [side, []]))
    for (let pair = 0; pair < pairs; pair++) {
      for (const side of inTurn(sides, pair))
        results.get(side)!.push(await this.repeatIfSpoiled(side, () => run(side)))
    }
    return [...results.values()]
  }

  async repeatIfSpoiled<T>({ system }: Side, run: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await run()
      } catch (error) {
        const reason = `${system.name}: ${messageOf(error)}`
        if (!(error instanceof SpoiledRun)) throw new Error(reason, { cause: error })
        if (this.spoiled.push(reason) > SPOILED_RUNS_MAX) {
          throw new Error(`too many runs were spoiled: ${this.spoiled.join('; ')}`, {
            cause: error,
          })
        }
      }
    }
  }
}
