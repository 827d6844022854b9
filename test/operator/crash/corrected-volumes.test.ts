// Tests correcting a `spec.storage` that cannot be provisioned, in each operation that waits for a
// volume.

import { expect, test } from 'vitest'
import { STATEFUL_SET } from './scene.ts'
import { bootstrap, isOfSize } from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

const RETIRED = { storage: { size: '8Gi', storageClassName: 'retired' } }
const QUICK = { update: { minHealthySeconds: 1 } }

function retire(world: ClusterSimulation, word: string): void {
  world.kubernetes.isUnprovisioned = (claim) => JSON.stringify(claim['spec']).includes(word)
}

async function correct(
  world: ClusterSimulation,
  storage: Record<string, string>,
  volume: string,
): Promise<void> {
  await world.until('a claim waits', () => world.data.volumes().join().includes('undefined'))
  await world.runSteps(20)
  world.change('a correction', { storage })
  const isDone = () => world.data.volumes().join() === [volume, volume, volume].join()
  await world.until('the volumes are as asked', () => isDone() && isOfSize(world, 3)())
}

test.each([
  ['a first start', {}],
  ['a restore', { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } }],
])('%s continues with a corrected storage class', async (_what, spec) => {
  const world = new ClusterSimulation({ seed: 1, spec: { ...RETIRED, ...spec } })
  world.data.addClass('fast')
  retire(world, 'retired')
  world.createCluster()
  await correct(world, { storageClassName: 'fast' }, '8Gi fast')
  expect(world.members.formedCount).toBe(1)
})

test('a replacement continues with a corrected storage class', async () => {
  const world = new ClusterSimulation({ seed: 2, spec: { ...RETIRED, ...QUICK } })
  world.data.addClass('fast')
  await bootstrap(world)
  retire(world, 'retired')
  world.members.damage('demo-1')
  await world.until('it is replaced', () => world.status.operation?.type === 'Replace')
  await correct(world, { storageClassName: 'fast' }, '8Gi fast')
  expect(world.members.raft?.voters).toHaveLength(3)
})

test('a volume migration continues with a corrected size', async () => {
  const world = new ClusterSimulation({ seed: 3, spec: QUICK })
  world.data.isExpandable = false
  await bootstrap(world)
  retire(world, '1000Gi')
  world.change('far too much', { storage: { size: '1000Gi' } })
  await correct(world, { size: '20Gi' }, '20Gi default')
  expect(world.members.raft?.voters).toHaveLength(3)
})

test('no member migrates to a larger volume if the storage class is missing', async () => {
  const world = new ClusterSimulation({ seed: 4, spec: { ...RETIRED, ...QUICK } })
  world.data.isExpandable = false
  await bootstrap(world)
  world.change('more', { storage: { size: '20Gi' } })
  await world.until('it is said', () => world.status.problem === 'ClassMissing')
  await world.runSteps(60)
  expect(world.members.raft?.configuration.epoch).toBe(0)
})

test('a protected cluster that is deleted while it has no StatefulSet gets a new one and keeps its pods', async () => {
  const world = new ClusterSimulation({ seed: 5, spec: { deletionProtection: true } })
  await bootstrap(world)
  const pods = world.kubernetes.pods().map(({ metadata }) => metadata.uid)
  const { uid } = world.store.get(STATEFUL_SET).metadata
  world.change('more', { storage: { size: '20Gi' } })
  const isThere = () => {
    const metadata = world.store.find(STATEFUL_SET)?.metadata
    return metadata !== undefined && metadata.deletionTimestamp === undefined
  }
  await world.until('it is given up', () => !isThere())
  world.deleteCluster()
  await world.runSteps(40)
  expect([world.status.operation?.step, isThere()]).toEqual(['Held', true])
  expect(world.store.get(STATEFUL_SET).metadata.uid).not.toBe(uid)
  expect(world.kubernetes.pods().map(({ metadata }) => metadata.uid)).toEqual(pods)
})
