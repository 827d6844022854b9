// End-to-end scenarios on Kubernetes: `make test-e2e-kind`. They need a container engine, kubectl,
// helm and kind (or a cluster: test/e2e/support/kind-setup.ts) and say so at once where one is missing.

import { defineConfig } from 'vitest/config'
import { type TestSequencer, type TestSpecification } from 'vitest/node'
import { SCENARIOS, SHARING_SCENARIOS } from './test/e2e/support/run.ts'
import { IS_NIGHTLY } from './test/support/nightly.ts'
import { resultReporters } from './test/support/reporters.ts'
import { NIGHTLY } from './test/support/tiers.ts'

/** In the order in which the scenarios are listed. */
class Ordered implements TestSequencer {
  shard(files: TestSpecification[]): TestSpecification[] {
    return files
  }

  sort(files: TestSpecification[]): TestSpecification[] {
    return files.toSorted((a, b) => placeOf(a) - placeOf(b))
  }
}

function placeOf({ moduleId }: TestSpecification): number {
  return SCENARIOS.findIndex((name) => moduleId.includes(`/kind/${name}.`))
}

/** At night the time to bootstrap is asserted, so no other scenario may kill the operator then. */
const sharing = SHARING_SCENARIOS.filter((name) => !IS_NIGHTLY || name !== 'bootstrap').map(
  (name) => `test/e2e/kind/${name}.*`,
)
/** A scenario that is asked for by name runs whatever its tier. */
const leftOut = IS_NIGHTLY || (process.env['E2E_SCENARIOS'] ?? '') !== '' ? [] : NIGHTLY

const shared = {
  globalSetup: ['test/support/global-setup.ts', 'test/e2e/support/kind-setup.ts'],
  testTimeout: 480_000,
  hookTimeout: 600_000,
  teardownTimeout: 180_000,
}

export default defineConfig({
  test: {
    ...resultReporters(),
    sequence: { sequencer: Ordered },
    teardownTimeout: shared.teardownTimeout,
    projects: [
      {
        test: {
          ...shared,
          name: 'sharing',
          include: sharing,
          exclude: leftOut,
          maxWorkers: 2,
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          ...shared,
          name: 'alone',
          include: ['test/e2e/kind/**/*.test.ts'],
          exclude: [...sharing, ...leftOut],
          maxWorkers: 1,
          fileParallelism: false,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
})
