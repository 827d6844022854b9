// Tests the end of an operation, when reconciles return from direct reads to caches that may lag.

import { expect, test } from 'vitest'
import { ClusterSimulation } from './cluster-simulation.ts'
import { bootstrap } from './suite.ts'

test('caches that have not seen the pods start cause no QuorumLost', async () => {
  const world = new ClusterSimulation({ seed: 1 })
  await bootstrap(world)
  world.scale(0)
  await world.until('it sleeps', () => world.status.phase === 'Hibernated')
  world.scale(3)
  await world.until('its pods exist', () => world.kubernetes.pods().length > 0)
  world.areWatchesStalled = true
  await world.until('it has woken', () => world.status.operation === undefined)
  await world.runSteps(10)
  expect(world.events.map(({ reason }) => reason)).not.toContain('QuorumLost')
})
