// Replays every backup story with lagging caches and an operator that crashes, or loses the
// response, after each of its writes. Each run must end like the run without faults, and violate no
// invariant on the way.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { STORIES } from './stories.ts'
import { BackupSimulation } from './backup-simulation.ts'

const KINDS = ['dies after', 'loses the answer'] as const
/** The nightly run tries every write of a story, and CI about this many. */
const SAMPLED_WRITES = 10

test.each(STORIES)('$title', { timeout: 600_000 }, async ({ play }) => {
  const calm = new BackupSimulation()
  await play(calm)
  expect(calm.effectCount).toBeGreaterThan(2)
  const stride = IS_NIGHTLY ? 1 : Math.ceil(calm.effectCount / SAMPLED_WRITES)
  for (let at = 1; at <= calm.effectCount; at += stride) {
    for (const kind of KINDS) {
      const prng = new SeededPrng(at)
      const world = new BackupSimulation({ fault: { at, kind }, lag: () => prng.next(3) })
      await play(world)
      const outcome = { at, kind, table: world.table(), violations: world.violations }
      expect(outcome).toEqual({ at, kind, table: calm.table(), violations: [] })
    }
  }
})
