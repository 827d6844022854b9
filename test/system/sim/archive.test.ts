// The archiver under random faults. `make sim` draws such runs by chance.

import { expect, test } from 'vitest'
import { planOf } from '../../../member/src/simulator/plan.ts'
import { runPlan } from './run.ts'

/** This seed hits every counted event. Later seeds run only if a change has shifted its run. */
const FIRST_SEED = 98
const SEEDS_MAX = 40

test('restores are exact through merges, retention, gaps and two archivers at once', async () => {
  let missing: readonly string[] | undefined
  for (let seed = FIRST_SEED; missing?.length !== 0 && seed < FIRST_SEED + SEEDS_MAX; seed++) {
    const plan = planOf(seed, { leases: true, operates: false })
    const { failure, counts } = await runPlan({ plan, archives: true })
    expect(failure?.what, `seed ${seed}`).toBeUndefined()
    const met: Readonly<Record<string, number>> = counts.archive!
    missing = (missing ?? Object.keys(met)).filter((name) => met[name] === 0)
  }
  expect(missing).toEqual([])
})
