// Pairs of runs in turns. A pair of which one run was spoiled is thrown away whole and made again.

import { SpoiledRun } from './errors.ts'
import type { Pair, Sample } from './results.ts'
import { inTurn } from './statistics.ts'

const THROWN_AWAY_MAX = 3

/** What one run found, by the key of the measure. */
export type Samples = Readonly<Record<string, Sample>>

export interface Outcome {
  /** Each has the samples of raftbase, and then those of the other system if there is one. */
  readonly pairs: readonly (readonly Samples[])[]
  readonly thrownAway: readonly { readonly reason: string }[]
}

/** `runPair` gets the sides in the order of their turns, and returns their samples in that order. */
export async function repeatPairs<Side>(
  sides: readonly Side[],
  count: number,
  runPair: (order: readonly Side[]) => Promise<readonly Samples[]>,
): Promise<Outcome> {
  const pairs: (readonly Samples[])[] = []
  const thrownAway: { reason: string }[] = []
  while (pairs.length < count) {
    try {
      pairs.push(inTurn(await runPair(inTurn(sides, pairs.length)), pairs.length))
    } catch (error) {
      if (!(error instanceof SpoiledRun)) throw error
      if (thrownAway.push({ reason: error.message }) <= THROWN_AWAY_MAX) continue
      const reasons = thrownAway.map(({ reason }) => reason).join('; ')
      throw new Error(`too many runs were spoiled: ${reasons}`, { cause: error })
    }
  }
  return { pairs, thrownAway }
}

/** The same where one side runs after the other. */
export function takeTurns<Side>(
  sides: readonly Side[],
  count: number,
  runOne: (side: Side) => Promise<Samples>,
): Promise<Outcome> {
  return repeatPairs(sides, count, async (order) => {
    const samples: Samples[] = []
    for (const side of order) samples.push(await runOne(side))
    return samples
  })
}

export function pairsOf(outcome: Outcome, key: string): readonly Pair[] {
  return outcome.pairs.map((sides) => {
    const [raftbase, other] = sides.map((samples) => {
      const sample = samples[key]
      if (sample !== undefined && sample.value > 0 && Number.isFinite(sample.value)) return sample
      throw new Error(`a run gave ${sample?.value} for ${key}`)
    })
    return { raftbase: raftbase!, ...(other !== undefined && { other }) }
  })
}
