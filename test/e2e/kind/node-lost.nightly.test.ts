// The leader's node stops under writes, as in a power failure, and comes back. The others continue,
// and its member returns with its data and identity. Then another node is lost for good with its
// disk. Its member is replaced elsewhere, and no acknowledged write is lost. This scenario runs
// last, because a node is missing afterwards.

import { afterAll, expect, onTestFailed, test } from 'vitest'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { cannotTakeNodes, removeWorker, startWorker, stopWorker } from '../support/nodes.ts'
import { operatorRolledOut } from '../support/operator-release.ts'
import { condition, identities, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('node-lost')
/** New connections are still routed to a dead node until Kubernetes notices that it is gone. */
const GAP_MS_MAX = 20_000

let cluster: RaftCluster | undefined
let stopped: string | undefined

afterAll(async () => {
  if (stopped !== undefined) await startWorker(stopped)
  await operatorRolledOut()
  await cluster?.delete()
})

test('the member of a stopped node returns, and that of a node lost with its disk is replaced', async ({
  skip,
}) => {
  const reason = await cannotTakeNodes('node-lost', 3)
  skip(reason !== undefined, reason)
  onTestFailed(() => printDiagnostics(NAMESPACE))
  cluster = await RaftCluster.create(NAMESPACE, 'demo', {
    replicas: 3,
    storage: { whenDeleted: 'Delete' },
    selfHeal: { unreachableSeconds: 60 },
  })
  const before = await cluster.becomesReady()
  const nodeOf = new Map(before.status!.members!.map(({ name, node }) => [name, node!]))
  expect(new Set(nodeOf.values()).size).toBe(3)
  const leader = before.status!.leader!.name
  const writer = await ClusterWriter.start(NAMESPACE, 'demo')
  await writer.mark()

  stopped = nodeOf.get(leader)!
  await stopWorker(stopped)
  // The leading operator may have run on that node too. Then the other one takes over.
  const without = await cluster.shows('two of three without it', 90_000, ({ status }) => {
    return status?.ready === '2/3' && status.leader !== undefined && status.leader.name !== leader
  })
  expect(condition(without, 'QuorumAvailable')?.status).toBe('True')
  await writer.acknowledges(100)
  await startWorker(stopped)
  stopped = undefined
  const back = await cluster.becomesReady(120_000)
  expect(identities(back)).toEqual(identities(before))
  const { longestGapMs } = await writer.report()
  console.info(`${longestGapMs} ms without an acknowledgement while a node stopped and came back`)
  expect(longestGapMs).toBeLessThan(GAP_MS_MAX)
  await writer.verify()

  const lost = back.status!.members!.find(({ role }) => role === 'Follower')!.name
  const startedMs = performance.now()
  await removeWorker(nodeOf.get(lost)!)
  const after = await cluster.shows(`${lost} to be replaced`, 240_000, (seen) => {
    const isNew = ![identities(before)[lost], ''].includes(identities(seen)[lost] ?? '')
    return isNew && seen.status?.ready === '3/3' && seen.status.phase === 'Healthy'
  })
  const seconds = Math.round((performance.now() - startedMs) / 1000)
  expect(after.status!.clusterId).toBe(before.status!.clusterId)
  expect(after.status!.votingMembers).toBe(3)
  expect(after.status!.members!.find(({ name }) => name === lost)!.node).not.toBe(nodeOf.get(lost))
  await writer.acknowledges(50)
  const verified = await writer.verify()
  await writer.stop()
  console.info(`${lost} replaced ${seconds} s after its node was gone; ${verified} writes there`)
}, 480_000)
