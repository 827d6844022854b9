// The order of test files within a group of vitest.config.ts: the longest first, so that none is left to run alone at the
// end. On a fresh clone nothing else knows how long a file takes.

import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** About how many seconds the longest take; they fill each other's pauses. */
const SECONDS: Readonly<Record<string, number>> = {
  'test/operator/rights.process.test.ts': 138,
  'test/faults/links.test.ts': 113,
  'test/faults/exits.test.ts': 80,
  'test/operator/operator.process.test.ts': 73,
  'test/operator/crash/certificates.test.ts': 47,
  'test/faults/kubernetes.test.ts': 46,
  'test/faults/membership.test.ts': 46,
  'test/operator/crash/operations.test.ts': 43,
  'test/sim/teeth.test.ts': 43,
  'test/etcd-api/lease-leaders.test.ts': 35,
  'test/faults/membership-file.test.ts': 29,
  'test/faults/everything.test.ts': 28,
  'test/faults/history.test.ts': 27,
  'test/sim/scenarios.test.ts': 23,
  'test/operator/interrupted.process.test.ts': 23,
  'test/faults/upgrade.test.ts': 23,
  'test/faults/operations.test.ts': 22,
  'test/faults/restore.test.ts': 22,
  'test/sim/sim.test.ts': 21,
  'test/operator/random-specs.test.ts': 21,
  'test/operator/real-reconcile.test.ts': 20,
  'test/operator/crash/crash.test.ts': 20,
}

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    return sorted.toSorted((a, b) => groupOf(a) - groupOf(b) || secondsOf(b) - secondsOf(a))
  }
}

function groupOf({ project }: TestSpecification): number {
  return project.config.sequence.groupOrder
}

function secondsOf({ moduleId }: TestSpecification): number {
  return SECONDS[relative(process.cwd(), moduleId)] ?? 0
}
