// A wrong `clusterDomain` is corrected before the cluster has formed, or changed when it just has.

import { expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { expectedClusterId } from '../../../operator/src/api/names.ts'
import { readRaftCluster } from '../../../operator/src/api/validate.ts'
import { MEMBERSHIP } from './scene.ts'
import { WRONG_DOMAIN } from './sim-kubernetes.ts'
import { describeSparseScenarios, isOfSize } from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

const WRONG = { clusterDomain: WRONG_DOMAIN }
const OWN = { source: 'SelfManaged', duration: '2160h' }
const uidsOf = (objects: readonly { metadata: { uid: string } }[]) =>
  objects.map(({ metadata }) => metadata.uid)

async function correct(world: ClusterSimulation): Promise<void> {
  world.createCluster()
  await world.until(
    'the members wait for each other',
    () => conditionOf(world.status.conditions, 'Bootstrapped')?.reason === 'WaitingForQuorum',
  )
  const claims = uidsOf(world.kubernetes.claims())
  world.change('the right domain', { clusterDomain: 'cluster.local' })
  await world.until('it has formed', isOfSize(world, 3))
  expect(uidsOf(world.kubernetes.claims())).toEqual(claims)
  expect(world.status.replacements).toBeUndefined()
  expect(JSON.stringify(world.store.find(MEMBERSHIP))).not.toContain(WRONG.clusterDomain)
  // The operator must arrive at the same ID if it ever loses its records.
  const founding = { token: world.uid, replicas: 3 }
  expect(world.status.clusterId).toBe(expectedClusterId(readRaftCluster(world.cluster!)!, founding))
}

describeSparseScenarios([
  ['a wrong domain is corrected', WRONG, correct, 1],
  [
    'a wrong domain is corrected in the certificates too',
    { ...WRONG, tls: { peer: OWN, client: { ...OWN, mode: 'Mutual' } } },
    correct,
    7,
  ],
])

const NAMES = ['demo-0', 'demo-1', 'demo-2']

test.each([
  ['answer at once', 0, false],
  ['stay silent for a while', 80, false],
  ['restart in the other domain', 80, true],
])('members that have formed unseen and %s keep their data', async (_what, steps, restarts) => {
  const world = new ClusterSimulation({ seed: 1 })
  const { members, kubernetes } = world
  for (const name of NAMES) members.silent.add(name)
  world.createCluster()
  await world.until('they have formed', () => members.hasQuorum)
  await world.runSteps(10)
  const objects = () => uidsOf([...kubernetes.claims(), ...(restarts ? [] : kubernetes.pods())])
  const before = objects()
  world.change('another domain', { clusterDomain: 'other.example' })
  await world.runSteps(steps)
  for (const name of restarts ? NAMES : []) kubernetes.deletePod(name)
  members.silent.clear()
  await world.runSteps(20)
  expect([world.status.phase, world.status.clusterId]).toEqual(['Failed', undefined])
  expect(conditionOf(world.status.conditions, 'Ready')?.message).toContain('change it back')
  world.change('the previous domain', { clusterDomain: null })
  await world.until('it is healthy', isOfSize(world, 3))
  expect([members.formedCount, objects()]).toEqual([1, before])
})
