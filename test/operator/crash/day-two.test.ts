// Tests hibernation, pre-upgrade backups, restores, adoptions, recoveries and volume changes with
// an operator that crashes, acts twice or has stale caches. Every run must reach the same end state
// and violate no invariant on the way.

import { describe, expect, test } from 'vitest'
import { conditionOf, type ConditionType } from '../../../operator/src/api/conditions.ts'
import { CLUSTER, MEMBERSHIP, STATEFUL_SET } from './scene.ts'
import { BACKUPS, JOBS, RESTORED_ID, targetOf } from './sim-data.ts'
import { tagsOf } from './sim-kubernetes.ts'
import {
  bootstrap,
  describeSparseScenarios,
  destroy,
  incarnationOf,
  isAt,
  isOfSize,
  isSettled,
  type NamedScenario,
} from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

const RESTORE = { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } }
const BACKUP = { backup: { pvc: { claimName: 'backups' } } }
const QUICK = { update: { minHealthySeconds: 1 } }

const reasonOf = (world: ClusterSimulation, type: ConditionType) =>
  conditionOf(world.status.conditions, type)?.reason
const uidsOf = (objects: readonly { readonly metadata: { readonly uid: string } }[]) =>
  objects.map(({ metadata }) => metadata.uid).toSorted()
const warningsOf = (world: ClusterSimulation) =>
  world.events.filter(({ type }) => type === 'Warning').map(({ reason }) => reason)

async function hibernate(world: ClusterSimulation): Promise<void> {
  world.scale(0)
  await world.until('it hibernates', () => world.status.phase === 'Hibernated')
}

async function resize(
  world: ClusterSimulation,
  storage: { size?: string; storageClassName?: string },
  volumes: readonly string[],
): Promise<void> {
  world.change('other volumes', { storage })
  await world.until(
    'the volumes are as asked',
    () => world.data.volumes().join() === volumes.join(),
  )
  await world.until('it has settled', isOfSize(world, volumes.length))
  world.invariants.checkSize()
}

/** Bootstraps three members and destroys every volume but the survivor's. */
async function loseMajority(world: ClusterSimulation, survivor: number): Promise<void> {
  world.members.levels.set('0.1.0', 1)
  await bootstrap(world)
  for (const ordinal of [0, 1, 2].filter((one) => one !== survivor)) {
    world.kubernetes.lose(`demo-${ordinal}`, { withVolume: true })
  }
  await world.until(
    'the status says who is left',
    () => reasonOf(world, 'RecoveryRequired') === 'MajorityLost',
  )
}

/**
 * Repeats the request as a user would, because it is refused while the survivor's pod is briefly
 * down.
 */
async function askForRecovery(world: ClusterSimulation): Promise<void> {
  for (let count = 1; world.status.recovery?.previousClusterId === undefined; count += 1) {
    await world.until('a survivor is listed', () => world.status.survivors !== undefined)
    const requestId = `request-${count}`
    world.change('a recovery', { recovery: { requestId, acceptDataLoss: true } })
    await world.until(
      'the request is evaluated',
      () => world.status.recovery?.requestId === requestId,
    )
  }
}

async function expectRecovered(world: ClusterSimulation): Promise<void> {
  await world.until(
    'it has grown back',
    () => world.members.fence.recovered.length > 0 && isOfSize(world, 3)(),
  )
  world.invariants.checkSize()
  expect(world.members.fence.recovered).toEqual([world.status.clusterId])
}

/** Deletes the RaftCluster, keeps its volumes, and creates another of the same name. */
async function recreate(
  world: ClusterSimulation,
  spec: Readonly<Record<string, unknown>>,
): Promise<void> {
  await destroy(world)
  await world.until(
    'its objects are gone',
    () =>
      world.store.find(MEMBERSHIP) === undefined && world.store.find(STATEFUL_SET) === undefined,
  )
  world.invariants.forget()
  world.createCluster(spec)
}

/** Wipes both the status and its copy in the StatefulSet's annotation. */
function wipeAll(world: ClusterSimulation): void {
  world.wipeStatus()
  if (world.store.find(STATEFUL_SET) === undefined) return
  world.store.patch(STATEFUL_SET, { metadata: { annotations: { 'raftbase.io/memory': null } } })
}

const SCENARIOS: readonly NamedScenario[] = [
  [
    'a cluster hibernates, and wakes with the same members and volumes',
    {},
    async (world) => {
      await bootstrap(world)
      const claims = uidsOf(world.kubernetes.claims())
      await hibernate(world)
      expect([world.status.hibernatedReplicas, world.kubernetes.pods().length]).toEqual([3, 0])
      world.scale(3)
      await world.until('it has woken', isOfSize(world, 3))
      expect(uidsOf(world.kubernetes.claims())).toEqual(claims)
      expect(world.members.raft?.configuration.epoch).toBe(0)
    },
    15,
  ],
  [
    'an upgrade waits for its backup',
    { ...BACKUP, ...QUICK },
    async (world) => {
      await bootstrap(world)
      world.upgrade('0.1.1')
      await world.until('the template names it', () =>
        JSON.stringify(world.store.find(STATEFUL_SET)).includes('member:0.1.1'),
      )
      expect(world.store.list(BACKUPS)).toMatchObject([{ status: { phase: 'Completed' } }])
      await world.until('it is rolled out', isAt(world, '0.1.1'))
      expect(world.store.list(BACKUPS)).toHaveLength(1)
    },
    30,
  ],
  [
    'a cluster is restored from a file only once, even if its first member is replaced',
    RESTORE,
    async (world) => {
      world.createCluster()
      await world.until(
        'it is restored',
        () => world.status.restore?.phase === 'Completed' && isOfSize(world, 3)(),
      )
      world.kubernetes.lose('demo-0', { withVolume: true })
      await world.until(
        'it is replaced',
        () => incarnationOf(world, 'demo-0') === 2 && isOfSize(world, 3)(),
      )
      expect([world.status.clusterId, world.data.restoredCount]).toEqual([RESTORED_ID, 1])
      expect(world.store.list(JOBS)).toEqual([])
    },
    30,
  ],
  [
    'a new RaftCluster adopts the volumes of a cluster that had grown',
    { replicas: 1 },
    async (world) => {
      await bootstrap(world)
      world.scale(3)
      await world.until('it has grown', isOfSize(world, 3))
      const before = [world.status.clusterId, uidsOf(world.kubernetes.claims())]
      await recreate(world, { replicas: 3, bootstrap: { adopt: {} } })
      await world.until('it is back', isOfSize(world, 3))
      expect([world.status.clusterId, uidsOf(world.kubernetes.claims())]).toEqual(before)
    },
    30,
  ],
  [
    'a cluster is recovered from its last member, and grows back',
    {},
    async (world) => {
      await loseMajority(world, 2)
      await askForRecovery(world)
      await expectRecovered(world)
      await world.until('that is on record', () => world.status.recovery?.phase === 'Completed')
    },
    15,
  ],
  [
    'volumes grow one by one, and no pod is recreated',
    {},
    async (world) => {
      await bootstrap(world)
      const [pods, claims] = [uidsOf(world.kubernetes.pods()), uidsOf(world.kubernetes.claims())]
      await resize(world, { size: '16Gi' }, ['16Gi default', '16Gi default', '16Gi default'])
      const lostPods = world.lostPodAtMs === undefined ? 0 : 1
      expect(uidsOf(world.kubernetes.claims())).toEqual(claims)
      // A file system cannot grow while its pod is gone, so the next claim does not wait for it.
      expect(world.data.growingMax).toBeOneOf([1, 1 + lostPods])
      const kept = uidsOf(world.kubernetes.pods()).filter((uid) => pods.includes(uid))
      expect(kept.length).toBeGreaterThanOrEqual(3 - lostPods)
      expect(world.store.find(STATEFUL_SET)).toMatchObject({
        spec: {
          volumeClaimTemplates: [{ spec: { resources: { requests: { storage: '16Gi' } } } }],
        },
      })
    },
    15,
  ],
  [
    'members move to larger volumes where those cannot grow',
    QUICK,
    async (world) => {
      world.data.isExpandable = false
      await bootstrap(world)
      await resize(world, { size: '16Gi' }, ['16Gi default', '16Gi default', '16Gi default'])
    },
    45,
  ],
  [
    'a single member moves to another class',
    { replicas: 1, ...QUICK },
    async (world) => {
      world.data.addClass('fast')
      await bootstrap(world)
      await resize(world, { storageClassName: 'fast' }, ['8Gi fast'])
    },
    45,
  ],
]

describeSparseScenarios(SCENARIOS)

describe('a hibernation', () => {
  test('emits no warning, defers a new version, and wakes at its previous size before it grows', async () => {
    const world = new ClusterSimulation({ seed: 1, spec: QUICK })
    await bootstrap(world)
    await hibernate(world)
    world.wipeStatus()
    world.upgrade('0.1.1')
    await world.runSteps(20)
    expect(world.status).toMatchObject({ phase: 'Hibernated', hibernatedReplicas: 3 })
    expect(world.status.problem).toBeUndefined()
    expect(world.status.members?.map(({ role }) => role)).toEqual(['Stopped', 'Stopped', 'Stopped'])
    world.scale(5)
    await world.until('it has woken', () => world.status.hibernatedReplicas === undefined)
    expect([world.kubernetes.pods().length, tagsOf(world.kubernetes.pods())]).toEqual([
      3,
      ['0.1.0'],
    ])
    await world.until('it has grown', () => isOfSize(world, 5)() && isAt(world, '0.1.1')())
    expect(warningsOf(world).filter((reason) => reason !== 'SpecDeferred')).toEqual([])
  })

  test('waits for scaling to finish', async () => {
    const world = new ClusterSimulation({ seed: 2 })
    await bootstrap(world)
    world.scale(5)
    await world.until('it grows', () => world.status.operation?.type === 'ScaleUp')
    await hibernate(world)
    expect([world.status.hibernatedReplicas, world.members.raft?.voters.length]).toEqual([5, 5])
  })

  test('from the start creates nothing until replicas is raised', async () => {
    const world = new ClusterSimulation({ seed: 3, spec: { replicas: 0 } })
    world.createCluster()
    await world.runSteps(20)
    expect([world.status.phase, world.store.find(STATEFUL_SET)]).toEqual(['Hibernated', undefined])
    world.scale(3)
    await world.until('it has formed', isOfSize(world, 3))
  })
})

test('an upgrade whose backup fails changes nothing until another one has completed', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { ...BACKUP, ...QUICK } })
  world.data.backupsFail = true
  await bootstrap(world)
  const pods = uidsOf(world.kubernetes.pods())
  world.change('two things at once', { version: '0.1.1', podMetadata: { labels: { tier: 'a' } } })
  await world.until('it is said', () => reasonOf(world, 'UpToDate') === 'BackupFailed')
  await world.runSteps(40)
  expect(uidsOf(world.kubernetes.pods())).toEqual(pods)
  world.data.backupsFail = false
  world.store.delete(targetOf(BACKUPS, world.store.list(BACKUPS)[0]!.metadata.name))
  await world.until('it is rolled out', isAt(world, '0.1.1'))
  expect(world.status.rollbackVersion).toBe('0.1.0')
})

describe('a restore', () => {
  test('of a damaged file creates nothing, and continues with another file', async () => {
    const world = new ClusterSimulation({ seed: 1, spec: RESTORE })
    world.data.isFileDamaged = true
    world.createCluster()
    await world.until('it is refused', () => world.status.problem === 'RestoreFailed')
    await world.runSteps(20)
    expect(world.status.restore?.message).toContain('the file is damaged')
    expect([
      world.kubernetes.claims(),
      world.store.find(MEMBERSHIP),
      world.status.bootstrap,
    ]).toEqual([[], undefined, undefined])
    world.data.isFileDamaged = false
    world.change('another file', { bootstrap: { restore: { url: 'https://example.org/2.snap' } } })
    await world.until('it is restored', isOfSize(world, 3))
  })

  test.each(['Checking', 'Restoring', 'Starting', 'Growing'])(
    'continues when the status is wiped in phase %s',
    async (phase) => {
      const world = new ClusterSimulation({ seed: 2, spec: RESTORE })
      world.createCluster()
      await world.until(phase, () => world.status.restore?.phase === phase)
      await world.runSteps(3)
      wipeAll(world)
      await world.until('it is restored', isOfSize(world, 3))
      expect([world.status.clusterId, world.data.restoredCount]).toEqual([RESTORED_ID, 1])
    },
  )

  test('whose volume is lost before the first start does not become an empty cluster', async () => {
    const world = new ClusterSimulation({ seed: 3, spec: RESTORE })
    world.createCluster()
    await world.until('it starts', () => world.status.restore?.phase === 'Starting')
    world.kubernetes.lose('demo-0', { withVolume: true })
    await world.runSteps(60)
    expect(world.members.formedCount).toBe(0)
  })
})

describe('an adoption', () => {
  test('without volumes creates no empty cluster', async () => {
    const world = new ClusterSimulation({ seed: 1, spec: { bootstrap: { adopt: {} } } })
    world.createCluster()
    await world.runSteps(30)
    expect([world.status.problem, world.store.find(STATEFUL_SET)]).toEqual([
      'NothingToAdopt',
      undefined,
    ])
  })

  test('with the wrong cluster ID starts no member and deletes nothing', async () => {
    const world = new ClusterSimulation({ seed: 2 })
    await bootstrap(world)
    const { clusterId } = world.status
    const wrong = { adopt: { clusterId: '0000000000000000' } }
    await recreate(world, { bootstrap: wrong, storage: { whenDeleted: 'Delete' } })
    await world.until('it is said', () => world.status.problem === 'NothingToAdopt')
    expect(world.members.hasQuorum).toBe(false)
    await recreate(world, {})
    await world.until('it is held', () => world.status.problem === 'ForeignCluster')
    world.change('an adoption', { bootstrap: { adopt: { clusterId: clusterId! } } })
    await world.until('it is back', isOfSize(world, 3))
    expect(world.status.clusterId).toBe(clusterId)
  })

  test('after a manifest with leftovers was applied again reports no restore', async () => {
    const world = new ClusterSimulation({ seed: 4 })
    await bootstrap(world)
    await recreate(world, { ...RESTORE, recovery: { requestId: 'old', acceptDataLoss: true } })
    await world.until('it is held', () => world.status.problem === 'ForeignCluster')
    await world.runSteps(100)
    world.change('an adoption', { bootstrap: { restore: null, adopt: {} } })
    await world.until('it is back', isOfSize(world, 3))
    expect(world.status.restore).toBeUndefined()
    expect(world.status.recovery?.message).toContain('leftover')
  })

  test('of one volume of three can be recovered', async () => {
    const world = new ClusterSimulation({ seed: 3 })
    await loseMajority(world, 1)
    await recreate(world, {
      bootstrap: { adopt: {} },
      recovery: { requestId: 'old', acceptDataLoss: true },
    })
    await world.until(
      'the status says who is left',
      () => reasonOf(world, 'RecoveryRequired') === 'MajorityLost',
    )
    await world.runSteps(20)
    expect([world.status.recovery?.phase, world.members.fence.recovered]).toEqual(['Refused', []])
    await askForRecovery(world)
    await expectRecovered(world)
  })
})

describe('a recovery', () => {
  test('that was requested while the cluster was healthy does not run after a later loss, even if the status is wiped', async () => {
    const world = new ClusterSimulation({
      seed: 1,
      spec: { recovery: { requestId: 'early', acceptDataLoss: true } },
    })
    await loseMajority(world, 0)
    for (const wipe of [() => world.wipeStatus(), () => wipeAll(world)]) {
      wipe()
      await world.runSteps(40)
      expect([world.status.recovery?.phase, world.members.fence.recovered]).toEqual(['Refused', []])
    }
  })

  test('does not run again at the next loss, even if the status is wiped', async () => {
    const world = new ClusterSimulation({ seed: 2 })
    await loseMajority(world, 0)
    await askForRecovery(world)
    await expectRecovered(world)
    for (const name of ['demo-1', 'demo-2']) world.kubernetes.lose(name, { withVolume: true })
    await world.until('it is said', () => reasonOf(world, 'RecoveryRequired') === 'MajorityLost')
    for (const wipe of [() => world.wipeStatus(), () => wipeAll(world)]) {
      wipe()
      await world.runSteps(40)
      expect(world.members.fence.recovered).toHaveLength(1)
    }
  })

  test.each([0, 1, 2, 3, 5, 8, 12])(
    'completes once when the status is wiped %i steps after it was ordered',
    async (steps) => {
      const world = new ClusterSimulation({ seed: 3 + steps })
      await loseMajority(world, 1)
      await askForRecovery(world)
      await world.until('it is ordered', () =>
        JSON.stringify(world.store.find(MEMBERSHIP)).includes('survivor'),
      )
      await world.runSteps(steps)
      if (steps % 2 === 0) wipeAll(world)
      else world.wipeStatus()
      await expectRecovered(world)
    },
  )

  test('picks the member with the longest log, and gives the others new volumes when they return', async () => {
    const world = new ClusterSimulation({ seed: 4, spec: { replicas: 5 } })
    world.members.levels.set('0.1.0', 1)
    await bootstrap(world)
    world.members.stuck.add('demo-0')
    await world.runSteps(10)
    for (const name of ['demo-1', 'demo-2', 'demo-4']) {
      world.kubernetes.unschedulable.add(name)
      world.kubernetes.lose(name, { withVolume: false })
    }
    await world.until('both survivors are listed', () => world.status.survivors?.length === 2)
    expect(world.status.survivors?.map(({ name }) => name)).toEqual(['demo-3', 'demo-0'])
    await askForRecovery(world)
    await world.until(
      'it serves',
      () => world.status.leader?.name === 'demo-3' && world.status.recovery?.phase === 'Growing',
    )
    world.members.stuck.clear()
    world.kubernetes.unschedulable.clear()
    await world.until('it has grown back', isOfSize(world, 5))
    const incarnations = [0, 1, 2, 3, 4].map((ordinal) => incarnationOf(world, `demo-${ordinal}`))
    expect(incarnations).toEqual([2, 2, 2, 1, 2])
  })

  test('can be cancelled while members are being fenced', async () => {
    const world = new ClusterSimulation({ seed: 5 })
    await loseMajority(world, 0)
    await askForRecovery(world)
    world.store.patch(CLUSTER, { spec: { recovery: null } })
    await world.runSteps(40)
    expect([world.status.recovery?.phase, world.members.fence.recovered]).toEqual(['Cancelled', []])
    expect(world.status.members?.[0]?.role).toBe('Follower')
  })
})

test('a storage class that does not exist disrupts no pod', async () => {
  const world = new ClusterSimulation({ seed: 1 })
  await bootstrap(world)
  const before = uidsOf([...world.kubernetes.pods(), world.store.get(STATEFUL_SET)])
  world.change('a misspelt class', { storage: { storageClassName: 'fats' } })
  await world.until('it is said', () => world.status.problem === 'ClassMissing')
  await world.runSteps(40)
  world.change('the class of before', { storage: { storageClassName: null } })
  await world.until('it has settled', isSettled(world))
  expect(uidsOf([...world.kubernetes.pods(), world.store.get(STATEFUL_SET)])).toEqual(before)
})
