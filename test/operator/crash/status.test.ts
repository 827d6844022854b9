// Replays failures that the status has misreported, with an operator that reconciles only as often
// as a real one. The oracle (status-oracle.ts) checks every step.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { messagesOf } from './messages.ts'
import { targetOf } from './sim-data.ts'
import { bootstrap, isAt, isOfSize, isSettled } from './suite.ts'
import { ClusterSimulation, type SimulationOptions } from './cluster-simulation.ts'
import { seeds } from '../../support/seeds.ts'

const NAMES = ['demo-0', 'demo-1', 'demo-2']
/** A lag is reported only in a log of this length. */
const LOG_ENTRIES = 50_000
const UPDATE = { minHealthySeconds: 1 }
const BOTH_TIERS = { application: { image: 'app:1', clients: {} }, update: UPDATE }
const PLAIN_VOTERS = {
  application: { ...BOTH_TIERS.application, plainVoters: true },
  update: UPDATE,
}
const APPLICATIONS = [
  ['both tiers', BOTH_TIERS],
  ['plain voters', PLAIN_VOTERS],
] as const

/**
 * Returns a cluster whose operator has been idle for seven of the ten seconds between reconciles.
 * From then on, its containers take time to start and to stop.
 */
async function idle(spec: SimulationOptions['spec'] = {}, seed = 1): Promise<ClusterSimulation> {
  const world = new ClusterSimulation({ seed, spec, isPaced: true, turnPercent: 100 })
  await bootstrap(world)
  world.members.raft!.committed += LOG_ENTRIES
  await world.runSteps(30)
  world.kubernetes.containers.isSlow = true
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

// Without the count there is no quorum margin, on which the critical alert depends.
test.for([
  ['the first two volumes are lost', NAMES.slice(0, 2), true],
  ['no pod runs', NAMES, false],
] as const)('the voters are still counted when %s', async ([, names, withVolume]) => {
  const world = await idle()
  for (const name of names) {
    if (!withVolume) world.kubernetes.unschedulable.add(name)
    world.kubernetes.lose(name, { withVolume })
  }
  await world.runSteps(120)
  expect(world.status).toMatchObject({ phase: 'NoQuorum', votingMembers: 3 })
})

test('a full outage counts the voters while a deletion is held', async () => {
  const world = await idle({ deletionProtection: true })
  world.deleteCluster()
  for (const name of NAMES) {
    world.kubernetes.unschedulable.add(name)
    world.kubernetes.lose(name, { withVolume: false })
  }
  await world.runSteps(120)
  expect(world.status).toMatchObject({ operation: { step: 'Held' }, votingMembers: 3 })
})

test('the planned restart of a single member pages nobody', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { replicas: 1 }, turnPercent: 100 })
  await bootstrap(world)
  world.kubernetes.containers.mayStart = () => false
  world.change('another version', { version: '0.2.0' })
  const quorum = () => conditionOf(world.status.conditions, 'QuorumAvailable')?.reason
  await world.until('it is down', () => quorum() === 'QuorumLost')
  expect(world.status.votingMembers).toBeUndefined()
})

test('a container that is slow to start is not reported as an update', async () => {
  const world = await idle()
  world.kubernetes.containers.isSlow = false
  setContainers(world, 'demo-1', [running(world), { name: 'proxy', ready: false }])
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'Degraded'])
})

test('members that only the operator cannot reach are not called lost', async () => {
  const world = await idle()
  for (const name of NAMES.slice(1)) world.members.silent.add(name)
  await world.runSteps(60)
  expect(world.status.problem).toBe('Unobserved')
})

const textOf = ({ status }: ClusterSimulation) => messagesOf(status).join('\n')

test.each(APPLICATIONS)(
  'a first start with %s is Bootstrapping, and blames nothing',
  async (_, spec) => {
    const world = new ClusterSimulation({
      seed: 1,
      spec,
      isPaced: true,
      turnPercent: 100,
      isSlow: true,
    })
    const said = new Set<string>()
    world.createCluster()
    await world.until('it is healthy', () => {
      said.add(`problem ${world.status.problem}`).add(textOf(world))
      return isSettled(world)()
    })
    expect([...said].filter((text) => /problem [A-Z]|startMember|policies/.test(text))).toEqual([])
  },
)

test.each(APPLICATIONS)('waking with %s lasts until a client pod serves', async (_, spec) => {
  const world = await idle(spec)
  world.scale(0)
  await world.until('it sleeps', () => world.status.phase === 'Hibernated')
  world.scale(3)
  await world.until('it wakes', () => world.status.phase === 'Scaling')
  const phases = new Set<unknown>()
  await world.until('a client pod serves', () => {
    const serves = world.clients.ready.length > 0
    if (!serves) phases.add(world.status.phase)
    return serves
  })
  await world.until('it is healthy', isSettled(world))
  expect([...phases]).toEqual(['Scaling'])
})

test('with plain voters, Ready follows the only client pod', async () => {
  const world = await idle(PLAIN_VOTERS)
  world.kubernetes.deletePod(world.clients.pods()[0]!.metadata.name)
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'Degraded', 'Healthy'])
  world.clients.scale(0)
  expect(await phasesIn(world, 30)).toEqual(['Healthy'])
  world.clients.scale(1)
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'Scaling', 'Healthy'])
})

test('deleted voters have a quorum until they exit, and none until they have started', async () => {
  const world = await idle()
  for (const name of NAMES) world.kubernetes.deletePod(name)
  expect(await phasesIn(world, 9)).toEqual(['Healthy', 'Degraded'])
  const problems = new Set<unknown>()
  await world.until('they are back', () => problems.add(world.status.problem) && isSettled(world)())
  expect([...problems]).toEqual(['MemberDown', 'QuorumLost', undefined])
})

/** Returns a cluster whose pods all run a new image, with the rollback window still open. */
async function onTrial(): Promise<ClusterSimulation> {
  const world = await idle(BOTH_TIERS)
  world.change('another image', { application: { image: 'app:2' } })
  await world.until('it is rolled out', isAt(world, '2'))
  await world.runSteps(90)
  world.events.length = 0
  return world
}

const TIERS = ['kubernetes', 'clients'] as const

test.each(TIERS)('one crash or deletion among the pods of %s is no rollout', async (tier) => {
  const world = await onTrial()
  world.kubernetes.deletePod(world[tier].pods()[0]!.metadata.name)
  await world.runSteps(80)
  world.kubernetes.containers.crash(world[tier].pods()[0]!)
  expect(await phasesIn(world, 30)).toEqual(['Healthy', 'Degraded', 'Healthy'])
  world.scale(5)
  expect(await phasesIn(world, 2)).toEqual(['Healthy', 'Scaling'])
  expect(world.events.map(({ reason }) => reason)).not.toContain('RolloutStarted')
})

test('a crash loop reopens the rollout, which says how long scaling waits', async () => {
  const world = await onTrial()
  for (const _ of [1, 2]) world.kubernetes.containers.crash(world.kubernetes.pods()[0]!)
  await world.until('the loop is noticed', () => world.status.operation?.type === 'Rollout')
  world.scale(5)
  await world.runSteps(160)
  expect(conditionOf(world.status.conditions, 'Ready')).toMatchObject({
    status: 'False',
    message: expect.stringMatching(
      /300 s.*progressDeadlineSeconds.*3 to 5 members comes after it/,
    ) as string,
  })
  world.change('a shorter wait', { update: { progressDeadlineSeconds: 120 } })
  expect(await phasesIn(world, 5)).toEqual(['Updating', 'Scaling'])
  await world.until('it has grown', isOfSize(world, 5))
})

test.each(TIERS)(
  'a pod of %s that stays down after one crash reopens the rollout',
  async (tier) => {
    const world = await onTrial()
    const terminated = { exitCode: 1, finishedAt: world.store.now().toISOString() }
    world.kubernetes.containers.update(world[tier].pods()[0]!, { state: { terminated } })
    await world.runSteps(100)
    expect(world.status.operation).toBeUndefined()
    await world.runSteps(40)
    expect(world.status.operation?.type).toBe('Rollout')
  },
)

test('a crash loop is Degraded between its crashes, and each pod gets its event', async () => {
  const world = await idle(BOTH_TIERS)
  for (const tier of TIERS) {
    const crash = () => world.kubernetes.containers.crash(world[tier].pods()[0]!)
    crash()
    await world.runSteps(60)
    crash()
    expect(await phasesIn(world, 60)).toEqual(['Healthy', 'Degraded'])
    await world.until('it has stayed up', isSettled(world))
  }
  const events = world.events.filter(({ reason }) => reason === 'ApplicationFailing')
  expect(new Set(events.map(({ member }) => member)).size).toBe(2)
})

test('a broken image names the image that the other pods run', async () => {
  const world = await onTrial()
  world.change('a broken image', { application: { image: 'app:silent' } })
  await world.runSteps(60)
  expect(textOf(world)).toContain('back to image app:2, which other pods run, or to image app:1')
})

test.each(seeds(IS_NIGHTLY ? 6 : 2))(
  'the status follows random failures within 20 seconds, seed %i',
  async (seed) => {
    const world = await idle(seed % 3 === 0 ? PLAIN_VOTERS : { update: UPDATE }, seed)
    const prng = new SeededPrng(seed)
    const some = () => NAMES.filter(() => prng.next(2) === 0)
    const changes = [
      () => freeze(world, some()),
      () => freeze(world, []),
      () => (world.members.raft!.isElecting = prng.next(2) === 0),
      () => some().map((name) => world.kubernetes.lose(name, { withVolume: false })),
      () => some().map((name) => world.kubernetes.deletePod(name)),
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
