// Deletes a namespace with its volumes and applies the same manifests again, twice. A cluster with
// users and an application continue from their archives, whose bucket is in another namespace.

import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import type { ArchiveReport } from '../../../lib/contracts/archive-report.ts'
import { hasS3Server, S3_BUCKET, S3_KEYS, S3_SERVER } from '../../support/s3-server.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { JOB_QUEUE_IMAGES } from '../support/job-queue-images.ts'
import { apply, kubectl, listObjects } from '../support/kubectl.ts'
import { condition, type PodObject, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { startS3Pod, stopS3Pod } from '../support/s3-pod.ts'

const STORAGE = namespaceOf('rebuild')
const NAMESPACE = `${STORAGE}-lost`
const STEP_MS_MAX = 240_000
const POLL = { timeout: 90_000, interval: 1000 }
const KEY = randomBytes(32).toString('hex')

const shop = RaftCluster.named(NAMESPACE, 'shop', 3)
const jobs = RaftCluster.named(NAMESPACE, 'jobs', 1)
const unasked = RaftCluster.named(NAMESPACE, 'unasked', 1)
let bucket: Awaited<ReturnType<typeof startS3Pod>>
let revision = 0

async function applyManifests(): Promise<void> {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  const metadata = { name: NAMESPACE, labels }
  await apply(NAMESPACE, { apiVersion: 'v1', kind: 'Namespace', metadata })
  const secret = { name: 'secrets' }
  const stringData = {
    AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
    AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
    'ca.crt': bucket.caCertificate,
    password: 'a-long-password',
    key: KEY,
  }
  await apply(NAMESPACE, { apiVersion: 'v1', kind: 'Secret', metadata: secret, stringData })
  const { endpoint } = bucket
  const s3 = { endpoint, bucket: S3_BUCKET, credentialsSecretRef: secret, caSecretRef: secret }
  const backup = { s3, archive: { restoreOnCreate: true, encryptionKeySecretRef: secret } }
  await RaftCluster.create(NAMESPACE, shop.name, {
    replicas: 3,
    backup,
    update: { minHealthySeconds: 1 },
    tls: { client: { source: 'SelfManaged', mode: 'Server' } },
    auth: { enabled: true, rootCredentialsSecretRef: secret },
  })
  const application = { image: JOB_QUEUE_IMAGES.first, ports: [{ name: 'http', port: 3000 }] }
  await RaftCluster.create(NAMESPACE, jobs.name, { replicas: 1, backup, application })
  await RaftCluster.create(NAMESPACE, unasked.name, { replicas: 1, backup: { s3, archive: {} } })
  for (const cluster of [unasked, jobs, shop]) {
    await cluster.becomesReady(STEP_MS_MAX)
    await cluster.shows('a healthy archive', STEP_MS_MAX, (seen) => {
      return condition(seen, 'ArchiveHealthy')?.status === 'True'
    })
  }
}

function deleteNamespace(): Promise<string> {
  return kubectl(['delete', 'namespace', NAMESPACE, '--ignore-not-found'], {
    timeoutMs: STEP_MS_MAX,
  })
}

function exec(pod: string, ...command: readonly string[]): Promise<string> {
  return kubectl(['exec', '--namespace', NAMESPACE, pod, '--', ...command])
}

function inShop(...words: readonly string[]): Promise<string> {
  const access = [
    `--endpoints=https://shop-2.shop-peer.${NAMESPACE}.svc.cluster.local:8080`,
    '--cacert=/etc/raftbase/server-tls/ca.crt',
    '--user=root:a-long-password',
  ]
  return exec('shop-2', 'raftbase', ...words, ...access)
}

function fetchFrom(pod: string, path: string): Promise<string> {
  return kubectl(['get', '--raw', `/api/v1/namespaces/${NAMESPACE}/pods/${pod}/proxy${path}`])
}

async function archivedRevision({ name }: RaftCluster): Promise<number | undefined> {
  const [pod] = await listObjects<PodObject>(NAMESPACE, 'pods', `raftbase.io/archiver=${name}`)
  const report = await fetchFrom(`${pod?.metadata.name}:8081`, '/status')
  return (JSON.parse(report) as ArchiveReport).window?.to.revision
}

/** Resolves once the archives have the writes. */
async function write(name: string): Promise<void> {
  const init = {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: '{"payload":{}}',
  }
  const add = `fetch('http://127.0.0.1:3000/jobs/${name}', ${JSON.stringify(init)})`
  await exec('jobs-0', 'node', '-e', `${add}.then(({ ok }) => process.exit(ok ? 0 : 1))`)
  await exec('unasked-0', 'raftbase', 'put', name, 'paid', '--endpoints=127.0.0.1:8080')
  const put = JSON.parse(await inShop('put', name, 'paid', '--output=json')) as { revision: number }
  expect(put.revision).toBeGreaterThan(revision === 0 ? 1 : revision + 1_000_000)
  revision = put.revision
  for (const cluster of [shop, jobs, unasked]) {
    const head = cluster === shop ? put : await cluster.ask<typeof put>('/v1/status')
    await expect.poll(() => archivedRevision(cluster), POLL).toBeGreaterThanOrEqual(head.revision)
  }
}

// In a shared cluster, the operator would lose its Role with the namespace.
describe.runIf(RUN.cluster === 'kind' && hasS3Server('rebuilds on kind'))('one manifest', () => {
  beforeAll(async () => {
    bucket = await startS3Pod(STORAGE, S3_SERVER!)
  })

  beforeEach(({ onTestFailed }) => onTestFailed(() => printDiagnostics(NAMESPACE)))

  afterAll(() => Promise.all([deleteNamespace(), stopS3Pod(STORAGE)]))

  test('creates empty clusters on the first day', async () => {
    await applyManifests()
    expect((await shop.get())?.status?.restore).toBeUndefined()
    await write('order-0')
  })

  test.each([1, 2])('brings the data back after loss %i of the namespace', async (round) => {
    await deleteNamespace()
    await applyManifests()
    for (let earlier = 0; earlier < round; earlier++) {
      expect(await inShop('get', `order-${earlier}`)).toContain('paid')
      expect(await fetchFrom('jobs-0:3000', `/jobs/order-${earlier}`)).toContain('attemptsMax')
    }
    const restored = (await shop.get())!
    expect(condition(restored, 'AuthReady')?.status).toBe('True')
    expect(restored.status?.archive?.otherHistories).toBeUndefined()
    const empty = await unasked.shows('the earlier histories', STEP_MS_MAX, (seen) => {
      return condition(seen, 'ArchiveHealthy')?.reason === 'ArchiveForked'
    })
    expect(empty.status?.archive?.otherHistories).toHaveLength(round)
    await write(`order-${round}`)
  })
})
