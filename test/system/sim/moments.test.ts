// Every kind of fault that waits for a state does find members in that state.

import { expect, test } from 'vitest'
import { MOMENTS } from '../../../member/src/simulator/faults/fault-plan.ts'
import { planOf } from '../../../member/src/simulator/plan.ts'
import { runPlan } from './run.ts'

const SEEDS_MAX = 5

async function momentsOf(seed: number): Promise<readonly (string | undefined)[]> {
  const plan = planOf(seed, { overlaps: true, reconfigures: true })
  const { failure, trace } = await runPlan({ plan, traceLevel: 'timeline', traceLinesMax: 100_000 })
  expect(failure).toBeUndefined()
  return trace.map((line) => / is at the moment (\w+)/.exec(line)?.[1])
}

test('members reach every moment that a fault can wait for', async () => {
  let missing: readonly string[] = MOMENTS
  for (let seed = 5; missing.length > 0 && seed < 5 + SEEDS_MAX; seed++) {
    const met = await momentsOf(seed)
    missing = missing.filter((moment) => !met.includes(moment))
  }
  expect(missing).toEqual([])
})
