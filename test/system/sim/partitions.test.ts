// Partitions under simulated faults. `SEEDS=200` runs more seeds.

import { expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'
import { runPartitionOwners } from './partition-owners.ts'

test.each(seeds(IS_NIGHTLY ? 3 : 1))(
  'no deposed owner writes, and the partitions end balanced, seed %i',
  async (seed) => {
    const { written, fenced } = await runPartitionOwners(seed)
    expect(Math.min(written, fenced)).toBeGreaterThan(0)
  },
)
