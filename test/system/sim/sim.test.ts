// The simulator's part of every test run: a fixed set of seeds, the seeds of seeds.txt, and a check
// that a seed determines its run. `make sim` continues from here with fresh seeds.

import { expect, test } from 'vitest'
import { planOf } from '../../../member/src/simulator/plan.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { runPlan } from './run.ts'
import { knownSeeds } from './seeds.ts'

/** Each seed takes about 100 virtual seconds. `make test-sim` runs more. */
const SEEDS = Array.from({ length: IS_NIGHTLY ? 12 : 2 }, (_, i) => 1001 + i)

async function mustHold(seed: number): Promise<number> {
  const { failure, virtualMs } = await runPlan({ plan: planOf(seed) })
  if (failure !== undefined) {
    throw new Error(`${failure.checker}: ${failure.what}; replay with: make sim SEED=${seed}`)
  }
  return virtualMs
}

test('whole clusters keep every guarantee under random faults (F35, F50, F57)', async () => {
  let virtualMs = 0
  for (const seed of SEEDS) virtualMs += await mustHold(seed)
  expect(virtualMs).toBeGreaterThan(SEEDS.length * 66_000)
})

test.for(knownSeeds())('seed $seed passes, which tests whether $mistake', async ({ seed }) => {
  expect(await mustHold(seed)).toBeGreaterThan(0)
})

test('the same seed gives the same trace, byte for byte', async () => {
  for (const seed of IS_NIGHTLY ? [6, 1005] : [6]) {
    const [one, other] = [
      await runPlan({ plan: planOf(seed), traceLevel: 'all' }),
      await runPlan({ plan: planOf(seed), traceLevel: 'all' }),
    ]
    expect(one.trace.length).toBeGreaterThan(1000)
    expect(other.trace.join('\n')).toBe(one.trace.join('\n'))
    expect(other.digest).toBe(one.digest)
  }
})

test('another seed gives another trace', async () => {
  const [one, other] = [await runPlan({ plan: planOf(3) }), await runPlan({ plan: planOf(4) })]
  expect(other.digest).not.toBe(one.digest)
})
