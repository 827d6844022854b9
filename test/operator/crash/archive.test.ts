// Runs the real reconciler against an API server that refuses the archiver's Deployment.

import { expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { bootstrap } from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

test('a refused write of the archiver leaves the cluster ready, and is repeated later', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { replicas: 1 } })
  world.members.levels.set('0.1.0', 2)
  await bootstrap(world)
  world.members.raft!.level = 2
  const said = () => conditionOf(world.status.conditions, 'ArchiveHealthy')?.message ?? ''
  for (const [verb, backup] of [
    ['create', { pvc: { claimName: 'one' }, archive: {} }],
    ['update', { pvc: { claimName: 'two' } }],
    ['delete', null],
  ] as const) {
    const refusal = `${verb} archiver Deployment demo-archive was refused`
    world.refuses = ({ target }) => target.name === 'demo-archive'
    world.change(verb, { backup })
    await world.until(refusal, () => said().includes(refusal))
    expect(conditionOf(world.status.conditions, 'Ready')?.status).toBe('True')
    world.refuses = () => false
    world.skip(60_000)
    await world.until('it is accepted', () => !said().includes(refusal))
  }
  expect(world.status.archive).toBeUndefined()
})
