// The order of test files within a group of a run: the longest first, so that none is left to run alone at the
// end. On a fresh clone nothing else knows how long a file takes.

import { relative } from 'node:path'
import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** About how many seconds the longest take; they fill each other's pauses. */
const SECONDS: Readonly<Record<string, number>> = {
  'test/operator/rights.process.test.ts': 125,
  'test/faults/links.test.ts': 90,
  'test/operator/operator.process.test.ts': 75,
  'test/faults/exits.test.ts': 70,
  'test/operator/crash/operations.test.ts': 60,
  'test/operator/auth.process.test.ts': 60,
  'test/etcd-api/lease-leaders.test.ts': 50,
  'test/faults/membership.test.ts': 45,
  'test/operator/real-loop.test.ts': 45,
  'test/plugin/plugin.process.test.ts': 45,
  'test/operator/crash/certificates.test.ts': 45,
  'test/faults/restore.test.ts': 40,
  'test/etcd-api/lasting.test.ts': 40,
  'test/faults/everything.test.ts': 35,
  'test/faults/kubernetes.test.ts': 35,
  'test/console/console.process.test.ts': 35,
  'test/chart/installed.test.ts': 35,
  'test/etcd-command/starts.test.ts': 35,
  'test/operator/crash/crash.test.ts': 35,
  'test/faults/upgrade.test.ts': 30,
  'test/faults/history.test.ts': 30,
  'test/faults/catch-up.test.ts': 30,
  'test/faults/strangers.test.ts': 30,
  'test/faults/requests.test.ts': 30,
  'test/etcd-api/members.test.ts': 30,
  'test/sim/scenarios.test.ts': 30,
  'test/sim/teeth.test.ts': 25,
  'test/sim/sim.test.ts': 25,
  'test/faults/certificates.test.ts': 25,
  'test/etcd-api/keys.test.ts': 25,
  'test/etcd-api/services.test.ts': 25,
  'test/member/migrate/moving.process.test.ts': 25,
  'test/operator/interrupted.process.test.ts': 25,
  'test/sim/main.test.ts': 22,
  'test/operator/crash/orphans.test.ts': 20,
  'test/operator/crash/auth.test.ts': 20,
  'test/operator/crash/day-two.test.ts': 15,
  'test/operator/crd.test.ts': 15,
  'test/operator/backup/real-api.test.ts': 15,
  'test/operator/definition-upgrade.test.ts': 20,
  'test/operator/backup/crash.test.ts': 20,
  'test/etcd-api/auth-tokens.test.ts': 20,
  'test/faults/operations.test.ts': 20,
  'test/faults/feature-level.test.ts': 20,
  'test/faults/start.test.ts': 15,
  'test/member/migrate/interruptions.test.ts': 15,
  'test/operator/controller/informer.test.ts': 15,
  'test/faults/membership-file.test.ts': 15,
  'test/faults/snapshot.test.ts': 15,
  'test/faults/join.test.ts': 15,
  'test/faults/lost-majority.test.ts': 15,
  'test/etcd-api/lease.test.ts': 15,
  'test/etcd-api/majority.test.ts': 15,
  'test/clients/etcdctl.test.ts': 15,
  'test/member/backup/s3.test.ts': 15,
  'test/member/cli/dev.process.test.ts': 15,
  'test/member/rest/users.process.test.ts': 15,
  'test/member/embed/embed.test.ts': 10,
  'test/member/embed/machine.test.ts': 10,
  'test/transport-sim/transport-sim.test.ts': 10,
  'test/faults/released-data.test.ts': 10,
  'test/faults/documents.test.ts': 10,
  'test/faults/replace.test.ts': 10,
  'test/faults/disk.test.ts': 10,
  'test/etcd-command/refusals.test.ts': 10,
  'test/member/odd-requests.process.test.ts': 10,
  'test/member/wal/wal-crash.test.ts': 6,
  'test/member/embed/connect.test.ts': 6,
  'test/member/client-url/client-listener.test.ts': 6,
  'test/sim/simulate-machine.test.ts': 5,
  'test/sim/coordination.test.ts': 5,
  'test/member/raft/faults.test.ts': 5,
}

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    return sorted.toSorted(
      (a, b) => groupOf(a) - groupOf(b) || placeOf(a) - placeOf(b) || secondsOf(b) - secondsOf(a),
    )
  }
}

function groupOf({ project }: TestSpecification): number {
  return project.config.sequence.groupOrder
}

/** vitest keeps a worker, with all that it has compiled, only if the next file is of the same project. */
function placeOf({ project }: TestSpecification): number {
  return project.vitest.projects.indexOf(project)
}

function secondsOf({ moduleId }: TestSpecification): number {
  return SECONDS[relative(process.cwd(), moduleId)] ?? 0
}
