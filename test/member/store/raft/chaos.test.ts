// Random histories of whole clusters of cores. A seed that fails replays with
// SEED=<seed> make test TESTS=raft/chaos

import { expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { runChaos } from './chaos.ts'
import { ARE_SEEDS_CHOSEN, seeds } from '../../../support/seeds.ts'

const STEPS = 1000
/** The test is CPU-bound, and takes long on a busy machine. */
const TIMEOUT_MS = 180_000

/** Seeds that once found a bug. */
const FOUND = [1489, 7175, 14_230]

const SEEDS = [...(ARE_SEEDS_CHOSEN ? [] : FOUND), ...seeds(IS_NIGHTLY ? 400 : 100)]

test(
  'the invariants of Figure 3 hold under loss, duplication, reordering and crashes, and progress resumes',
  () => {
    for (const seed of SEEDS) {
      try {
        runChaos({ seed, steps: STEPS })
      } catch (cause) {
        const command = `SEED=${seed} make test TESTS=raft/chaos`
        throw new Error(`replay with: ${command}`, { cause })
      }
    }
    expect(SEEDS.length).toBeGreaterThan(0)
  },
  TIMEOUT_MS,
)
