// Replays failures that the status has misreported, with an operator that reconciles only as often
// as a real one. The oracle (status-oracle.ts) checks every step.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { targetOf } from './sim-data.ts'
import { bootstrap, isAt, isOfSize, isSettled } from './suite.ts'
import { ClusterSimulation, type SimulationOptions } from './cluster-simulation.ts'
import { seeds } from '../../support/seeds.ts'

const NAMES = ['demo-0', 'demo-1', 'demo-2']
const APPLICATION = { application: { image: 'app:1' }, update: { minHealthySeconds: 1 } }

/**
 * Returns a cluster whose operator has been idle for seven of the ten seconds between reconciles.
 */
async function idle(spec: SimulationOptions['spec'] = {}, seed = 1): Promise<ClusterSimulation> {
  const world = new ClusterSimulation({ seed, spec, isPaced: true, turnPercent: 100 })
  await bootstrap(world)
  await world.until('the operator is idle', () => world.nowMs - world.reconciledAtMs >= 7000)
  return world
}

/** Returns the phases that are shown during that time, without repetitions. */
async function phasesIn(world: ClusterSimulation, seconds: number): Promise<readonly unknown[]> {
  const phases = [world.status.phase]
  for (let step = 0; step < 2 * seconds; step += 1) {
    await world.step()
    if (world.status.phase !== phases.at(-1)) phases.push(world.status.phase)
  }
  return phases
}

function freeze({ members }: ClusterSimulation, names: readonly string[]): void {
  for (const set of [members.stuck, members.silent]) {
    set.clear()
    for (const name of names) set.add(name)
  }
}

function setContainers(world: ClusterSimulation, name: string, containerStatuses: object[]): void {
  world.store.patch(targetOf('v1/pods', name), { status: { containerStatuses } } as never, 'status')
}

const running = ({ store }: ClusterSimulation) => ({
  name: 'member',
  state: { running: { startedAt: store.now().toISOString() } },
})

test('a short election is no outage and causes no warning', async () => {
  const world = await idle()
  world.members.raft!.isElecting = true
  expect(await phasesIn(world, 2)).toEqual(['Healthy'])
  expect(conditionOf(world.status.conditions, 'QuorumAvailable')?.reason).toBe('Electing')
  world.members.raft!.isElecting = false
  expect(await phasesIn(world, 10)).toEqual(['Healthy'])
  expect(world.events.filter(({ type }) => type === 'Warning')).toEqual([])
})

test('an election that does not end is an outage within ten seconds', async () => {
  const world = await idle()
  world.members.raft!.isElecting = true
  expect(await phasesIn(world, 10)).toEqual(['Healthy', 'NoQuorum'])
  expect(world.status.problem).toBe('NoLeader')
})

test('a frozen leader is reported within ten seconds', async () => {
  const world = await idle()
  await world.until('the operator has just looked', () => world.reconciledAtMs === world.nowMs)
  freeze(world, [world.members.leader!.name])
  expect(await phasesIn(world, 10)).toEqual(['Healthy', 'Degraded'])
  expect(world.status.ready).toBe('2/3')
})

test('a full outage is NoQuorum, even while Kubernetes shows running pods', async () => {
  const world = await idle()
  freeze(world, NAMES)
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'NoQuorum'])
  expect(world.status.problem).toBe('Unobserved')
})

test('a container that is slow to start is not reported as an update', async () => {
  const world = await idle()
  setContainers(world, 'demo-1', [running(world), { name: 'proxy', ready: false }])
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'Degraded'])
})

test('members that only the operator cannot reach are not called lost', async () => {
  const world = await idle()
  for (const name of NAMES.slice(1)) world.members.silent.add(name)
  await world.runSteps(60)
  expect(world.status.problem).toBe('Unobserved')
})

test('Ready is False while scaling waits for a rollout', async () => {
  const world = await idle(APPLICATION)
  world.change('another image', { application: { image: 'app:2' } })
  await world.until('it is rolled out', isAt(world, '2'))
  const terminated = { exitCode: 1, finishedAt: world.store.now().toISOString() }
  setContainers(world, 'demo-1', [{ ...running(world), lastState: { terminated } }])
  await world.until('the crash is noticed', () => world.status.operation?.type === 'Rollout')
  world.scale(5)
  await world.runSteps(20)
  expect(world.status.ready).toBe('3/5')
  expect(conditionOf(world.status.conditions, 'Ready')).toMatchObject({
    status: 'False',
    message: expect.stringContaining('the change from 3 to 5 members comes after it') as string,
  })
  await world.until('it has grown', isOfSize(world, 5))
})

test.each(seeds(6))(
  'the status follows random failures within 20 seconds, seed %i',
  async (seed) => {
    const world = await idle({ update: { minHealthySeconds: 1 } }, seed)
    const prng = new SeededPrng(seed)
    const some = () => NAMES.filter(() => prng.next(2) === 0)
    const changes = [
      () => freeze(world, some()),
      () => freeze(world, []),
      () => (world.members.raft!.isElecting = prng.next(2) === 0),
      () => some().map((name) => world.kubernetes.lose(name, { withVolume: false })),
      () => world.upgrade(`0.1.${prng.next(3)}`),
      () => world.scale(prng.next(2) === 0 ? 3 : 5),
    ]
    for (let count = 0; count < 12; count += 1) {
      const index = prng.next(changes.length)
      world.note(`change ${index}`)
      changes[index]!()
      await world.runSteps(1 + prng.next(60))
    }
    freeze(world, [])
    world.members.raft!.isElecting = false
    await world.until('it is healthy', isSettled(world))
    expect(world.status.problem).toBeUndefined()
  },
)
