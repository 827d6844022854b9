// The commands of docs/etcd/migrate.md move a real etcd into a RaftCluster and back, while a client
// tries to write to both. The etcd has the names of Bitnami's chart, and the control plane's image.

import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { Plugin } from '../../operator/plugin/support/plugin.ts'
import { runCommand } from '../../support/command.ts'
import { ROOT } from '../../support/documents.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { stepsOf } from '../support/guide.ts'
import { apply, kubectl, tryKubectl } from '../support/kubectl.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { waitFor } from '../support/wait.ts'

const NAMESPACE = namespaceOf('move-in')
const IN = `--namespace=${NAMESPACE}`
const PAUSE_MS_MAX = 10_000
const PATIENTLY = { timeoutMs: 120_000, periodMs: 1000 }
const SCRIPT = readFileSync(join(ROOT, 'test/e2e/support/moving-client-pod.mjs'), 'utf8')
const CLIENT = ['/nodejs/bin/node', '--input-type=module', '--eval', SCRIPT]
const POD = {
  automountServiceAccountToken: false,
  // The variables of a Service named etcd would look like etcd's settings.
  enableServiceLinks: false,
  terminationGracePeriodSeconds: 1,
  securityContext: {
    runAsNonRoot: true,
    runAsUser: 65532,
    fsGroup: 65532,
    seccompProfile: { type: 'RuntimeDefault' },
  },
}
const LOCKED = { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } }

function etcdObjects(image: string): readonly object[] {
  const labels = { app: 'etcd' }
  const container = {
    name: 'etcd',
    image,
    command: [
      '/usr/local/bin/etcd',
      '--data-dir=/data/etcd',
      '--listen-client-urls=http://0.0.0.0:2379',
      '--advertise-client-urls=http://etcd-headless:2379',
    ],
    readinessProbe: { httpGet: { path: '/health', port: 2379 }, periodSeconds: 1 },
    securityContext: LOCKED,
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  }
  const pod = { ...POD, containers: [container], volumes: [{ name: 'data', emptyDir: {} }] }
  const ports = [{ port: 2379 }]
  return [
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'etcd' },
      stringData: { 'etcd-root-password': 'the password of root' },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'etcd-headless' },
      spec: { clusterIP: 'None', publishNotReadyAddresses: true, selector: labels, ports },
    },
    {
      apiVersion: 'apps/v1',
      kind: 'StatefulSet',
      metadata: { name: 'etcd' },
      spec: {
        serviceName: 'etcd-headless',
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: pod },
      },
    },
  ]
}

/** The pod starts once the operator has issued the CA. */
function clientPod(): object {
  const secretKeyRef = { name: 'etcd', key: 'etcd-root-password' }
  const container = {
    name: 'client',
    image: RUN.memberImage,
    command: [...CLIENT, 'write'],
    env: [
      { name: 'OLD', value: 'http://etcd-headless:2379' },
      { name: 'NEW', value: `https://demo-client.${NAMESPACE}.svc:2379` },
      { name: 'NODE_EXTRA_CA_CERTS', value: '/tls/ca.crt' },
      { name: 'ROOT_PASSWORD', valueFrom: { secretKeyRef } },
    ],
    securityContext: LOCKED,
    volumeMounts: [{ name: 'tls', mountPath: '/tls' }],
  }
  const secret = { secretName: 'demo-client-tls', items: [{ key: 'ca.crt', path: 'ca.crt' }] }
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: 'client', labels: { 'raftbase.io/client': 'true' } },
    spec: { ...POD, containers: [container], volumes: [{ name: 'tls', secret }] },
  }
}

function inClient(...args: readonly string[]): Promise<string> {
  return kubectl(['exec', IN, 'client', '--', ...CLIENT, ...args])
}

/** Resolves with all acknowledged writes, once the newest is to this store. */
function writesUntil(store: 'OLD' | 'NEW') {
  return waitFor({ what: `a write to ${store}`, ...PATIENTLY }, async () => {
    const log = await kubectl(['logs', IN, 'client'])
    const lines = [...log.matchAll(/^written (\w+) (\S+) (\d+)$/gm)]
    const writes = lines.map(([, to, key, atMs]) => ({ to, key: key!, atMs: Number(atMs) }))
    return writes.at(-1)?.to === store ? writes : { notYet: log.slice(-2000) }
  })
}

async function expectAllWritesIn(store: 'OLD' | 'NEW') {
  const writes = await writesUntil(store)
  const found = JSON.parse(await inClient('list', store)) as { keys: string[]; grantedTTL: string }
  const keys = new Set(found.keys)
  expect(writes.filter(({ key }) => !keys.has(key))).toEqual([])
  expect([keys.has('shop/leased'), found.grantedTTL]).toEqual([true, '3600'])
  return writes
}

/** Returns a function that runs shell commands in this namespace, with the plugin installed. */
async function shell(): Promise<(script: string) => Promise<void>> {
  const plugin = await Plugin.build()
  onTestFinished(() => plugin.remove())
  const KUBECONFIG = join(plugin.folder, 'kubeconfig')
  writeFileSync(KUBECONFIG, await kubectl(['config', 'view', '--minify', '--flatten']))
  await kubectl(['config', 'set-context', '--current', IN, `--kubeconfig=${KUBECONFIG}`])
  const options = { timeoutMs: 300_000, cwd: plugin.folder, env: { ...plugin.env, KUBECONFIG } }
  return async (script) => {
    const { code, stdout, stderr } = await runCommand('bash', ['-ec', script], options)
    console.info(stderr + stdout)
    expect({ script, code }).toEqual({ script, code: 0 })
  }
}

test('three commands move a running etcd in, and one moves it back', async (context) => {
  const ofControlPlane = ['get', 'pods', '-n', 'kube-system', '-l', 'component=etcd']
  const images = await kubectl([
    ...ofControlPlane,
    '-o=jsonpath={.items[*].spec.containers[0].image}',
  ])
  if (images === '')
    context.skip('the control plane has no etcd pod whose image the test could use')
  onTestFailed(async () => {
    await printDiagnostics(NAMESPACE)
    for (const pods of ['client', 'etcd-0', '--selector=app.kubernetes.io/name=raftbase-migrate'])
      console.error((await tryKubectl(['logs', IN, pods, '--tail=40'])).stdout)
  })
  const page = readFileSync(join(ROOT, 'docs/etcd/migrate.md'), 'utf8')
  const [saveManifest, moveIn, moveBack] = stepsOf(page)
  const commands = moveIn!.replaceAll('\\\n', '').trim().split('\n')
  expect(commands).toHaveLength(3)

  const run = await shell()
  const items = [...etcdObjects(images.split(' ')[0]!), clientPod()]
  await apply(NAMESPACE, { apiVersion: 'v1', kind: 'List', items })
  await run([saveManifest, ...commands.slice(0, 2)].join('\n'))
  // Until auth is on, the client has no login, so it writes nothing to the new cluster.
  await waitFor({ what: "etcd's users", ...PATIENTLY, timeoutMs: 240_000 }, () => inClient('seed'))
  await writesUntil('OLD')

  await run(commands[2]!)
  await expectAllWritesIn('NEW')
  // The way back must reach an etcd that no ordinary Service routes to any more.
  await kubectl(['wait', IN, 'pod/etcd-0', '--for=condition=Ready=false', '--timeout=25s'])
  await run(moveBack!)
  const writes = await expectAllWritesIn('OLD')

  const turns = writes.flatMap(({ to, atMs }, i) => {
    const before = writes[i - 1]
    return before === undefined || before.to === to ? [] : [{ to, pauseMs: atMs - before.atMs }]
  })
  console.info('the writer paused', turns)
  expect(turns.map(({ to }) => to)).toEqual(['NEW', 'OLD'])
  expect(Math.max(...turns.map(({ pauseMs }) => pauseMs))).toBeLessThan(PAUSE_MS_MAX)
  await kubectl(['delete', IN, 'pod/client', 'statefulset/etcd', '--wait=false'])
  await RaftCluster.named(NAMESPACE, 'demo', 3).delete()
}, 720_000)
