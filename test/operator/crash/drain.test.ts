// Tests that planned changes drain members first. The invariants check every removal and hibernation.

import { expect, test } from 'vitest'
import { ClusterSimulation } from './cluster-simulation.ts'
import { targetOf } from './sim-data.ts'
import { bootstrap, isOfSize } from './suite.ts'

async function serving(replicas: number): Promise<ClusterSimulation> {
  const world = new ClusterSimulation({ seed: 1, spec: { replicas } })
  await bootstrap(world)
  await world.runSteps(40)
  return world
}

const isDraining = (world: ClusterSimulation) => () => world.status.operation?.step === 'Drain'

test('voters leave the Services before they are removed or hibernate', async () => {
  const world = await serving(5)
  world.change('three members', { replicas: 3 })
  await world.until('there are three', isOfSize(world, 3))
  await world.runSteps(40)
  world.change('hibernation', { replicas: 0 })
  await world.until('it hibernates', () => world.status.phase === 'Hibernated')
  expect(world.status.hibernatedReplicas).toBe(3)
})

test.each([
  ['a cancelled scale-down', 3, ['demo-4']],
  ['a cancelled hibernation', 0, ['demo-0', 'demo-1', 'demo-2', 'demo-3', 'demo-4']],
])('%s returns its pods to the Services', async (_what, replicas, drained) => {
  const world = await serving(5)
  const uids = () => world.kubernetes.pods().map(({ metadata }) => metadata.uid)
  const before = uids()
  world.change('fewer members', { replicas })
  await world.until('it drains', isDraining(world))
  await world.runSteps(1)
  expect(world.invariants.routing.unrouted()).toEqual(drained)
  world.change('five members', { replicas: 5 })
  await world.until('it has settled', isOfSize(world, 5))
  await world.runSteps(8)
  expect([world.invariants.routing.unrouted(), uids()]).toEqual([[], before])
})

test.each([
  ['a scale-down', 3],
  ['a hibernation', 0],
])('a pause undoes the drain of %s, which then begins again', async (_what, replicas) => {
  const world = await serving(5)
  const file = () => JSON.stringify(world.store.get(targetOf('v1/configmaps', 'demo-membership')))
  world.change('fewer members', { replicas })
  await world.until('it drains', isDraining(world))
  expect(file()).toContain('draining')
  world.change('a pause', { paused: true })
  await world.runSteps(100)
  expect(world.invariants.routing.unrouted()).toEqual([])
  expect(file()).not.toContain('draining')
  world.change('the end of the pause', { paused: false })
  await world.until('the pods are gone', () => world.kubernetes.pods().length === replicas)
})

test('an outage of the operator does not count as time to leave the Services', async () => {
  const world = await serving(3)
  world.change('hibernation', { replicas: 0 })
  await world.until('the drain begins', () => world.status.operation?.step === 'LeaveServices')
  world.skip(40_000)
  await world.until('it drains', isDraining(world))
  world.invariants.routing.sample()
  expect(world.invariants.routing.unrouted()).toHaveLength(3)
})

test.each(['v1/services', 'v1/pods'])(
  'a hibernation waits while changes of %s are refused',
  async (collection) => {
    const world = await serving(3)
    world.refuses = ({ target }) => target.collection === collection
    world.scale(0)
    await world.runSteps(100)
    expect(world.status.problem).toBe('Rejected')
    expect(world.status.operation?.message).toContain('up to 600 s')
    world.skip(600_000)
    await world.until('it stops waiting', isDraining(world))
  },
)

test('a drained voter stays, and serves again, if another member fails meanwhile', async () => {
  const world = await serving(5)
  world.change('three members', { replicas: 3 })
  await world.until('it drains', isDraining(world))
  world.kubernetes.unschedulable.add('demo-1')
  world.kubernetes.lose('demo-1', { withVolume: false })
  await world.runSteps(80)
  expect([world.members.raft?.voters.length, world.invariants.routing.unrouted()]).toEqual([5, []])
})

test.each([
  { requestSeconds: 15, drainSeconds: 15 },
  { requestSeconds: Infinity, drainSeconds: 30 },
])('a request of $requestSeconds s delays a removal by $drainSeconds s', async (times) => {
  const application = { image: 'app:1' }
  const world = new ClusterSimulation({ seed: 1, spec: { replicas: 5, application } })
  await bootstrap(world)
  world.members.programs.openRequests = 1
  world.change('three members', { replicas: 3 })
  await world.until('it drains', isDraining(world))
  const startMs = world.nowMs
  const seconds = (): number => (world.nowMs - startMs) / 1000
  await world.until('one is removed', () => {
    if (seconds() >= times.requestSeconds) world.members.programs.openRequests = 0
    return world.members.raft?.voters.length === 4
  })
  expect(Math.abs(seconds() - times.drainSeconds - 1)).toBeLessThanOrEqual(2)
})
