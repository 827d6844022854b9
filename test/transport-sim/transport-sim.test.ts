// The transport simulator's part of every test run: a fixed set of seeds, each with limits so small
// that all are reached many times. RAFTBASE_TRANSPORT_SEEDS=4 runs one seed instead, and
// RAFTBASE_TRANSPORT_SEEDS=1-500 runs a range.

import { expect, test } from 'vitest'
import { type RunResult, runSeed } from './run.ts'

const CHOSEN = process.env['RAFTBASE_TRANSPORT_SEEDS']
const SEEDS = seedsOf(CHOSEN ?? '1-8')

function seedsOf(range: string): readonly number[] {
  const [from = Number.NaN, to = from] = range.split('-').map(Number)
  if (!(from <= to)) throw new Error(`RAFTBASE_TRANSPORT_SEEDS=${range}: write 4 or 1-500`)
  return Array.from({ length: to - from + 1 }, (_, i) => from + i)
}

async function mustHold(seed: number): Promise<RunResult> {
  const result = await runSeed(seed)
  const { failure, trace } = result
  if (failure !== undefined) {
    const { checker, what } = failure
    const replay = `RAFTBASE_TRANSPORT_SEEDS=${seed} npx vitest run test/transport-sim`
    throw new Error(`${checker}: ${what}; replay with: ${replay}\n${trace.join('\n')}`)
  }
  return result
}

test('members reach each other again after any fault, and each message arrives once, in order (F21, F23, F38, F39)', {
  timeout: CHOSEN === undefined ? 180_000 : 0,
}, async () => {
  for (const seed of SEEDS) {
    const { counts } = await mustHold(seed)
    // Queues were full, and some snapshots succeeded while others were aborted.
    expect(counts.refused).toBeGreaterThan(0)
    expect(counts.snapshotsTaken).toBeGreaterThan(0)
    expect(counts.snapshotsTaken).toBeLessThan(counts.snapshots)
  }
})

test('the same seed gives the same run', async () => {
  const [one, other] = [await mustHold(7), await mustHold(7)]
  expect(one.trace.length).toBeGreaterThan(50)
  expect(other.trace).toEqual(one.trace)
  expect(other.counts).toEqual(one.counts)
})
