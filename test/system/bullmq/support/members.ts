// Starts member processes that end with the test.

import { onTestFinished } from 'vitest'
import { ProcessCluster } from '../../../support/process-cluster.ts'

export async function startMembers(
  count: number,
  flags: readonly string[] = [],
): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(count, flags)
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader()
  return cluster
}

export function endpointsOf({ members }: ProcessCluster): string[] {
  return members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
}
