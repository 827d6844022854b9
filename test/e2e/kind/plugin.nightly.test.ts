// `kubectl raftbase` with real pods, a real kubelet and real Jobs, on a cluster with certificates and users: status, keys, the
// leader, logs, the console, a backup, a restore from it, and a report.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { Plugin } from '../../operator/plugin/support/plugin.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { apply, kubectl } from '../support/kubectl.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { waitFor } from '../support/wait.ts'

const NAMESPACE = namespaceOf('plugin')
const IN = `--namespace=${NAMESPACE}`
const TLS = { source: 'SelfManaged' }

async function prepare(): Promise<RaftCluster> {
  await kubectl([
    'create',
    'secret',
    'generic',
    'demo-root',
    '--from-literal=password=root-CANARY',
    IN,
  ])
  await apply(NAMESPACE, {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'backups' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '256Mi' } } },
  })
  return RaftCluster.create(NAMESPACE, 'demo', {
    replicas: 3,
    storage: { whenDeleted: 'Delete' },
    tls: { peer: TLS, client: TLS },
    auth: { enabled: true, rootCredentialsSecretRef: { name: 'demo-root' } },
  })
}

test('each command of the plugin does its work through the API server', async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  const [cluster, plugin] = await Promise.all([prepare(), Plugin.build()])
  onTestFinished(() => plugin.remove())
  await cluster.becomesReady(180_000)
  const follow = plugin.start(`logs demo ${IN} --follow --tail 1`)
  onTestFinished(() => follow.kill())
  const { stdout: screen } = await waitFor(
    { what: 'status to say well', timeoutMs: 60_000 },
    async () => {
      const ran = await plugin.run(`status ${IN}`)
      return ran.stdout.includes(' is healthy: ') ? ran : { notYet: ran }
    },
  )
  console.info(screen)
  expect(screen).toMatch(/^Data: +0 keys/m)

  const large = 'x'.repeat(1_000_000)
  const input = `put greeting value-CANARY\nput large ${large}\nget large\n`
  expect((await plugin.must(`shell ${IN}`, { input })).endsWith(`\n${large}\n`)).toBe(true)

  const served = plugin.start(`console ${IN}`)
  onTestFinished(() => served.kill())
  const [link] = await served.printsMatch(/^http:\S+(?=\n)/)
  expect((await fetch(link)).headers.get('content-type')).toContain('text/html')
  expect(await (await fetch(new URL('../v1/kv/greeting', link))).text()).toBe('value-CANARY')

  const { leader } = JSON.parse(await plugin.must(`transfer-leader ${IN} -o json`)) as {
    leader: string
  }
  await follow.printsMatch(new RegExp(` ${leader} INFO .*leader.* term=(?!1\\b)`))
  const times = (await plugin.must(`logs ${IN}`))
    .trim()
    .split('\n')
    .map((line) => line.split(' ')[0]!)
  expect(times.length).toBeGreaterThan(3)
  expect(times).toEqual(times.toSorted())

  expect(await plugin.must(`backup ${IN} --to pvc://backups/plugin`)).toMatch(/Verdict: +Verified/)
  expect(await plugin.must(`restore copy ${IN} --latest demo --replicas 1`)).toContain(
    'copy is restored',
  )
  expect(await plugin.must(['shell', 'copy', IN, '-c', 'get greeting'])).toBe('value-CANARY\n')

  await plugin.must(
    `report demo ${IN} -f report.tar.gz --operator-namespace ${RUN.operatorNamespace}`,
  )
  const report = gunzipSync(await readFile(join(plugin.folder, 'report.tar.gz'))).toString()
  const marks = [
    'demo-2.log',
    '"result":"taken"',
    'demo-2.metrics',
    'verdict: Verified',
    'CANARY',
    'PRIVATE KEY',
  ]
  expect(marks.filter((mark) => report.includes(mark))).toEqual(marks.slice(0, 4))
  await kubectl(['delete', 'raftclusters', '--all', IN, '--wait=false'])
})
