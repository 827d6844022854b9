// Tests the effect of `kubectl delete raftcluster --cascade=…` on the members. After `orphan` they
// keep running, and a new RaftCluster of the same name and spec adopts them. `foreground` does not
// delete the members of a protected cluster.

import { expect } from 'vitest'
import { ownersOf } from '../../support/fake-api-store.ts'
import { KEY } from './scene.ts'
import { bootstrap, describeScenarios, destroy, isSettled, type NamedScenario } from './suite.ts'
import type { ClusterSimulation } from './cluster-simulation.ts'

const SOURCE = { source: 'SelfManaged' } as const
const OWNED = [
  'apps/v1/statefulsets',
  'policy/v1/poddisruptionbudgets',
  'v1/configmaps',
  'v1/secrets',
  'v1/serviceaccounts',
  'v1/services',
]

/** Returns the operators' pod deletions and StatefulSet scalings. */
function stopsIn(world: ClusterSimulation): readonly string[] {
  return world.trace.filter((line) =>
    / (delete pods \S+|patch statefulsets \S+ \(spec\))/.test(line),
  )
}

function ownersIn(world: ClusterSimulation): ReadonlySet<string> {
  const objects = OWNED.flatMap((collection) => world.store.list(collection, KEY.namespace))
  return new Set(objects.flatMap(({ metadata }) => ownersOf(metadata)))
}

async function leaveAndAdopt(world: ClusterSimulation): Promise<void> {
  await bootstrap(world)
  const { clusterId } = world.status
  world.deleteCluster('Orphan')
  await world.until('the RaftCluster is gone', () => world.cluster === undefined)
  await world.runSteps(20)
  expect([...ownersIn(world)]).toEqual([])
  expect(world.members.hasQuorum).toBe(true)
  world.invariants.forget()
  world.createCluster()
  await world.until('the new one has taken them over', isSettled(world))
  await world.until('it owns everything', () => ownersIn(world).has(world.uid))
  await world.runSteps(20)
  expect([...ownersIn(world)]).toEqual([world.uid])
  expect(stopsIn(world)).toEqual([])
  expect(world.status.clusterId).toBe(clusterId)
}

/** In a foreground deletion, the garbage collector does not wait for the owner's finalizers. */
async function protectedOutlives(world: ClusterSimulation): Promise<void> {
  await bootstrap(world)
  world.deleteCluster('Foreground')
  await world.until('it is held', () => world.status.operation?.step === 'Held')
  await world.runSteps(40)
  expect([world.status.operation?.step, world.members.hasQuorum]).toEqual(['Held', true])
  expect(stopsIn(world)).toEqual([])
  expect(world.store.list('v1/serviceaccounts')).toHaveLength(1)
}

const SCENARIOS: readonly NamedScenario[] = [
  [
    'the members are left, and adopted by the next RaftCluster, which takes their volumes along',
    { storage: { size: '1Gi', whenDeleted: 'Delete' } },
    async (world) => {
      await leaveAndAdopt(world)
      await destroy(world)
      expect(world.kubernetes.claims()).toEqual([])
    },
    6,
  ],
  [
    'members with certificates are left and adopted',
    { tls: { peer: SOURCE, client: SOURCE } },
    leaveAndAdopt,
    9,
  ],
  [
    'a protected cluster survives a foreground deletion, and is deleted once unprotected',
    { deletionProtection: true, tls: { peer: SOURCE, client: SOURCE } },
    async (world) => {
      await protectedOutlives(world)
      world.change('no protection', { deletionProtection: false })
      await world.until('the cluster is gone', () => world.cluster === undefined)
      const left = () => [...OWNED, 'v1/pods'].flatMap((kind) => world.store.list(kind))
      await world.until('its objects are gone', () => left().length === 0)
      await world.runSteps(10)
      expect(left()).toEqual([])
    },
    9,
  ],
  [
    'the members of a protected cluster keep running after an orphaning deletion',
    { deletionProtection: true },
    async (world) => {
      await bootstrap(world)
      world.deleteCluster('Orphan')
      await world.until('it is held', () => world.status.operation?.step === 'Held')
      world.change('no protection', { deletionProtection: false })
      await world.until('the RaftCluster is gone', () => world.cluster === undefined)
      await world.runSteps(20)
      expect([stopsIn(world), world.members.hasQuorum]).toEqual([[], true])
    },
    3,
  ],
]

describeScenarios(SCENARIOS)
