// The transport simulator's part of every test run: a fixed set of seeds, each with limits so small
// that all are reached many times.

import { expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { type RunResult, runSeed } from './run.ts'
import { ARE_SEEDS_CHOSEN, seeds } from '../../support/seeds.ts'

async function mustHold(seed: number): Promise<RunResult> {
  const result = await runSeed(seed)
  const { failure, trace } = result
  if (failure !== undefined) {
    const { checker, what } = failure
    const replay = `SEED=${seed} make test TESTS=transport-sim`
    throw new Error(`${checker}: ${what}; replay with: ${replay}\n${trace.join('\n')}`)
  }
  return result
}

test('members reach each other again after any fault, and each message arrives once, in order (F21, F23, F38, F39)', {
  timeout: ARE_SEEDS_CHOSEN ? 0 : 180_000,
}, async () => {
  for (const seed of seeds(IS_NIGHTLY ? 8 : 2)) {
    const { counts } = await mustHold(seed)
    // Queues were full, and snapshots succeeded.
    expect(counts.refused).toBeGreaterThan(0)
    expect(counts.snapshotsTaken).toBeGreaterThan(0)
  }
})

// These seeds are fixed, because in a fresh one every fault may miss the few snapshots.
test.each([1, 2])('the faults of seed %i abort snapshots', async (seed) => {
  const { counts } = await mustHold(seed)
  expect(counts.snapshotsTaken).toBeLessThan(counts.snapshots)
})

test('the same seed gives the same run', async () => {
  const [one, other] = [await mustHold(7), await mustHold(7)]
  expect(one.trace.length).toBeGreaterThan(50)
  expect(other.trace).toEqual(one.trace)
  expect(other.counts).toEqual(one.counts)
})
