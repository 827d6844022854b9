// Tests auth with an operator that crashes, acts twice or has stale caches. Auth is enabled, the
// root password is rotated and auth is disabled, all without a pod restart. These members
// authenticate the operator by password alone, as they do without client certificates.

import { expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import { KEY } from './scene.ts'
import {
  bootstrap,
  describeRareScenarios,
  describeScenarios,
  incarnationOf,
  isAt,
  isOfSize,
  isSettled,
} from './suite.ts'
import { ClusterSimulation } from './cluster-simulation.ts'

const TLS = { client: { source: 'SelfManaged', mode: 'Server', duration: '2160h' } }
const AUTH = { enabled: true, rootCredentialsSecretRef: { name: 'demo-root' } }
const SPEC = { tls: TLS, auth: AUTH }
const ONE = { ...SPEC, replicas: 1 }
const GIVEN = { collection: 'v1/secrets', namespace: KEY.namespace, name: 'demo-root' }
const RECORD = { ...GIVEN, name: 'demo-operator-auth' }
/** The interval after which the operator reads Secrets again. */
const READ_AGAIN_MS = 30_000

function setPassword(world: ClusterSimulation, password: string): void {
  world.note(`the user gives the password ${JSON.stringify(password)}`)
  const data = { password: btoa(password) }
  if (world.store.find(GIVEN) !== undefined) world.store.patch(GIVEN, { data })
  else {
    const metadata = { name: GIVEN.name }
    world.store.create(GIVEN, { apiVersion: 'v1', kind: 'Secret', metadata, data })
  }
}

function reasonOf(world: ClusterSimulation): string | undefined {
  return conditionOf(world.status.conditions, 'AuthReady')?.reason
}

function recordOf(world: ClusterSimulation): Readonly<Record<string, string>> {
  return (world.store.find(RECORD)?.['data'] ?? {}) as Record<string, string>
}

/** Waits until root has this password and the operator has recorded that. */
async function inForce(world: ClusterSimulation, password: string): Promise<void> {
  await world.until(`root has ${password}`, () => {
    const isRecorded = atob(recordOf(world)['root-fingerprint'] ?? '').length === 64
    const isSet = world.auth.isEnabled && world.auth.admits(`root:${password}`)
    return isSet && isRecorded && reasonOf(world) === 'AuthEnabled' && isSettled(world)()
  })
}

async function secured(world: ClusterSimulation): Promise<void> {
  for (const version of ['0.1.0', '0.1.1']) world.members.levels.set(version, 1)
  setPassword(world, 'first')
  world.createCluster()
  await world.until('it has formed', () => world.members.raft !== undefined)
  // Members of one version raise the feature level by themselves.
  world.members.raft!.level = 1
  await inForce(world, 'first')
}

async function says(world: ClusterSimulation, reason: string | undefined): Promise<void> {
  world.skip(READ_AGAIN_MS)
  await world.until(`AuthReady says ${reason}`, () => reasonOf(world) === reason)
}

function podsOf(world: ClusterSimulation): readonly string[] {
  return world.kubernetes.pods().map(({ metadata }) => metadata.uid)
}

function eventReasonsOf(world: ClusterSimulation): readonly string[] {
  return world.events.map(({ reason }) => reason)
}

async function isOff(world: ClusterSimulation): Promise<void> {
  await world.until('auth is off', () => reasonOf(world) === undefined && isSettled(world)())
  expect(world.auth.isEnabled).toBe(false)
  expect([...world.auth.users.keys()]).toEqual(['root'])
  expect(recordOf(world)).toEqual({})
}

describeScenarios([
  [
    'auth is turned on, root gets another password and the first again, and auth is turned off',
    ONE,
    async (world) => {
      await secured(world)
      for (const password of ['second', 'first']) {
        setPassword(world, password)
        world.skip(READ_AGAIN_MS)
        // The next password arrives while the operator may still be applying this one.
        await world.until('it is set', () => world.auth.admits(`root:${password}`))
      }
      await inForce(world, 'first')
      world.change('no users', { auth: null })
      await isOff(world)
    },
    1,
  ],
])

async function changeUsersByHand(world: ClusterSimulation): Promise<void> {
  await secured(world)
  const { auth } = world
  auth.byHand({ type: 'setPassword', user: 'root', password: 'by hand' })
  await says(world, 'PasswordChangedByHand')
  await world.runSteps(20)
  expect(auth.admits('root:by hand')).toBe(true)
  setPassword(world, 'second')
  await inForce(world, 'second')

  auth.byHand({ type: 'deleteUser', user: 'raftbase-operator' })
  await world.until('its user is back', () => auth.users.has('raftbase-operator'))
  await inForce(world, 'second')
  world.store.delete(RECORD, {}, 'Background')
  await inForce(world, 'second')
  auth.byHand({ type: 'disable' })
  await inForce(world, 'second')

  auth.byHand({ type: 'deleteUser', user: 'raftbase-operator' })
  auth.byHand({ type: 'setPassword', user: 'root', password: 'by hand' })
  await says(world, 'AccessDenied')
  setPassword(world, 'by hand')
  await inForce(world, 'by hand')
}

async function comeAndGoWithTls(world: ClusterSimulation): Promise<void> {
  world.members.levels.set('0.1.0', 1)
  await bootstrap(world)
  world.members.raft!.level = 1
  setPassword(world, 'first')
  world.change('users', SPEC)
  await world.until('auth is on', () => world.auth.isEnabled)
  const plain = world.kubernetes.pods().filter((pod) => !/-cert-file/.test(JSON.stringify(pod)))
  expect(plain).toEqual([])
  await inForce(world, 'first')
  world.change('neither', { tls: null, auth: null })
  await world.until('no pod has TLS', () => world.certificates.securedCount === 0)
  await isOff(world)
}

describeRareScenarios([
  [
    'with auth on, a cluster grows, replaces a member, takes another version and shrinks',
    SPEC,
    async (world) => {
      await secured(world)
      world.scale(5)
      await world.until('five members', isOfSize(world, 5))
      world.kubernetes.lose('demo-1', { withVolume: true })
      await world.until('it is replaced', () => {
        return (incarnationOf(world, 'demo-1') ?? 0) > 1 && isOfSize(world, 5)()
      })
      world.upgrade('0.1.1')
      await world.until('it is rolled out', isAt(world, '0.1.1'))
      world.scale(3)
      await world.until('three members', isOfSize(world, 3))
      await inForce(world, 'first')
    },
    50,
  ],
  ['manual changes to users are repaired or reported', SPEC, changeUsersByHand, 50],
  ['auth is enabled and disabled together with TLS', {}, comeAndGoWithTls, 50],
])

test('enabling auth, rotating the password and disabling auth restart no pod, and each emits an event', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { tls: TLS } })
  world.members.levels.set('0.1.0', 1)
  await bootstrap(world)
  world.members.raft!.level = 1
  const [pods, told] = [podsOf(world), world.events.length]
  world.change('users', { auth: AUTH })
  await says(world, 'SecretMissing')
  expect(conditionOf(world.status.conditions, 'Ready')?.reason).toBe('AuthPending')
  setPassword(world, 'first\n')
  await says(world, 'PasswordInvalid')
  expect(world.auth.users.size).toBe(0)
  setPassword(world, 'first')
  await inForce(world, 'first')
  setPassword(world, '')
  await says(world, 'PasswordMissing')
  expect(world.status).toMatchObject({ phase: 'Healthy', problem: 'PasswordMissing' })
  setPassword(world, 'second')
  await inForce(world, 'second')
  world.change('no users', { auth: { enabled: false } })
  await isOff(world)
  expect(podsOf(world)).toEqual(pods)
  expect(eventReasonsOf(world).slice(told)).toEqual([
    'SecretMissing',
    'PasswordInvalid',
    'AuthEnabled',
    'PasswordMissing',
    'PasswordRotated',
    'AuthDisabled',
  ])
})

test('the operator does not log in to an idle cluster, and a new operator keeps its conditions', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: SPEC })
  await secured(world)
  await world.runSteps(20)
  const [logins, { conditions }] = [world.auth.loginCount, world.status]
  await world.runSteps(200)
  expect(world.auth.loginCount).toBe(logins)
  world.replaceOperators(world.newestRenderer)
  await world.runSteps(20)
  expect(world.status.conditions).toEqual(conditions)
})

test.each(['setPassword', 'enable'])(
  'a crash after %s followed by a new password in the Secret is not taken for a manual change',
  async (change) => {
    const world = new ClusterSimulation({ seed: 1, spec: ONE })
    await secured(world)
    setPassword(world, 'second')
    if (change === 'enable') world.auth.byHand({ type: 'disable' })
    await world.until('it is set', () => world.auth.isEnabled && world.auth.admits('root:second'))
    world.replaceOperators(world.newestRenderer)
    setPassword(world, 'first')
    await inForce(world, 'first')
    expect(eventReasonsOf(world)).not.toContain('PasswordChangedByHand')
  },
)

test("auth stays off while the API server refuses the operator's record, and scaling continues", async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { tls: TLS, replicas: 1 } })
  world.members.levels.set('0.1.0', 1)
  await bootstrap(world)
  world.members.raft!.level = 1
  world.refuses = ({ target }) => target.name === RECORD.name
  setPassword(world, 'first')
  world.change('users and more members', { auth: AUTH, replicas: 3 })
  await world.until('three members vote', () => world.status.votingMembers === 3)
  expect([world.status.problem, world.auth.users.size]).toEqual(['Rejected', 0])
  world.refuses = () => false
  await inForce(world, 'first')
})

test('manually enabled auth stays on without spec.auth, and no Secret is created', async () => {
  const world = new ClusterSimulation({ seed: 1, spec: { tls: TLS, replicas: 1 } })
  await bootstrap(world)
  world.auth.byHand({ type: 'addUser', user: 'root', password: 'theirs' })
  world.auth.byHand({ type: 'grantRole', user: 'root', role: 'root' })
  world.auth.byHand({ type: 'enable' })
  await world.runSteps(100)
  expect([world.auth.isEnabled, world.auth.loginCount]).toEqual([true, 0])
  expect([reasonOf(world), world.store.find(RECORD)]).toEqual([undefined, undefined])
})
