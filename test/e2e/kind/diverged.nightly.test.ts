// A member starts on a volume that is marked as diverged. The operator replaces it under a new
// identity, leaves the others alone, and no acknowledged write is lost.

import { afterAll, expect, onTestFailed, test } from 'vitest'
import { DATA_DIRECTORY } from '../../../operator/src/resources/member-arguments.ts'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { kubectl } from '../support/kubectl.ts'
import { operatorRolledOut } from '../support/operator-release.ts'
import { identities, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('diverged')

let cluster: RaftCluster | undefined

afterAll(async () => {
  await operatorRolledOut()
  await cluster?.delete()
})

test('a member that is marked as diverged is replaced in place', async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  cluster = await RaftCluster.create(NAMESPACE, 'demo', {
    replicas: 3,
    storage: { whenDeleted: 'Delete' },
  })
  const before = await cluster.becomesReady()
  const writer = await ClusterWriter.start(NAMESPACE, 'demo')
  await writer.acknowledges(50)
  const victim = before.status!.members!.find(({ role }) => role === 'Follower')!.name
  const { [victim]: was, ...others } = identities(before)

  // The image has no shell, and a member reads the mark only when it starts.
  const mark = `require("fs").writeFileSync("${DATA_DIRECTORY}/diverged.json","{}")`
  await kubectl(['exec', victim, '-n', NAMESPACE, '--', '/nodejs/bin/node', '-e', mark])
  await kubectl(['delete', 'pod', victim, '-n', NAMESPACE, '--wait=false'])

  const after = await cluster.shows(`${victim} to be replaced`, 180_000, (seen) => {
    const isNew = ![was, ''].includes(identities(seen)[victim] ?? '')
    return isNew && seen.status?.ready === '3/3' && seen.status.phase === 'Healthy'
  })
  expect(after.status!.clusterId).toBe(before.status!.clusterId)
  expect(after.status!.votingMembers).toBe(3)
  expect(identities(after)).toMatchObject(others)
  await writer.acknowledges(50)
  await writer.verify()
  await writer.stop()
})
