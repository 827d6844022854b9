// Random histories of whole clusters of cores. A seed that fails replays with
// RAFTBASE_CHAOS_SEED=<seed> make test TESTS=raft/chaos

import { expect, test } from 'vitest'
import { runChaos } from './chaos.ts'

const STEPS = 1000
/** About ten seconds on two cores. */
const SEEDS = 400
/** The test is CPU-bound, and takes long on a busy machine. */
const TIMEOUT_MS = 180_000

/** Seeds that once found a bug. */
const FOUND = [1489, 7175, 14_230]

function seeds(): readonly number[] {
  const given = process.env.RAFTBASE_CHAOS_SEED
  if (given !== undefined) return [Number(given)]
  return [...FOUND, ...Array.from({ length: SEEDS }, (_, i) => i + 1)]
}

test(
  'the invariants of Figure 3 hold under loss, duplication, reordering and crashes, and progress resumes',
  () => {
    for (const seed of seeds()) {
      try {
        runChaos({ seed, steps: STEPS })
      } catch (cause) {
        const command = `RAFTBASE_CHAOS_SEED=${seed} make test TESTS=raft/chaos`
        throw new Error(`replay with: ${command}`, { cause })
      }
    }
    expect(seeds().length).toBeGreaterThan(0)
  },
  TIMEOUT_MS,
)
