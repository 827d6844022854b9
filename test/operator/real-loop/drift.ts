// Tests that a running cluster keeps working when the API server normalizes or refuses a write, or
// another client changes an object. The API server is real, and its admission policies act like a
// company's.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { conditionOf } from '../../../operator/src/api/conditions.ts'
import {
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  NAMESPACES,
  RAFT_CLUSTERS,
  SECRETS,
  SERVICES,
  STATEFUL_SETS,
  STORAGE_CLASSES,
  VOLUME_CLAIMS,
} from '../../../operator/src/api/resource-types.ts'
import type { KubeClient } from '../../../operator/src/kube/client.ts'
import type { ApiServer } from '../../support/api-server.ts'
import { adminClientOf } from '../support.ts'
import { AdmissionPolicies, type Mutation } from '../support/admission-policies.ts'
import { CertificateIssuer } from '../support/certificate-issuer.ts'
import { installKinds, WRITTEN_KINDS } from '../support/installed-kinds.ts'
import { PLATFORM_SPEC } from '../support/platform-specs.ts'
import { RealApiFixture } from '../support/real-api-fixture.ts'

type Json = Readonly<Record<string, unknown>>

/**
 * The limit on reconciles until the StatefulSet exists. Certificates come first, and are read only
 * every few reconciles.
 */
const ROUNDS_MAX = 60

/**
 * In each spec, the API server stores fields differently from how they were written, or several
 * entries share a key.
 */
const SPECS: readonly (readonly [string, Json])[] = [
  ['additions to its pods', PLATFORM_SPEC],
  [
    'fields that are empty',
    {
      image: { pullSecrets: [] },
      resources: { requests: {} },
      scheduling: { tolerations: [], nodeSelector: {}, priorityClassName: '' },
    },
  ],
  [
    'fractions of a CPU, and entries with the same key',
    {
      resources: { requests: { cpu: '0.7' }, limits: { cpu: '1.4' } },
      scheduling: {
        tolerations: [
          { key: 'a', operator: 'Exists', effect: 'NoSchedule' },
          { key: 'a', operator: 'Exists', effect: 'NoExecute' },
          { key: 'b', value: '' },
        ],
        affinity: {
          nodeAffinity: {
            requiredDuringSchedulingIgnoredDuringExecution: {
              nodeSelectorTerms: [
                {
                  matchExpressions: [
                    { key: 'disk', operator: 'Exists' },
                    { key: 'disk', operator: 'NotIn', values: ['hdd'] },
                  ],
                },
              ],
            },
          },
        },
      },
    },
  ],
]

const SETS = { group: 'apps', resource: 'statefulsets' } as const
const MANAGER = {
  path: '/metadata/labels/app.kubernetes.io~1managed-by',
  value: 'company',
} as const

/** These mutations change one field in each kind of object. */
const COMPANY: readonly Mutation[] = [
  { group: '', resource: 'configmaps', ...MANAGER },
  { group: '', resource: 'secrets', ...MANAGER },
  { group: '', resource: 'services', ...MANAGER },
  { group: '', resource: 'serviceaccounts', path: '/automountServiceAccountToken', value: true },
  { group: 'policy', resource: 'poddisruptionbudgets', ...MANAGER },
  { group: 'cert-manager.io', resource: 'certificates', path: '/spec/duration', value: '2160h' },
  { group: 'monitoring.coreos.com', resource: 'podmonitors', ...MANAGER },
  { group: 'monitoring.coreos.com', resource: 'prometheusrules', ...MANAGER },
  {
    ...SETS,
    path: '/spec/template/spec/containers/0/resources',
    value: { limits: { memory: '3Gi' } },
  },
]

export function driftCases(started: () => ApiServer): void {
  let server: ApiServer
  let client: KubeClient
  let policies: AdmissionPolicies
  let count = 0

  beforeAll(async () => {
    server = started()
    client = adminClientOf(server)
    policies = new AdmissionPolicies({ server, client })
    await installKinds(server)
  })

  afterAll(() => {
    policies?.close()
    return client?.close()
  })

  /** Returns a cluster with three serving members, in a namespace with these labels. */
  async function formed(
    spec: Json = {},
    labels: Record<string, string> = {},
  ): Promise<RealApiFixture> {
    const namespace = `formed-${(count += 1)}`
    const metadata = { name: namespace, labels }
    await client.create(NAMESPACES, { apiVersion: 'v1', kind: 'Namespace', metadata })
    await client.create(RAFT_CLUSTERS, {
      apiVersion: 'raftbase.io/v1alpha1',
      kind: 'RaftCluster',
      metadata: { name: 'demo', namespace },
      spec: { version: '0.1.0', ...spec },
    })
    const issuer = new CertificateIssuer({ client, server, namespace })
    await issuer.prepare(spec)
    const key = { namespace, name: 'demo' }
    const world = new RealApiFixture({ client, server, key, installed: WRITTEN_KINDS })
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      await world.reconcile(1)
      await issuer.issue()
      if ((await world.get(STATEFUL_SETS, 'demo')) !== undefined) break
    }
    if ((await world.get(STATEFUL_SETS, 'demo')) === undefined) {
      throw new Error(`no StatefulSet: ${JSON.stringify((await world.status()).conditions)}`)
    }
    await world.startPods()
    world.members.leader = 0
    await world.reconcile(4)
    // Unlike the phase, this condition shows the cause of a failure.
    const ready = conditionOf((await world.status()).conditions, 'Ready')
    expect(ready?.message).toContain('every member serves')
    return world
  }

  test.each(SPECS)('keeps working with %s', async (_what, spec) => {
    const world = await formed(spec)
    expect((await world.status()).phase).toBe('Healthy')
    await expectStillWorks(world)
    expect(world.reasons).not.toContain('DriftReverted')
    expect(world.reasons).not.toContain('FieldsOverridden')
  })

  test('keeps its template when the spec would make invalid pods, and names the field', async () => {
    const world = await formed()
    const generation = await generationOf(world)
    const tolerations = [{ key: 'dedicated', operator: 'Exists', tolerationSeconds: 60 }]
    await world.patch(RAFT_CLUSTERS, 'demo', { spec: { scheduling: { tolerations } } })
    await world.reconcile(3)
    expect(conditionOf((await world.status()).conditions, 'Progressing')).toMatchObject({
      reason: 'Rejected',
      message: expect.stringMatching(/must be 'NoExecute'.*correct spec\.scheduling\.tolerations/),
    })
    expect(await generationOf(world)).toBe(generation)
  })

  test('keeps working when an admission policy changes the image, and reports it', async () => {
    const digest = 'mirror.example.org/member@sha256:'.padEnd(97, 'a')
    const path = '/spec/template/spec/containers/0/image'
    await policies.change('mirror', [{ ...SETS, path, value: digest }])
    const world = await formed({}, { policy: 'mirror' })
    expect(world.reasons.filter((reason) => reason === 'FieldsOverridden')).toHaveLength(1)
    const { phase, conditions } = await world.status()
    expect(phase).toBe('Healthy')
    expect(conditionOf(conditions, 'UpToDate')).toMatchObject({
      status: 'True',
      message: expect.stringMatching(
        /containers\[member\]\.image is mirror\S+ instead of raftbase\/member:0\.1\.0/,
      ),
    })
    // The next operator, for instance after a restart, checks once with an apply that changes no
    // field.
    const generation = await generationOf(world)
    const next = new RealApiFixture({ client, server, key: world.key, installed: WRITTEN_KINDS })
    next.members.leader = 0
    await next.reconcile(1)
    const before = await next.versions()
    await next.reconcile(3)
    expect(await next.versions()).toEqual(before)
    expect(await generationOf(next)).toBe(generation)
    expect(next.reasons).toEqual([])
    await expectStillWorks(world)
  })

  test('keeps working when policies change each of its objects, and reports each once', async () => {
    await policies.change('company', COMPANY)
    const issuerRef = { name: 'company' }
    const tls = { source: 'CertManager', issuerRef }
    const spec = {
      tls: { peer: tls, client: tls },
      resources: { limits: { memory: '2Gi' } },
      services: { client: { type: 'LoadBalancer' }, leader: { enabled: true } },
      monitoring: { podMonitor: { enabled: true }, prometheusRule: { enabled: true } },
    }
    const world = await formed(spec, { policy: 'company' })
    const { phase, conditions } = await world.status()
    const unmet = conditions?.filter(({ type, status }) => type === 'UpToDate' && status !== 'True')
    expect([phase, unmet]).toEqual(['Healthy', []])
    const told = world.events.filter(({ reason }) => reason === 'FieldsOverridden')
    const titles = told.map(({ message }) => message.replace(/ demo.*/, '')).toSorted()
    expect(titles).toEqual([
      'Certificate',
      'PodDisruptionBudget',
      'PodMonitor',
      'PrometheusRule',
      'ServiceAccount',
      'StatefulSet',
      'client Service',
      'configuration ConfigMap',
      'leader Service',
      'membership ConfigMap',
      'peer Service',
    ])
    await expectStillWorks(world)
    expect(world.reasons).not.toContain('DriftReverted')
  })

  test('keeps its previous template when a policy refuses the new one', async () => {
    const world = await formed({}, { policy: 'registry' })
    await policies.refuse('registry', {
      expression:
        'object.spec.template.spec.containers.all(c, !c.image.endsWith(":9.9.9") && !c.image.startsWith("evil"))',
      message: 'images of evil are not allowed',
    })
    await world.patch(RAFT_CLUSTERS, 'demo', { spec: { image: { repository: 'evil/member' } } })
    await world.reconcile(3)
    const progress = conditionOf((await world.status()).conditions, 'Progressing')
    expect(progress).toMatchObject({ reason: 'Rejected' })
    expect(progress?.message).toMatch(
      /update StatefulSet demo was refused: .*images of evil are not allowed/,
    )
    await expectStillWorks(world)
    await world.patch(RAFT_CLUSTERS, 'demo', { spec: { image: null } })
    await world.reconcile(2)
    expect(conditionOf((await world.status()).conditions, 'Progressing')?.reason).not.toBe(
      'Rejected',
    )
  })

  test('keeps working with an immutable Secret', async () => {
    const world = await formed({ tls: { client: { source: 'SelfManaged' } } })
    await world.patch(SECRETS, 'demo-server-tls', { immutable: true })
    // The rotation requires the Secret to trust another CA.
    const annotations = { 'raftbase.io/rotate-ca': 'now' }
    await world.patch(RAFT_CLUSTERS, 'demo', { metadata: { annotations } })
    await world.reconcile(4)
    const progress = conditionOf((await world.status()).conditions, 'Progressing')
    expect(progress?.message).toMatch(
      /into Secret demo-server-tls: .* was refused: .*; it is marked immutable: delete it, and/,
    )
    await expectStillWorks(world)
  })

  test('leaves its objects without an owner while it is protected', async () => {
    const world = await formed({ tls: { client: { source: 'SelfManaged' } } })
    const owned = async (): Promise<readonly string[]> => {
      const types = [STATEFUL_SETS, SERVICES, CONFIG_MAPS, DISRUPTION_BUDGETS, SECRETS]
      const { namespace } = world.key
      const pages = await Promise.all(types.map((type) => client.list(type, { namespace })))
      return pages
        .flatMap(({ items }) => items)
        .flatMap(({ metadata: { name, ownerReferences = [] } }) =>
          ownerReferences.length > 0 ? [name] : [],
        )
    }
    const before = await owned()
    expect(before.length).toBeGreaterThan(9)
    await world.patch(RAFT_CLUSTERS, 'demo', { spec: { deletionProtection: true } })
    await world.reconcile(4)
    expect(await owned()).toEqual([])
    await world.patch(RAFT_CLUSTERS, 'demo', { spec: { deletionProtection: false } })
    await world.reconcile(4)
    expect(await owned()).toEqual(before)
  })

  test('from an older operator is not rewritten just to add newer annotations', async () => {
    const world = await formed({ resources: { limits: { cpu: '0.7' } } })
    const marks = { metadata: { annotations: { 'raftbase.io/version': null } } }
    await world.patch(STATEFUL_SETS, 'demo', marks)
    const before = await world.versions()
    const next = new RealApiFixture({ client, server, key: world.key, installed: WRITTEN_KINDS })
    next.members.leader = 0
    await next.reconcile(3)
    expect(await next.versions()).toEqual(before)
  })

  test('keeps working when another client keeps changing a Service', async () => {
    const world = await formed()
    for (let round = 0; round < 5; round += 1) {
      await world.patch(SERVICES, 'demo-client', { spec: { selector: { app: 'other' } } })
      await world.reconcile(1)
    }
    const service = await world.get(SERVICES, 'demo-client')
    expect(JSON.stringify(service)).toContain('"app":"other"')
    await expectStillWorks(world)
  })

  test.each([
    [true, 'Resizing', '2Gi'],
    [false, 'ExpansionUnsupported', '1Gi'],
  ])(
    'with allowVolumeExpansion %s reports %s for a larger size',
    async (allowed, reason, storage) => {
      const world = await formed({ storage: { size: '1Gi' } })
      const { namespace } = world.key
      await client.create(STORAGE_CLASSES, {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: namespace },
        provisioner: 'example.org/disks',
        allowVolumeExpansion: allowed,
      })
      await world.makeClaims()
      for (const name of ['data-demo-0', 'data-demo-1', 'data-demo-2']) {
        await world.patch(VOLUME_CLAIMS, name, { spec: { storageClassName: namespace } })
        const path = `/api/v1/namespaces/${namespace}/persistentvolumeclaims/${name}/status`
        const body = { status: { phase: 'Bound', capacity: { storage: '1Gi' } } }
        await server.request('PATCH', path, { body, contentType: 'application/merge-patch+json' })
      }
      await world.patch(RAFT_CLUSTERS, 'demo', { spec: { storage: { size: '2Gi' } } })
      await world.reconcile(3)
      const { conditions } = await world.status()
      expect(conditionOf(conditions, 'StorageReady')?.reason).toBe(reason)
      expect(await world.get(VOLUME_CLAIMS, 'data-demo-0')).toMatchObject({
        spec: { resources: { requests: { storage } } },
      })
      expect((await world.get(STATEFUL_SETS, 'demo'))?.metadata.finalizers).toEqual(['orphan'])
    },
  )
}

async function generationOf(world: RealApiFixture): Promise<number | undefined> {
  return (await world.get(STATEFUL_SETS, 'demo'))?.metadata.generation
}

/** Checks that idle reconciles write nothing, a new leader is labelled, and scaling starts. */
async function expectStillWorks(world: RealApiFixture): Promise<void> {
  const before = await world.versions()
  await world.reconcile(3)
  expect(await world.versions()).toEqual(before)
  world.members.leader = 2
  await world.reconcile(2)
  expect(await world.labelsOf('raftbase.io/role')).toEqual(['follower', 'follower', 'leader'])
  await world.patch(RAFT_CLUSTERS, 'demo', { spec: { replicas: 5 } })
  await world.reconcile(2)
  expect((await world.status()).operation).toMatchObject({ type: 'ScaleUp', toReplicas: 5 })
}
