// A RaftCluster begins with a snapshot that etcd saved, and the image's own commands read it.

import { expect, onTestFailed, test } from 'vitest'
import { fixture, PASSWORDS } from '../../member/server/backup/etcd/fixtures.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { serveFile, stopServingFile } from '../support/file-server.ts'
import { apply, kubectl } from '../support/kubectl.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('etcd-snapshot')

function exec(pod: string, ...command: readonly string[]): Promise<string> {
  return kubectl(['exec', '--namespace', NAMESPACE, pod, '--', ...command])
}

test("etcd's snapshot is restored with its keys and users", async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  const { bytes, status } = fixture('3.6.4')
  await apply(NAMESPACE, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'etcd' },
    data: { db: bytes.toString('base64'), password: btoa(PASSWORDS.root) },
  })
  const files = await serveFile(NAMESPACE, { secret: { secretName: 'etcd' } }, 'db')
  expect(await exec('files', 'etcdutl', 'snapshot', 'status', '/files/db')).toBe(status['simple'])

  const cluster = await RaftCluster.create(NAMESPACE, 'demo', {
    replicas: 3,
    tls: { client: { source: 'SelfManaged', mode: 'Server' } },
    auth: { enabled: true, rootCredentialsSecretRef: { name: 'etcd' } },
    bootstrap: { restore: { url: `${files}/etcd.db` } },
  })
  await cluster.becomesReady(300_000)
  const access = [
    `--endpoints=https://demo-2.demo-peer.${NAMESPACE}.svc.cluster.local:8080`,
    '--cacert=/etc/raftbase/server-tls/ca.crt',
    `--user=alice:${PASSWORDS.alice}`,
  ]
  expect(await exec('demo-2', 'raftbase', 'get', 'app/leased', ...access)).toContain('moved')
  await Promise.all([cluster.delete(), stopServingFile(NAMESPACE)])
})
