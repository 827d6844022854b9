// Tests `restoreOnCreate`, and the revision of restored clusters, with the real reconciler.

import { expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { ClusterSimulation } from './cluster-simulation.ts'
import { MEMBERSHIP, STATEFUL_SET } from './scene.ts'
import { JOBS, RESTORED_ID } from './sim-data.ts'
import {
  bootstrap,
  describeSparseScenarios,
  destroy,
  isOfSize,
  type NamedScenario,
} from './suite.ts'

const location = { pvc: { claimName: 'backups' } }
const ASKS = { backup: { ...location, archive: { restoreOnCreate: true } } }
const FILE = { url: 'https://example.org/demo.snap' }
const OLDER_FILE = { ...FILE, revisionClock: 'Microseconds' }
const POINT = { location, object: 'prod/demo/archive', pointInTime: { to: 'latest' } }

const SCENARIOS: readonly NamedScenario[] = [
  [
    'a cluster without an archive starts empty',
    ASKS,
    async (world) => {
      world.data.checkResult = { result: 'absent', location: '/backups' }
      await bootstrap(world)
      expect([world.status.bootstrap?.replicas, world.status.restore]).toEqual([3, undefined])
      expect([world.data.restoredCount, world.store.list(JOBS)]).toEqual([0, []])
    },
    30,
  ],
  [
    'a cluster continues from its archive',
    ASKS,
    async (world) => {
      world.createCluster()
      await world.until('it is restored', () => world.status.restore?.phase === 'Completed')
      await world.until('it has settled', isOfSize(world, 3))
      expect([world.status.clusterId, world.data.restoredCount]).toEqual([RESTORED_ID, 1])
      expect(world.status.restore?.message).toContain('lacks any write after 2026')
      expect(world.data.commands.get('demo-restore-check')).toContain('--if-abandoned')
      expect(world.data.commands.get('demo-restore')).toMatch(/--timeline=.*--take-over/)
    },
    30,
  ],
]

describeSparseScenarios(SCENARIOS)

test.each([
  ['STORAGE_UNREACHABLE', 'no answer', 'try again'],
  ['POINT_AMBIGUOUS', 'two histories', 'pointInTime.timeline'],
  ['POINT_UNAVAILABLE', 'traces of data, but no base to restore', 'try again'],
  ['KEY_MISSING', 'another key', 'spec.backup.archive.encryptionKeySecretRef'],
  ['CONFIG_INVALID', '-if-abandoned: is not a flag', 'needs spec.version 0.6.0'],
] as const)('%s creates nothing until a person decides', async (code, detail, remedy) => {
  const world = new ClusterSimulation({ seed: 1, spec: ASKS })
  world.data.checkResult = { result: 'failed', code, detail, cure: 'try again', retryable: false }
  world.createCluster()
  await world.runSteps(30)
  expect(world.status.restore?.message).toContain(remedy)
  expect([world.status.bootstrap, world.kubernetes.claims()]).toEqual([undefined, []])
  world.change('an empty cluster', { backup: { archive: { restoreOnCreate: false } } })
  await world.until('it has formed', isOfSize(world, 3))
  expect(world.store.list(JOBS)).toEqual([])
})

test('the finished check is deleted before members can form a cluster without the operator', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: ASKS })
  world.data.checkResult = { result: 'absent', location: '/backups' }
  world.createCluster()
  await world.until('the members may start', () => world.store.find(STATEFUL_SET) !== undefined)
  expect(world.explain('')).toMatch(/delete jobs demo-restore-check.*apply statefulsets demo/s)
})

test("a cluster does not lie in wait for another's archive", async () => {
  const world = new ClusterSimulation({ seed: 1, spec: ASKS })
  const { checkResult } = world.data
  const inUse = { code: 'ARCHIVE_IN_USE', detail: 'it may still write', cure: 'wait' } as const
  world.data.checkResult = { ...inUse, result: 'failed', retryable: false }
  world.createCluster()
  await world.runSteps(30)
  expect(world.status.restore?.message).toContain('It is tried again')
  world.skip(900_000)
  await world.runSteps(10)
  world.data.checkResult = checkResult
  world.store.delete({ ...STATEFUL_SET, collection: JOBS, name: 'demo-restore-check' })
  await world.runSteps(30)
  expect(world.status.restore?.message).toContain('never restores it')
  expect([world.store.list(JOBS), world.kubernetes.claims()]).toEqual([[], []])
})

test.each(['Restoring', 'Starting'])(
  'a status that is lost in phase %s loses no data',
  async (phase) => {
    const world = new ClusterSimulation({ seed: 2, spec: ASKS })
    world.createCluster()
    await world.until(phase, () => world.status.restore?.phase === phase)
    await world.runSteps(3)
    world.wipeStatus()
    if (world.store.find(STATEFUL_SET) !== undefined) {
      world.store.patch(STATEFUL_SET, { metadata: { annotations: { 'raftbase.io/memory': null } } })
    }
    await world.until('it is restored', isOfSize(world, 3))
    expect([world.status.clusterId, world.data.restoredCount]).toEqual([RESTORED_ID, 1])
  },
)

test('running members and retained volumes win over the archive', async () => {
  const world = new ClusterSimulation({ seed: 1 })
  await bootstrap(world)
  const uids = () => world.kubernetes.pods().map(({ metadata }) => metadata.uid)
  const [before, { clusterId }] = [uids(), world.status]
  world.change('the request', ASKS)
  await world.runSteps(20)
  expect(uids()).toEqual(before)
  await destroy(world)
  await world.until(
    'it is gone',
    () => !world.store.find(MEMBERSHIP) && !world.store.find(STATEFUL_SET),
  )
  world.invariants.forget()
  world.createCluster(ASKS)
  await world.runSteps(20)
  const { message } = conditionOf(world.status.conditions, 'Bootstrapped')!
  expect(message).toContain('to use that data, set spec.bootstrap.adopt')
  world.change('an adoption', { bootstrap: { adopt: {} } })
  await world.until('it is adopted', isOfSize(world, 3))
  expect([world.status.clusterId, world.data.commands.size]).toEqual([clusterId, 0])
})

test.each([
  ['a file', 'new', FILE, /--if-blank$/],
  ['a file', 'old', FILE, /--if-blank --bump-revision=\d{13,14} --mark-compacted$/],
  ['an older file', 'old', OLDER_FILE, /--bump-revision=\d{15} --mark-compacted$/],
  ['an exact file', 'new', { ...FILE, exactRevision: true }, /--if-blank --bump-revision=0$/],
  ['its own archive', 'new', POINT, /--if-blank --take-over$/],
  ['its own archive', 'old', POINT, /--if-blank --bump-revision=\d{13,14} --mark-compacted$/],
  ['an exact point', 'old', { ...POINT, exactRevision: true }, /--if-blank --bump-revision=0$/],
  ['another archive', 'new', { ...POINT, object: 'prod/other/archive' }, /--if-blank$/],
])('the restore of %s gives the %s image its flags', async (_, age, restore, flags) => {
  const world = new ClusterSimulation({ seed: 1, spec: { ...ASKS, bootstrap: { restore } } })
  world.data.raisesRevision = age === 'new'
  world.createCluster()
  await world.until('it is restored', () => world.data.restoredCount === 1)
  expect(world.data.commands.get('demo-restore')).toMatch(flags)
})

test('the microsecond clock reaches the Job in a variable, which older images ignore', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { bootstrap: { restore: OLDER_FILE } } })
  world.createCluster()
  await world.until('it is restored', () => world.data.restoredCount === 1)
  expect(world.data.commands.get('demo-restore')).toMatch(/--if-blank$/)
  const variable = { name: 'RAFTBASE_REVISION_CLOCK', value: 'microseconds' }
  expect(JSON.stringify(world.store.list(JOBS))).toContain(JSON.stringify(variable))
})
