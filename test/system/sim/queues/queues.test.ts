// BullMQ's backend in the simulator. `SEEDS=50` runs more seeds.

import { describe, expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { seeds } from '../../../support/seeds.ts'
import { QUEUE_SCENARIOS } from './scenarios.ts'

describe.each(seeds(IS_NIGHTLY ? 5 : 1))('SEED=%i', (seed) => {
  test.each(Object.entries(QUEUE_SCENARIOS))('%s', async (_, scenario) => {
    await expect(scenario(seed)).resolves.toBeUndefined()
  })
})
