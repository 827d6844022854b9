// Every test that needs no container engine and no cluster. `make test` runs the projects side by side (test/run-all.ts); a
// single run of vitest takes one after the other. With RAFTBASE_TEST_RESULTS set to a directory, each run also leaves its
// results there as JSON, for programs that count them (.ci/run).

import { defineConfig } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'
import { processWideTests } from './test/support/process-wide.ts'
import { NATIVE_MODULES, QUICK_FLAGS } from './test/support/quick-node.ts'
import { resultReporters } from './test/support/reporters.ts'

/** Scenarios with real members whose verdicts judge time: one by one, and before all other work. */
const TIMED = [
  'busy',
  'overload',
  'probes',
  'processes',
  'recovery',
  'slow-clients',
  'slow-disk',
].map((name) => `test/faults/${name}.test.ts`)

/** On simulated time: it does not matter how long they are kept from a processor. */
const SIMULATED = ['test/{sim,transport-sim}/**/*.test.ts']

/** These never wait either. */
const COMPUTING = [
  'test/member/{apply,mvcc,raft,wal,wire}/**/*.test.ts',
  'test/operator/{crash,reconcile}/**/*.test.ts',
  'test/operator/backup/crash.test.ts',
]

const ISOLATED = processWideTests()

const shared = {
  ...NATIVE_MODULES,
  globalSetup: ['test/support/global-setup.ts'],
  testTimeout: 180_000,
  hookTimeout: 180_000,
  expect: { poll: { timeout: 15_000 } },
  // One process runs many files: it loads and compiles the sources once. A test takes back what it changes.
  isolate: false,
}

/** More than a small machine has processors: these tests wait for timeouts and for other processes. */
const waiting = { maxWorkers: 5, sequence: { groupOrder: 0 } }

/** They run at a low priority, so a test may take many times its processor time. */
const computing = {
  execArgv: QUICK_FLAGS,
  maxWorkers: 2,
  sequence: { groupOrder: 1 },
  testTimeout: 180_000,
  hookTimeout: 180_000,
  exclude: ISOLATED,
}

export default defineConfig({
  test: {
    ...resultReporters(),
    globalSetup: ['test/support/bundle-setup.ts'],
    sequence: { sequencer: LongestFirst },
    projects: [
      {
        test: {
          ...shared,
          ...waiting,
          name: 'modules',
          // They start processes, and each start copies the page tables of all that the worker holds.
          execArgv: [...QUICK_FLAGS, '--initial-old-space-size=256'],
          include: ['test/**/*.test.ts'],
          exclude: ['test/{e2e,bench}/**', ...TIMED, ...SIMULATED, ...COMPUTING, ...ISOLATED],
        },
      },
      { test: { ...shared, ...waiting, name: 'isolated', include: ISOLATED, isolate: true } },
      { test: { ...shared, ...computing, name: 'simulated', include: SIMULATED } },
      { test: { ...shared, ...computing, name: 'computing', include: COMPUTING } },
      {
        test: {
          ...shared,
          name: 'timed',
          include: TIMED,
          maxWorkers: 1,
          fileParallelism: false,
          sequence: { groupOrder: 2 },
        },
      },
    ],
  },
})
