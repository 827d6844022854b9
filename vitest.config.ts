// Every test that needs no container engine and no cluster. Those whose verdicts know no time run together, also the scenarios
// with real member processes; then those that measure time, each by itself. With RAFTBASE_TEST_RESULTS set to a directory,
// each run also leaves its results there as JSON, for programs that count them (.ci/run).

import { defineConfig } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'
import { processWideTests } from './test/support/process-wide.ts'
import { NATIVE_MODULES, QUICK_FLAGS } from './test/support/quick-node.ts'
import { resultReporters } from './test/support/reporters.ts'

/** Scenarios with real members whose verdicts need the processors for themselves. */
const TIMED = [
  'load',
  'overload',
  'probes',
  'processes',
  'recovery',
  'slow-clients',
  'slow-disk',
].map((name) => `test/faults/${name}.test.ts`)

const ISOLATED = processWideTests()

const shared = {
  ...NATIVE_MODULES,
  globalSetup: ['test/support/global-setup.ts'],
  testTimeout: 30_000,
  hookTimeout: 30_000,
  // One process runs many files: it loads and compiles the sources once. A test takes back what it changes.
  isolate: false,
}

/** Twice the processors of a small machine: many tests wait for timeouts and for other processes. */
const together = { maxWorkers: 4, sequence: { groupOrder: 0 } }

export default defineConfig({
  test: {
    ...resultReporters(),
    globalSetup: ['test/support/bundle-setup.ts'],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          ...shared,
          ...together,
          name: 'modules',
          execArgv: QUICK_FLAGS,
          include: ['test/**/*.test.ts'],
          exclude: ['test/e2e/**', 'test/bench/**', 'test/faults/**', ...ISOLATED],
        },
      },
      { test: { ...shared, ...together, name: 'isolated', include: ISOLATED, isolate: true } },
      {
        test: {
          ...shared,
          ...together,
          name: 'processes',
          execArgv: QUICK_FLAGS,
          include: ['test/faults/**/*.test.ts'],
          exclude: TIMED,
        },
      },
      {
        test: {
          ...shared,
          name: 'timed-processes',
          include: TIMED,
          maxWorkers: 1,
          fileParallelism: false,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
})
