// Ties a process to the running test. Benchmarks use test-process.ts too, so that file cannot
// depend on vitest.

import { onTestFinished } from 'vitest'
import type { TestProcess } from './test-process.ts'

/** Kills the process when the test ends, even by a timeout, and waits until it is gone. */
export function killAfterTest(running: TestProcess): TestProcess {
  onTestFinished(() => running.kill())
  return running
}
