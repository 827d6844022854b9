// Memory stays where it is while keys are rewritten for half an hour (F59).

import { expect, test, vi } from 'vitest'
import { type Memory, memoryOf } from '../../bench/compare/cluster/counters.ts'
import { eventually } from '../../support/eventually.ts'
import { Churner, type Figures, figuresOf } from './support/churner.ts'
import { sleep } from './support/duration.ts'
import { FaultRun, PATIENCE_MS } from './support/fault-run.ts'

const CHURN_MS = 60_000 * Number(process.env['MINUTES'] ?? 30)

vi.setConfig({ testTimeout: 180_000 + 2 * CHURN_MS })

/**
 * The most bytes that a member may hold for a far smaller state, in slabs that are three quarters
 * full and in open slabs.
 */
const STATE_BYTES_MAX = 2 * 1024 * 1024
const CHURN_BYTES_MIN = 3 * STATE_BYTES_MAX
/**
 * The allowed growth of a process in bytes per hour, and the noise that one garbage collection adds
 * to a single sample.
 */
const GROWTH_BYTES_MAX = 1024 * 1024
const NOISE_BYTES = 2 * 1024 * 1024

test('rewriting keys forever does not grow memory, with compaction and snapshots (F59)', async () => {
  const options = {
    members: 3,
    flags: ['-snapshot-log-bytes=4194304', '-auto-compaction-retention=1s'],
    load: { workers: 2, keys: 3, probeEveryMs: 0, roundMs: 50, timeoutMs: 5000 },
    rate: 5,
  } as const
  await FaultRun.scenario('F59', options, async (run) => {
    const churner = new Churner({ run, workers: 6, keys: 40, valueBytes: 8000 })
    const samples: (readonly (Figures & Memory)[])[] = []
    const fromMs = performance.now()
    churner.start()
    try {
      const lasts = (ms: number): boolean => performance.now() - fromMs < ms
      // However slow the machine is, write enough that a leak would be visible.
      while (
        lasts(CHURN_MS) ||
        (churner.bytes < CHURN_BYTES_MIN && lasts(CHURN_MS + PATIENCE_MS))
      ) {
        await sleep(5000)
        const sample = run.members.map(async (member) => ({
          ...(await figuresOf(member)),
          ...memoryOf(member.child!.pid!),
        }))
        samples.push(await Promise.all(sample))
      }
    } finally {
      await churner.stop()
    }
    await run.load.stop()
    // Once the writes stop, all history is compacted within the retention plus one check interval.
    const rested = await eventually(
      'all history is gone',
      async () => {
        const all = await Promise.all(run.members.map(figuresOf))
        const isGone = all.every(({ revision, compactRevision }) => revision === compactRevision)
        return isGone && all.every(({ stateBytes }) => stateBytes < STATE_BYTES_MAX)
          ? all
          : undefined
      },
      { everyMs: 200, explain: () => run.explain() },
    )
    run.note('written', `${megabytes(churner.bytes)} MB in ${churner.count} writes`)
    for (const [i, member] of run.members.entries()) {
      const of = samples.map((sample) => sample[i]!)
      const most = Math.max(...of.map(({ stateBytes }) => stateBytes))
      const { stateBytes } = rested[i]!
      run.note(
        `${member.name} state`,
        `at most ${megabytes(most)} MB, ${megabytes(stateBytes)} MB at rest`,
      )
      // The resident set also counts pages of Node.js' program, which the kernel drops and reloads.
      const growth = growthOf(of.map(({ anonymousMb }) => anonymousMb * 2 ** 20))
      const hours = (growth.spans * CHURN_MS) / 3_600_000
      const limit = GROWTH_BYTES_MAX * hours + NOISE_BYTES
      run.note(
        `${member.name} anonymous memory`,
        `${megabytes(growth.bytes)} MB more, limit ${megabytes(limit)} MB`,
      )
      expect(growth.bytes, `${member.name} grows`).toBeLessThan(limit)
    }
    expect(churner.bytes).toBeGreaterThanOrEqual(CHURN_BYTES_MIN)
    const compactions = run.members.filter(({ output }) => output.includes('history compacted'))
    expect(compactions.length).toBeGreaterThan(0)
  })
})

function megabytes(bytes: number): string {
  return (bytes / 1e6).toFixed(1)
}

/** Compares the medians of the last two quarters: half of the time is for warming up. */
function growthOf(figures: readonly number[]): { readonly bytes: number; readonly spans: number } {
  const quarter = Math.floor(figures.length / 4)
  const median = (from: number): number =>
    figures.slice(from, from + quarter).sort((a, b) => a - b)[quarter >> 1]!
  return { bytes: median(3 * quarter) - median(2 * quarter), spans: 0.25 }
}
