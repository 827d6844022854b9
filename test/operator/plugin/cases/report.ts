// Tests `report`, which must contain what a bug report needs and no secret, wherever one was put.

import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { RESTORE_JOB_LABEL } from '../../../../operator/src/api/labels.ts'
import { restoreCheckName } from '../../../../operator/src/api/names.ts'
import { runCommand } from '../../../support/command.ts'
import { pathOf, ROOT_PASSWORD, type Scene, WAIT } from '../support/scene.ts'
import { READS_CLUSTERS } from './status.ts'

/** Every value that must stay out of the report contains this. */
const CANARY = 'CANARY'

async function plant(scene: Scene): Promise<void> {
  await scene.plugin.must(['shell', '-n', 'secure', '-c', `put key-${CANARY} value-${CANARY}`])
  const link = `https://user:${CANARY}@files.example/${CANARY}/a.snap?X-Amz-Signature=${CANARY}`
  const annotations = {
    'kubectl.kubernetes.io/last-applied-configuration': `{"a":"${CANARY}"}`,
    note: CANARY,
  }
  await scene.must('PATCH', `${pathOf('secure', 'raftclusters')}/demo`, {
    metadata: { annotations },
  })
  const container = {
    name: 'injected',
    image: 'x',
    args: ['-p', CANARY],
    env: [{ name: 'ANY', value: CANARY }],
  }
  await scene.create('secure', 'pods', 'operator-1', {
    metadata: { labels: { 'app.kubernetes.io/name': 'raftbase-operator' } },
    spec: { nodeName: 'node-1', containers: [container, { name: 'operator', image: 'x' }] },
  })
  const lines = [
    JSON.stringify({
      msg: 'request failed',
      err: { details: { deep: { key: CANARY, password: CANARY } } },
    }),
    JSON.stringify({ msg: `cannot fetch ${link}` }),
    JSON.stringify({ msg: `of another tenant: ${CANARY}`, namespace: 'other', name: 'demo' }),
    JSON.stringify({ msg: `of a neighbour: ${CANARY}`, namespace: 'secure', name: 'demo2' }),
    `  { key: '${CANARY}', authorization: Bearer token-${CANARY} }`,
  ]
  scene.kubelet.pods.set('secure/operator-1', {
    log: () => lines.map((line) => `2026-01-01T00:00:00Z ${line}`),
  })
  const ofJobs = {
    'backup-run': { 'app.kubernetes.io/part-of': 'raftbase', 'app.kubernetes.io/instance': 'demo' },
    'restore-check': { [RESTORE_JOB_LABEL]: restoreCheckName('demo') },
  }
  for (const [name, labels] of Object.entries(ofJobs)) {
    const spec = { nodeName: 'node-1', containers: [container] }
    await scene.create('secure', 'pods', name, { metadata: { labels }, spec })
    scene.kubelet.pods.set(`secure/${name}`, { log: () => [`2026-01-01T00:00:00Z ${lines[1]}`] })
  }
  await scene.create('secure', 'events', 'fetch', {
    involvedObject: { kind: 'RaftCluster', name: 'demo', namespace: 'secure' },
    message: `the file ${link} is refused`,
  })
}

export function reportCases(scene: Scene): void {
  test('has objects, events, logs, statuses and metrics, and no secret, key or value', async () => {
    await plant(scene)
    await scene.plugin.must('report -n secure -f whole.tar.gz')
    const file = join(scene.plugin.folder, 'whole.tar.gz')
    expect((await stat(file)).mode & 0o777).toBe(0o600)
    const { stdout: listed } = await runCommand('tar', ['-tzf', file], WAIT)
    const paths = listed
      .trim()
      .split('\n')
      .map((path) => path.slice(path.indexOf('/') + 1))
    const objects = ['raftclusters', 'raftbackups', 'statefulsets', 'pods', 'configmaps', 'events']
    expect(paths).toEqual(
      expect.arrayContaining([
        'status.txt',
        'versions.yaml',
        'logs/demo-0.log',
        'logs/backup-run.log',
        'logs/restore-check.log',
        'operator/operator-1.log',
        'members/demo-0.yaml',
        'members/demo-0.metrics',
        ...objects.map((name) => `objects/${name}.yaml`),
      ]),
    )
    const all = gunzipSync(await readFile(file)).toString()
    for (const kept of [
      'request failed',
      'cannot fetch https://',
      'files.example',
      'is refused',
      'name: injected',
      'secretName: demo-server-tls',
    ]) {
      expect(all).toContain(kept)
    }
    type Secrets = { items: { data: Record<string, string> }[] }
    const { items } = await scene.must<Secrets>('GET', pathOf('secure', 'secrets'))
    const values = items
      .flatMap(({ data }) => Object.values(data))
      .filter((value) => value.length > 16)
    const lines = values
      .flatMap((value) => atob(value).split('\n'))
      .filter((line) => line.length > 16)
    expect(lines).toContain(ROOT_PASSWORD)
    const hidden = [CANARY, ...values, ...lines, btoa(`root:${ROOT_PASSWORD}`), scene.server.token]
    expect(hidden.filter((secret) => all.includes(secret))).toEqual([])
  })

  test('with few permissions names what is missing, and overwrites no file [nightly]', async () => {
    await scene.allow('reporter', 'plain', [READS_CLUSTERS])
    const args = 'report -n plain --as reporter -f part.tar.gz -o json'
    expect(JSON.parse(await scene.plugin.must(args))).toMatchObject({
      files: ['missing.txt', 'objects/raftclusters.yaml', 'status.txt', 'versions.yaml'],
      missing: expect.arrayContaining([expect.stringMatching(/^pods: .*forbidden/)]),
    })
    const again = await scene.plugin.run(args)
    expect([again.code, again.stderr]).toEqual([1, expect.stringContaining('part.tar.gz exists')])
  })
}
