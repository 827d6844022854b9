// Tests rollouts of a user's program with an operator that crashes, acts twice or has stale caches.

import { expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { RESTARTED_AT_ANNOTATION } from '../../../operator/src/api/labels.ts'
import { isRunning, tagOf, tagsOf } from './sim-kubernetes.ts'
import { bootstrap, describeSparseScenarios, isAt, type NamedScenario } from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

const DEADLINE_SECONDS = 60
const UPDATE = { minHealthySeconds: 2, progressDeadlineSeconds: DEADLINE_SECONDS }
const SPEC = {
  application: { image: 'app:1', ports: [{ name: 'http', port: 3000 }] },
  update: { ...UPDATE, onFailure: 'Rollback' },
}

function deploy(world: ClusterSimulation, tag: string): void {
  world.change(`image ${tag}`, { application: { image: `app:${tag}` } })
}

function podsOf(world: ClusterSimulation, tag: string) {
  return world.kubernetes.pods().filter((pod) => tagOf(pod) === tag)
}

function upToDate(world: ClusterSimulation): string {
  const { reason, message } = conditionOf(world.status.conditions, 'UpToDate') ?? {}
  return `${reason}: ${message}`
}

function setContainer(world: ClusterSimulation, name: string, container: object): void {
  const status = { containerStatuses: [{ name: 'member', restartCount: 1, ...container }] }
  world.store.patch({ collection: 'v1/pods', namespace: 'prod', name }, { status }, 'status')
}

function restart(world: ClusterSimulation, tag: string, message: string): void {
  world.kubernetes.containers.crash(podsOf(world, tag)[0]!, message)
}

const SCENARIOS: readonly NamedScenario[] = [
  [
    'new rules are activated only after their image has proved itself',
    SPEC,
    async (world) => {
      await bootstrap(world)
      for (const tag of ['3', '1', '2']) {
        deploy(world, tag)
        await world.until(`every pod has ${tag}`, isAt(world, tag))
        expect(world.members.programs.activeVersion).toBe(1)
      }
      expect(upToDate(world)).toContain('may go back to image app:1')
      await world.until('the rules are active', () => world.members.programs.activeVersion === 2)
      expect(world.status.application?.proven?.application?.image).toBe('app:2')
    },
    45,
  ],
]

describeSparseScenarios(SCENARIOS)

test.each([
  ['silent', 'calls startMember()'],
  ['unready', 'port 3000 refuses connections'],
  ['unverified', 'has not been compared'],
  ['diverged', 'MACHINE_DIVERGED'],
  ['newer', 'embeds raftbase 0.7.0, but spec.version is 0.1.0'],
])('a program that is %s reaches one pod and is rolled back', async (tag, cause) => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await bootstrap(world)
  const uids = () => world.kubernetes.pods().map(({ metadata }) => metadata.uid)
  const before = uids()
  deploy(world, tag)
  await world.until('it is rolled back', () => upToDate(world).startsWith('RolledBack'))
  await world.runSteps(4 * DEADLINE_SECONDS)
  expect(upToDate(world)).toContain(cause)
  expect(tagsOf(world.kubernetes.pods())).toEqual(['1'])
  expect(uids().filter((uid) => before.includes(uid))).toHaveLength(2)
  expect(world.members.programs.activeVersion).toBe(1)

  deploy(world, '2')
  await world.until('the next image gets its attempt', isAt(world, '2'))
})

test('a restart opens no rollback window, and does not retry a failed image', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  const uids = () => world.kubernetes.pods().map(({ metadata }) => metadata.uid)
  const restartAll = async (at: string): Promise<void> => {
    const [before, { proven, failed } = {}] = [uids(), world.status.application]
    world.change('a restart', { podMetadata: { annotations: { [RESTARTED_AT_ANNOTATION]: at } } })
    await world.until('every pod is new', () => {
      expect([tagsOf(world.kubernetes.pods()), world.status.rollbackVersion]).toEqual([
        ['1'],
        undefined,
      ])
      const isNew = uids().every((uid) => !before.includes(uid))
      return isNew && world.status.ready === '3/3' && world.status.operation === undefined
    })
    const after = world.status.application
    expect([after?.proven, after?.failed]).toEqual([proven, failed])
  }
  await bootstrap(world)
  await restartAll('first')
  expect(upToDate(world)).not.toContain('may go back')
  deploy(world, 'unready')
  await world.until('it is rolled back', () => upToDate(world).startsWith('RolledBack'))
  await world.runSteps(20)
  await restartAll('second')
})

test.each(['2', '1'])('a divergence of image %s holds the rollout after restarts', async (tag) => {
  const update = { ...UPDATE, minHealthySeconds: 20 }
  const world = new ClusterSimulation({ seed: 1, spec: { ...SPEC, update } })
  await bootstrap(world)
  deploy(world, '2')
  await world.until('one pod runs it', () => podsOf(world, '2').some(isRunning))
  for (const message of ['{"code":"MACHINE_DIVERGED"}', 'another crash']) {
    await world.runSteps(12)
    restart(world, tag, message)
  }
  await world.runSteps(4 * DEADLINE_SECONDS)
  expect(upToDate(world)).toMatch(/^RolloutPaused.*MACHINE_DIVERGED/)

  // An old pod that crashes meanwhile keeps its good image.
  const waiting = { reason: 'CrashLoopBackOff' }
  setContainer(world, podsOf(world, '1')[0]!.metadata.name, { state: { waiting } })
  await world.runSteps(20)
  expect(podsOf(world, '2')).toHaveLength(1)
})

test.each([
  { crashes: 1, tag: '2' },
  { crashes: 4, tag: '1' },
])('$crashes crashes after the last pod leave image $tag', async ({ crashes, tag }) => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await bootstrap(world)
  deploy(world, '2')
  await world.until('every pod has it', isAt(world, '2'))
  for (let i = 0; i < crashes; i++) {
    restart(world, '2', 'a crash')
    await world.runSteps(36)
  }
  await world.runSteps(6 * DEADLINE_SECONDS)
  expect(tagsOf(world.kubernetes.pods())).toEqual([tag])
  expect(world.members.programs.activeVersion).toBe(Number(tag))
})

test('an image that begins to crash while members join is rolled back, and they then join', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await bootstrap(world)
  deploy(world, '2')
  await world.until('every pod has it', isAt(world, '2'))
  await world.runSteps(40)
  world.kubernetes.containers.isSlow = true
  world.scale(5)
  await world.until('a learner runs', () => podsOf(world, '2').filter(isRunning).length > 3)
  const lastState = { terminated: { exitCode: 1 } }
  const state = { waiting: { reason: 'CrashLoopBackOff' } }
  for (const name of ['demo-1', 'demo-3'])
    setContainer(world, name, { restartCount: 2, state, lastState })
  await world.until('it is rolled back', () => upToDate(world).startsWith('RolledBack'))
  await world.until('all five serve', () => world.status.ready === '5/5')
  expect(tagsOf(world.kubernetes.pods())).toEqual(['1'])
})

test('new rules are not activated while one program has not opened the machine', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await bootstrap(world)
  world.members.programs.unopened.add('demo-2')
  deploy(world, '2')
  const proven = () => world.status.application?.proven?.application?.image
  await world.until('the image is proven', () => proven() === 'app:2')
  await world.runSteps(20)
  expect(world.members.programs.activeVersion).toBe(1)
  world.members.programs.unopened.clear()
  await world.until('the rules are active', () => world.members.programs.activeVersion === 2)
})

test('an image that never starts its member is rolled back without a quorum', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await bootstrap(world)
  deploy(world, 'silent')
  await world.until('one pod runs it', () => podsOf(world, 'silent').some(isRunning))
  world.kubernetes.lose(podsOf(world, '1')[0]!.metadata.name, { withVolume: false })
  await world.until('it is rolled back', () => upToDate(world).startsWith('RolledBack'))
  await world.until('all serve again', () => world.status.ready === '3/3')
  expect(tagsOf(world.kubernetes.pods())).toEqual(['1'])
})

test.each(['silent', 'unready'])('a first image that is %s can be corrected', async (tag) => {
  const world = new ClusterSimulation({
    seed: 1,
    spec: { ...SPEC, application: { image: `app:${tag}` } },
  })
  world.createCluster()
  await world.runSteps(30)
  expect(world.status.ready).toBe('0/3')
  deploy(world, '2')
  await world.until('it serves', isAt(world, '2'))
  // There is nothing to roll back to, so its rules do not wait for the deadline.
  await world.runSteps(30)
  expect(world.members.programs.activeVersion).toBe(2)
})

test('plain members become an application, and plain members again', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { update: UPDATE } })
  await bootstrap(world)
  deploy(world, '1')
  await world.until('the program runs', isAt(world, '1'))
  expect(upToDate(world)).toContain('may go back to plain members 0.1.0')
  world.change('plain members', { application: null })
  await world.until('plain members run', isAt(world, '0.1.0'))
  expect(world.status.application).toBeUndefined()
})
