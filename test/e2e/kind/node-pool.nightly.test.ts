// Every node of a pool with local volumes is drained under writes, and no request fails. As in a
// surge upgrade there is one spare node, here the control plane, and each emptied node returns as
// the successor of the next. Then two members share a zone, and the plugin moves one.

import { afterAll, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { Plugin } from '../../operator/plugin/support/plugin.ts'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { kubectl } from '../support/kubectl.ts'
import { cannotTakeNodes, cordon, drain, uncordon, workerNodes } from '../support/nodes.ts'
import { operatorRolledOut } from '../support/operator-release.ts'
import { RaftCluster, type RaftClusterObject } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('node-pool')
const IN = `--namespace=${NAMESPACE}`
const ZONE = 'topology.kubernetes.io/zone'
const ZONES = ['a', 'b', 'c']
const CONTROL_PLANE = 'node-role.kubernetes.io/control-plane'
const POOL_SECONDS_MAX = 300

let cluster: RaftCluster | undefined
let nodes: readonly string[] = []

afterAll(async () => {
  if (nodes.length === 0) return
  await kubectl(['uncordon', ...nodes])
  await kubectl(['label', 'nodes', ...nodes, `${ZONE}-`])
  await operatorRolledOut()
  await cluster?.delete()
})

async function offer(node: string, zone: string): Promise<void> {
  await kubectl(['label', 'node', node, '--overwrite', `${ZONE}=${zone}`])
  await uncordon(node)
}

function nodesOf({ status }: RaftClusterObject): readonly (string | undefined)[] {
  return status?.members?.map(({ node }) => node) ?? []
}

function survives(unit: string): Promise<RaftClusterObject> {
  return cluster!.shows(`it to survive a ${unit}`, 150_000, ({ status }) => {
    return status?.phase === 'Healthy' && status.placement?.survives === unit
  })
}

/** A drain begins while the previous member is still joining, and must wait for it. */
async function replacePool(pool: readonly string[]): Promise<void> {
  for (const [index, node] of pool.entries()) {
    const successor = nodes[index]!
    await offer(successor, ZONES[index]!)
    expect(await drain(node, 150)).toMatchObject({ done: true })
    await cluster!.shows(`a member on ${successor}`, 150_000, (seen) =>
      nodesOf(seen).includes(successor),
    )
  }
  await survives('Zone')
}

async function repairByHand(plugin: Plugin, pool: readonly string[]): Promise<void> {
  const patch = JSON.stringify({ spec: { selfHeal: { moveMembers: false } } })
  await kubectl(['patch', 'raftcluster', 'demo', IN, '--type=merge', '--patch', patch])
  await offer(pool[2]!, 'c')
  await offer(pool[1]!, 'b')
  await survives('Node')
  const { stdout: screen } = await plugin.run(`status ${IN}`)
  console.info(screen)
  expect(screen).toMatch(/1 member or a node\n+PoorPlacement: 2 of 3 members share zone b/)
  const [, command] = /`kubectl raftbase (move .*?)`/.exec(screen.replaceAll(/\s+/g, ' '))!
  const moving = plugin.start(`${command} --timeout=150s`)
  onTestFinished(() => moving.kill())
  await moving.ended
  console.info(moving.stderr)
  expect(moving.stdout).toContain(`has moved to ${pool[2]}.`)
  await survives('Zone')
}

test('a pool of nodes is replaced by drains alone, and no request fails', async ({ skip }) => {
  const reason = await cannotTakeNodes('node-pool', 3)
  skip(reason !== undefined, reason)
  onTestFailed(() => printDiagnostics(NAMESPACE))
  const pool = await workerNodes()
  const spare = await kubectl([
    'get',
    'nodes',
    '-l',
    CONTROL_PLANE,
    '-o=jsonpath={.items[0].metadata.name}',
  ])
  nodes = [spare, ...pool]
  await cordon(spare)
  for (const [index, node] of pool.entries()) await offer(node, ZONES[index]!)
  cluster = await RaftCluster.create(NAMESPACE, 'demo', {
    replicas: 3,
    storage: { whenDeleted: 'Delete' },
    scheduling: { tolerations: [{ key: CONTROL_PLANE, operator: 'Exists' }] },
    selfHeal: { moveMembers: true },
  })
  const plugin = await Plugin.build()
  onTestFinished(() => plugin.remove())
  await survives('Zone')
  const wide = await kubectl(['get', 'raftclusters', IN, '--output=wide'])
  console.info(`${await kubectl(['get', 'raftclusters', IN])}\n${wide}`)
  expect(wide).toMatch(/ SURVIVES .*\n.* Zone /)
  await uncordon(spare)
  const writer = await ClusterWriter.start(NAMESPACE, 'demo')
  // The writer's first connections may precede the endpoints of the Service.
  const { failures, lastFailure } = await writer.report()

  const startedMs = performance.now()
  await replacePool(pool)
  const seconds = Math.round((performance.now() - startedMs) / 1000)
  console.info(`three nodes were replaced in ${seconds} s`, await writer.report())
  await repairByHand(plugin, pool)
  const events = await kubectl(['events', '--for=raftcluster/demo', IN])
  console.info(events)
  await writer.settle('moved')
  expect(await writer.report()).toMatchObject({ failures, lastFailure })
  await writer.stop()
  expect(events).toMatch(/Warning +PoorPlacement/)
  expect(seconds).toBeLessThan(POOL_SECONDS_MAX)
}, 720_000)
