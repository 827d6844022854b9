// Tests the pod template, which is the same for every cluster size and respects the memory limit.
// The full objects are in testdata/bootstrap-*/applied.yaml.

import { describe, expect, test } from 'vitest'
import { loadMemberConfig } from '../../../member/src/config/config.ts'
import { canonicalJson } from '../../../operator/src/api/canonical.ts'
import {
  memberArguments,
  memberEnvironment,
} from '../../../operator/src/resources/member-arguments.ts'
import { buildPodTemplate } from '../../../operator/src/resources/pod-template.ts'
import { buildConfiguration, settingsOf } from '../../../operator/src/resources/configuration.ts'
import {
  type MembershipPhase,
  type RenderContext,
  RENDERER_REVISION,
} from '../../../operator/src/resources/render.ts'
import { buildStatefulSet } from '../../../operator/src/resources/stateful-set.ts'
import { observationOf, UID } from '../support/observation.ts'

function context(
  spec: Readonly<Record<string, unknown>>,
  phase: MembershipPhase = 'Running',
): RenderContext {
  const { cluster, options } = observationOf({ story: '', spec, status: 'none' })
  const { replicas } = cluster.spec
  const membership = { epoch: 1, entries: [] }
  const sizes = { replicas, voters: replicas, initialCount: replicas }
  const configuration = { epoch: 1, settings: settingsOf(cluster, []) }
  const rest = { token: UID, phase, clusterId: '0', membership, configuration }
  return { cluster, options, ...sizes, ...rest, renderer: RENDERER_REVISION }
}

describe('the pod template', () => {
  test('is byte for byte the same for every size and phase of a cluster (invariant 11)', () => {
    const templates = new Set<string>()
    const claims = new Set<string>()
    for (const replicas of [1, 3, 5]) {
      for (const phase of ['Bootstrapping', 'Completing', 'Running'] as const) {
        const made = context({ replicas }, phase)
        templates.add(canonicalJson(buildPodTemplate(made)))
        const spec = buildStatefulSet(made)['spec'] as Readonly<Record<string, unknown>>
        expect(spec['replicas']).toBe(replicas)
        claims.add(canonicalJson(spec['volumeClaimTemplates']))
      }
    }
    expect([templates.size, claims.size]).toEqual([1, 1])
  })

  test("has the user's labels, but never lets them replace its own", () => {
    const labels = { team: 'core', 'app.kubernetes.io/name': 'mine' }
    const template = buildPodTemplate(context({ podMetadata: { labels } }))
    expect(template['metadata']).toMatchObject({
      labels: { team: 'core', 'app.kubernetes.io/name': 'raftbase', 'raftbase.io/cluster': 'demo' },
    })
  })

  test.each([
    [600, 600],
    [2 ** 63 - 1, Number.MAX_SAFE_INTEGER],
  ])('tolerates a taint for %d s', (tolerationSeconds, seconds) => {
    const toleration = { key: 'a', effect: 'NoExecute', tolerationSeconds }
    const template = buildPodTemplate(context({ scheduling: { tolerations: [toleration] } }))
    expect(template['spec']).toMatchObject({ tolerations: [{ tolerationSeconds: seconds }] })
  })

  test.each([
    ['Preferred', ['preferredDuringSchedulingIgnoredDuringExecution']],
    [
      'Required',
      [
        'requiredDuringSchedulingIgnoredDuringExecution',
        'preferredDuringSchedulingIgnoredDuringExecution',
      ],
    ],
    ['None', []],
  ])('with anti-affinity %s says %j', (antiAffinity, fields) => {
    const template = buildPodTemplate(context({ scheduling: { antiAffinity } }))
    const { affinity } = template['spec'] as { affinity?: { podAntiAffinity: object } }
    expect(Object.keys(affinity?.podAntiAffinity ?? {})).toEqual(fields)
  })
})

/** Returns the command line of `demo-1` and the text of its configuration file. */
function commandOf(spec: Readonly<Record<string, unknown>>, renderer: number) {
  const made = context(spec)
  const argv = memberArguments(made.cluster, renderer).map((text) =>
    text.replaceAll('$(POD_NAME)', 'demo-1'),
  )
  const data = buildConfiguration(made)['data'] as Readonly<Record<string, string>>
  return { argv, file: data['member.json']! }
}

describe('the settings derived from a memory limit', () => {
  test.each([
    ['128Mi', 64 * 1024 ** 2, 83],
    ['1Gi', 512 * 1024 ** 2, 665],
    ['16Gi', 2 * 1024 ** 3, 10649],
    ['1000000000', 500_000_000, 619],
  ])('%s leaves a cluster of 0.2.0 its quota and its heap', (memory, quota, heap) => {
    const { cluster } = context({ resources: { limits: { memory } } })
    expect(memberArguments(cluster, 1)).toContain(`-quota-backend-bytes=${quota}`)
    expect(settingsOf(cluster, [], quota)).toMatchObject({ 'quota-backend-bytes': quota })
    expect(memberEnvironment(cluster)).toContainEqual({
      name: 'NODE_OPTIONS',
      value: `--max-old-space-size=${heap}`,
    })
  })

  test('no limit leaves both to their defaults', () => {
    const { cluster } = context({ resources: { requests: { memory: '1Gi' } } })
    expect(memberArguments(cluster, 1).join(' ')).not.toContain('quota')
    expect(settingsOf(cluster, [])).toEqual({ 'snapshot-log-bytes': 64 * 1024 ** 2 })
    expect(memberEnvironment(cluster)).toHaveLength(1)
  })

  const MEBIBYTE = 1024 ** 2
  test.each([
    ['a quota of half the limit does not fall when the limit grows', 1536, 1536, 512, 512],
    ['it becomes the default once that is larger', 4096, 4096, 512, 984],
    ['it is half of a limit that shrinks', 512, 1024, 512, 256],
    ['the default stays the default when the limit shrinks', 512, 1024, 216, 88],
  ])('%s', (_what, limit, podLimit, before, after) => {
    const { cluster } = context({ resources: { limits: { memory: `${limit}Mi` } } })
    const settings = settingsOf(cluster, [podLimit * MEBIBYTE], before * MEBIBYTE)
    expect(settings).toMatchObject({ 'quota-backend-bytes': after * MEBIBYTE })
  })

  test.each([
    ['a quota of the spec above the ceiling stays if it is in force', {}, 240, 240],
    ['a program leaves its member half of the limit', { application: { image: 'a:1' } }, 0, 8],
    ['it is not raised further', {}, 128, 128],
    ['it is granted to data that may already fill it', { bootstrap: { adopt: {} } }, 0, 240],
  ])('%s', (_what, spec, before, after) => {
    const resources = { limits: { memory: '256Mi' } }
    const { cluster } = context({ ...spec, resources, server: { quotaBackendBytes: '240Mi' } })
    const settings = settingsOf(cluster, [], before * MEBIBYTE)
    expect(settings).toMatchObject({ 'quota-backend-bytes': after * MEBIBYTE })
  })

  test.each([
    ['a limit that grows counts once every pod has it', '1Gi', undefined, [128], 8],
    ['a limit that shrinks counts at once', '128Mi', undefined, [1024], 8],
    ['a pod without a limit does not lower the quota', '1Gi', undefined, [undefined], 216],
    ['a limit that goes counts until no pod has it', undefined, undefined, [1024, undefined], 216],
    ['the quota of the spec is taken as it is', '4Gi', '700Mi', [4096], 700],
    ['and without a limit', undefined, '700Mi', [undefined], 700],
    ['but is capped at what the smallest pod can hold', '4Gi', '700Mi', [256, 4096], 24],
  ] as const)('%s', (_what, memory, quotaBackendBytes, pods, quota) => {
    const { cluster } = context({
      ...(memory === undefined ? {} : { resources: { limits: { memory } } }),
      ...(quotaBackendBytes === undefined ? {} : { server: { quotaBackendBytes } }),
    })
    const limits = pods.map((limit) => (limit === undefined ? undefined : limit * MEBIBYTE))
    expect(settingsOf(cluster, limits)).toMatchObject({ 'quota-backend-bytes': quota * MEBIBYTE })
  })
})

describe('the command line and the file of a member', () => {
  const SPEC = {
    resources: { limits: { memory: '1Gi' } },
    raft: { heartbeatInterval: '200ms', electionTimeout: '2s', snapshotLogSize: '128Mi' },
  }

  test.each([1, 2])('of revision %i are accepted by members', (renderer) => {
    const { argv, file } = commandOf(SPEC, renderer)
    const readFile = (path: string): string => {
      expect(path).toBe('/etc/raftbase/config/member.json')
      return file
    }
    const loaded = loadMemberConfig({ argv, environment: {}, readFile, workingDirectory: '/' })
    expect(loaded).toMatchObject({
      kind: 'config',
      config: {
        name: 'demo-1',
        dataDir: '/data/member',
        membershipFile: '/etc/raftbase/membership/membership.json',
        advertisePeerUrls: ['http://demo-1.demo-peer.prod.svc.cluster.local:2380'],
        heartbeatMs: 200,
        electionMs: 2000,
        snapshotLogBytes: 128 * 1024 ** 2,
        quotaBackendBytes: (renderer === 1 ? 512 : 216) * 1024 ** 2,
      },
      warnings: [],
      ...(renderer === 1 ? {} : { fileEpoch: 1 }),
    })
  })

  test.each([
    ['Periodic', '1h30m', { mode: 'periodic', retentionMs: 5_400_000 }],
    ['Periodic', '87600h', { mode: 'periodic', retentionMs: 87_600 * 3_600_000 }],
    ['Revision', '100000', { mode: 'revision', retentionRevisions: 100_000 }],
    [
      'Revision',
      '1000000000000000',
      { mode: 'revision', retentionRevisions: 1_000_000_000_000_000 },
    ],
  ])('configure auto-compaction: %s, %s', (mode, retention, autoCompaction) => {
    const server = { quotaBackendBytes: '64Gi', autoCompaction: { mode, retention } }
    const { argv, file } = commandOf({ server }, 2)
    const readFile = (): string => file
    const loaded = loadMemberConfig({ argv, environment: {}, readFile, workingDirectory: '/' })
    const config = { autoCompaction, quotaBackendBytes: 64 * 1024 ** 3 }
    expect(loaded).toMatchObject({ kind: 'config', config, warnings: [] })
  })
})
