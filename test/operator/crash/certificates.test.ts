// Tests certificates with an operator that crashes, acts twice or has stale caches. They are
// issued, renewed and rotated, and no party ever stops trusting one that it needs.

import { expect } from 'vitest'
import { type CertificatePair, createCa } from '../../../lib/pki/certificate.ts'
import { createCompanyCa, tlsSecretData, memberLeaf } from '../support/provided-certificates.ts'
import { CLUSTER, KEY } from './scene.ts'
import { bootstrap, describeScenarios, isSettled, type NamedScenario } from './suite.ts'
import type { ClusterSimulation } from './cluster-simulation.ts'

const TLS = { peer: { source: 'SelfManaged' }, client: { source: 'SelfManaged' } }
/** The minimum duration of each phase of a CA rotation. */
const PHASE_MS = 181_000
const KUBELETS_MS = 45_000
const LEAVES = ['peer-tls', 'server-tls', 'client-tls', 'operator-tls'] as const
const DAY_MS = 24 * 3_600_000

function field(world: ClusterSimulation, secret: string, name: string): string | undefined {
  const target = { collection: 'v1/secrets', namespace: KEY.namespace, name: `demo-${secret}` }
  const data = world.store.find(target)?.['data'] as Record<string, string> | undefined
  return data?.[name]
}

function isTrusting(world: ClusterSimulation, secret: string, ca: string | undefined): boolean {
  const [trusted, wanted] = [field(world, secret, 'ca.crt'), ca].map((text = '') =>
    Buffer.from(text, 'base64').toString(),
  )
  return wanted !== '' && trusted!.includes(wanted!)
}

const isIssued = (world: ClusterSimulation) => () =>
  world.status.conditions?.find(({ type }) => type === 'TLSReady')?.reason === 'Issued' &&
  isSettled(world)()

async function secured(world: ClusterSimulation): Promise<void> {
  await bootstrap(world)
  await world.until('every certificate is in force', isIssued(world))
}

async function awaitCaRotation(world: ClusterSimulation): Promise<void> {
  const before = LEAVES.map((leaf) => field(world, leaf, 'tls.crt'))
  const ca = field(world, 'ca', 'tls.crt')
  await world.until('another is trusted', () =>
    LEAVES.every((leaf) => isTrusting(world, leaf, field(world, 'ca', 'next.crt'))),
  )
  world.skip(PHASE_MS)
  await world.until('it signs', () => field(world, 'ca', 'tls.crt') !== ca)
  await world.until('everything is signed by it', () =>
    LEAVES.every((leaf, at) => field(world, leaf, 'tls.crt') !== before[at]),
  )
  world.skip(PHASE_MS)
  await world.until('it is alone', () => field(world, 'ca', 'previous.crt') === undefined)
  // Let the status catch up, so that an earlier one does not satisfy the wait.
  await world.runSteps(4)
  await world.until('every certificate is in force', isIssued(world))
  // Each Secret trusts only the current CA.
  for (const secret of LEAVES) {
    expect(field(world, secret, 'ca.crt')).toBe(field(world, 'ca', 'tls.crt'))
  }
}

const GIVEN = { source: 'Secret', secretRef: { name: 'company' } }
const GIVEN_SECRET = { collection: 'v1/secrets', namespace: KEY.namespace, name: 'company' }
/** These CAs are created once, because the tests do not depend on their keys. */
const COMPANIES = ['first', 'second', 'third'].map((name) => createCompanyCa(name))

/** Writes the user's Secret as `kubectl apply` would. Returns its new certificate. */
function give(world: ClusterSimulation, ca: CertificatePair): string {
  world.note('the user gives another certificate')
  const data = tlsSecretData(memberLeaf(ca), [ca])
  if (world.store.find(GIVEN_SECRET) !== undefined) world.store.patch(GIVEN_SECRET, { data })
  else {
    const metadata = { name: GIVEN_SECRET.name }
    const type = 'kubernetes.io/tls'
    world.store.create(GIVEN_SECRET, { apiVersion: 'v1', kind: 'Secret', type, metadata, data })
  }
  return data['tls.crt']!
}

/** Waits until the given certificate is in use and only the user's CA is trusted. */
async function isTaken(
  world: ClusterSimulation,
  leaves: readonly string[],
  given: string,
): Promise<void> {
  await quickly(world)
  await world.until('it is taken', () =>
    leaves.every((leaf) => field(world, leaf, 'tls.crt') === given),
  )
  await world.until('the previous CA is dropped', () =>
    leaves.every((leaf) => trustedCaCount(world, leaf) === 1),
  )
  // Let the status catch up, so that an earlier one does not satisfy the wait.
  await world.runSteps(4)
  await world.until('it is in force', isIssued(world))
}

/** Runs each phase just long enough for the slowest kubelet to refresh its mounts. */
async function quickly(world: ClusterSimulation): Promise<void> {
  for (let phase = 0; phase < 3; phase += 1) {
    await world.runSteps(4)
    world.skip(KUBELETS_MS)
  }
}

function trustedCaCount(world: ClusterSimulation, secret: string): number {
  const pem = Buffer.from(field(world, secret, 'ca.crt') ?? '', 'base64').toString()
  return pem.split('BEGIN CERTIFICATE').length - 1
}

const SCENARIOS: readonly NamedScenario[] = [
  ['a cluster with certificates is made', { tls: TLS }, secured, 2],
  [
    'certificates are renewed twice, at two thirds of their lifetime',
    { tls: TLS },
    async (world) => {
      await secured(world)
      for (let round = 0; round < 2; round += 1) {
        const before = LEAVES.map((leaf) => field(world, leaf, 'tls.crt'))
        world.skip(61 * DAY_MS)
        await world.until('they are renewed', () =>
          LEAVES.every((leaf, at) => field(world, leaf, 'tls.crt') !== before[at]),
        )
        await world.until('every certificate is in force', isIssued(world))
      }
    },
    11,
  ],
  [
    'a provided CA is renewed, and outlives its original certificate',
    { tls: { peer: GIVEN, client: GIVEN } },
    async (world) => {
      const dates = { notBeforeMs: world.nowMs - DAY_MS, notAfterMs: world.nowMs + 29 * DAY_MS }
      const data = tlsSecretData(createCa({ commonName: 'company', ...dates }), [])
      const metadata = { name: GIVEN_SECRET.name }
      world.store.create(GIVEN_SECRET, { apiVersion: 'v1', kind: 'Secret', metadata, data })
      await secured(world)
      for (let round = 0; round < 2; round += 1) {
        const before = field(world, 'ca', 'tls.crt')
        world.skip(20 * DAY_MS)
        await world.until('it is renewed', () => field(world, 'ca', 'tls.crt') !== before)
        await world.until('every Secret has it', () =>
          LEAVES.every((leaf) => field(world, leaf, 'ca.crt') === field(world, 'ca', 'tls.crt')),
        )
        await world.runSteps(4)
        await world.until('every certificate is in force', isIssued(world))
      }
      expect(field(world, 'ca', 'tls.key')).toBe(data['tls.key'])
    },
    11,
  ],
  [
    'the CA is rotated on request',
    { tls: TLS },
    async (world) => {
      await secured(world)
      world.annotate({ 'raftbase.io/rotate-ca': 'today' })
      await awaitCaRotation(world)
    },
    21,
  ],
  [
    'the CA is rotated while members are being added',
    { replicas: 1, tls: TLS },
    async (world) => {
      await secured(world)
      world.annotate({ 'raftbase.io/rotate-ca': 'today' })
      world.scale(3)
      await awaitCaRotation(world)
      expect(world.status.votingMembers).toBe(3)
    },
    50,
  ],
  [
    'provided certificates are renewed, and replaced by those of other CAs',
    { tls: { peer: GIVEN, client: GIVEN } },
    async (world) => {
      const leaves = ['peer-tls', 'server-tls', 'operator-tls']
      const [first, second, third] = COMPANIES as [
        CertificatePair,
        CertificatePair,
        CertificatePair,
      ]
      give(world, first)
      await secured(world)
      await isTaken(world, leaves, give(world, first))
      give(world, second)
      await world.until('another is trusted', () => trustedCaCount(world, 'peer-tls') === 2)
      // The third certificate arrives before the second is in use.
      await isTaken(world, leaves, give(world, third))
      expect(field(world, 'ca', 'tls.crt')).toBeUndefined()
    },
    41,
  ],
  [
    "provided certificates replace the operator's own, and are replaced by them again",
    { tls: { peer: TLS.peer } },
    async (world) => {
      await secured(world)
      const own = field(world, 'peer-tls', 'ca.crt')
      const given = give(world, COMPANIES[0]!)
      world.note('the user gives certificates')
      world.store.patch(CLUSTER, { spec: { tls: { peer: GIVEN } } })
      await isTaken(world, ['peer-tls'], given)
      world.note('the user gives none any more')
      world.store.patch(CLUSTER, { spec: { tls: { peer: { ...TLS.peer, secretRef: null } } } })
      await quickly(world)
      await world.until('the own is back', () => field(world, 'peer-tls', 'ca.crt') === own)
      await world.runSteps(4)
      await world.until('it is in force', isIssued(world))
    },
    41,
  ],
  [
    'client TLS is enabled later, and disabled again',
    { tls: { peer: TLS.peer } },
    async (world) => {
      await secured(world)
      world.note('the user encrypts clients')
      world.store.patch(CLUSTER, {
        spec: { tls: { client: { ...TLS.client, mode: 'Mutual', duration: '2160h' } } },
      })
      await world.until(
        'they are',
        () => world.certificates.securedCount === 3 && isIssued(world)(),
      )
      world.note('the user does not want it any more')
      world.store.patch(CLUSTER, { spec: { tls: { client: null } } })
      await world.until(
        'they are not',
        () => world.certificates.securedCount === 0 && isIssued(world)(),
      )
    },
    41,
  ],
]

describeScenarios(SCENARIOS)
