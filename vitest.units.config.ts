// The tests that start no process of their own, for whoever works on the code: `make test-unit`. One that does is refused
// the process (test/support/no-processes.ts). The search for crash points takes as long as all others: it is for `make test`.

import { defineConfig } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'
import { processFreeTests } from './test/support/process-free.ts'
import { processWideTests } from './test/support/process-wide.ts'
import { NATIVE_MODULES, QUICK_FLAGS } from './test/support/quick-node.ts'
import { resultReporters } from './test/support/reporters.ts'

const UNITS = processFreeTests()
const ISOLATED = processWideTests().filter((path) => UNITS.includes(path))

const shared = {
  ...NATIVE_MODULES,
  globalSetup: ['test/support/global-setup.ts'],
  setupFiles: ['test/support/no-processes.ts'],
  // More than processors: many tests wait.
  maxWorkers: 4,
  testTimeout: 180_000,
  hookTimeout: 180_000,
  expect: { poll: { timeout: 15_000 } },
}

export default defineConfig({
  test: {
    ...resultReporters(),
    sequence: { sequencer: LongestFirst },
    projects: [
      // First: some of them wait for long, and at the end nothing would fill their pauses.
      { test: { ...shared, name: 'isolated', include: ISOLATED } },
      {
        test: {
          ...shared,
          name: 'modules',
          execArgv: QUICK_FLAGS,
          include: UNITS,
          exclude: ['test/operator/crash/**', ...ISOLATED],
          // One process runs many files: it loads and compiles the sources once. A test takes back what it changes.
          isolate: false,
        },
      },
    ],
  },
})
