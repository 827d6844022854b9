// The order of a program's calls, and that each applies once. `SEEDS=200` runs more seeds.

import { expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'
import { runOrderedCalls } from './ordered-calls.ts'

test.each(seeds(IS_NIGHTLY ? 60 : 2))(
  'calls take effect in order and once, seed %i',
  async (seed) => {
    const { checked, repeated } = await runOrderedCalls(seed)
    expect(Math.min(checked, repeated)).toBeGreaterThan(0)
  },
)
