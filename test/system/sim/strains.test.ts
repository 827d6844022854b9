// A majority that can commit does so: under a burst of writes on narrow links, and with a slow
// disk.

import { expect, test } from 'vitest'
import { planOf, STRAINS } from '../../../member/src/simulator/plan.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'
import { runPlan } from './run.ts'
import { ELECTION_MS, Scenario } from './scenario.ts'
import { demandProgressUnder } from './strains.ts'

const CASES = STRAINS.flatMap((strain) => [3, 5].map((members) => ({ strain, members })))

test.for(CASES)('$members members keep committing under $strain', async ({ strain, members }) => {
  for (const seed of seeds(IS_NIGHTLY ? 6 : 2)) {
    const scenario = await Scenario.started({ seed, members })
    await scenario.pass(ELECTION_MS)
    expect(await demandProgressUnder(strain, scenario)).toBe(true)
    await scenario.end()
  }
})

test('a sole voter is elected although its fsync outlasts the election timeout', async () => {
  const scenario = await Scenario.started({ seed: 1, members: 1 })
  const { leader } = scenario
  leader.crash(undefined)
  leader.disk.fsyncDelayMs = 2 * ELECTION_MS
  leader.start()
  await scenario.agreed([leader], 30 * ELECTION_MS)
  expect(scenario.elections).toBe(2)
})

test('members agree on trimmed history under random faults', async () => {
  const plan = planOf(2, { leases: true, operates: false, trims: true })
  const { failure, counts } = await runPlan({ plan })
  expect(failure).toBeUndefined()
  expect(counts.trims).toBeGreaterThan(5)
})
