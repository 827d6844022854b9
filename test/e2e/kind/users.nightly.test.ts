// Takes the README's cluster to the manual's production manifest while an application writes. Two
// more applications then run in namespaces of their own, through a renewal, a CA rotation and the
// loss of the cluster's namespace. Nobody touches them after their start.

import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { issueCertificate } from '../../../lib/pki/certificate.ts'
import { testCa } from '../../support/certificates.ts'
import { hasS3Server, S3_BUCKET, S3_KEYS, S3_SERVER } from '../../support/s3-server.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { JOB_QUEUE_IMAGES } from '../support/job-queue-images.ts'
import { apply, getObject, kubectl } from '../support/kubectl.ts'
import { condition, RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { startS3Pod, stopS3Pod } from '../support/s3-pod.ts'

const STORAGE = namespaceOf('users')
const PROD = `${STORAGE}-prod`
const APPLICATIONS = ['shop', 'blog'] as const
const STEP_MS_MAX = 400_000
const POLL = { timeout: STEP_MS_MAX, interval: 1000 }
const DAY_MS = 24 * 3_600_000
const KEY = randomBytes(32).toString('hex')
const SMALL = { requests: { cpu: '20m', memory: '96Mi' }, limits: { memory: '768Mi' } }

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
const README_CLUSTER = parse(read('../../../examples/raftcluster.yaml'))
const [, MANIFEST = ''] = /```yaml\n(apiVersion[^`]*)```/.exec(read('../../../docs/production.md'))!
const PRODUCTION = parseAllDocuments(MANIFEST)[0]!.toJS()

const demo = RaftCluster.named(PROD, 'demo', 3)
const namespaceFor = (name: string): string => (name === 'legacy' ? PROD : `${STORAGE}-${name}`)
let bucket: Awaited<ReturnType<typeof startS3Pod>>
/** The CA that the cluster's owner keeps outside Kubernetes. */
let keptCa: Record<string, string>

function createNamespace(name: string): Promise<void> {
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
  const annotations = { 'raftbase.io/accept-secrets-from': `${PROD}/demo` }
  const metadata = { name, labels, annotations }
  return apply(name, { apiVersion: 'v1', kind: 'Namespace', metadata })
}

function deleteNamespaces(...names: readonly string[]): Promise<string> {
  return kubectl(['delete', 'namespace', ...names, '--ignore-not-found'], {
    timeoutMs: STEP_MS_MAX,
  })
}

function userOf(name: string, namespace = namespaceFor(name)): object {
  const secret = { name: `db-${name}`, namespace }
  return { name, permissions: [{ names: [`${name}-`] }], secret }
}

/** Only what the manual tells readers to replace, and what kind lacks, differs from its manifest. */
async function applyProduction(users = APPLICATIONS.map((name) => userOf(name))): Promise<void> {
  const secrets = {
    'store-root': { password: 'a-long-password' },
    'store-archive-key': { key: KEY },
    'store-ca-key': keptCa,
    s3: {
      AWS_ACCESS_KEY_ID: S3_KEYS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: S3_KEYS.secretAccessKey,
      'ca.crt': bucket.caCertificate,
    },
  }
  const items = Object.entries(secrets).map(([name, stringData]) => {
    return { apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData }
  })
  const { spec } = structuredClone(PRODUCTION)
  spec.resources = SMALL
  spec.storage.storageClassName = RUN.otherClass
  spec.auth.users = users
  delete spec.scheduling.topologySpreadConstraints
  const place = { endpoint: bucket.endpoint, bucket: S3_BUCKET, caSecretRef: { name: 's3' } }
  Object.assign(spec.backup.s3, place)
  const cluster = { ...PRODUCTION, metadata: { name: demo.name }, spec }
  await apply(PROD, { apiVersion: 'v1', kind: 'List', items: [...items, cluster] })
}

async function says(type: string, reason: string): Promise<void> {
  await demo.shows(`${type} to say ${reason}`, STEP_MS_MAX, (seen) => {
    const found = condition(seen, type)
    return found?.reason === reason && found.observedGeneration === seen.metadata.generation
  })
}

async function startApplication(name: string, secretName: string, endpoints = ''): Promise<void> {
  const env = { NAME: name, ENDPOINTS: endpoints, RAFTBASE_CREDENTIALS: '/raftbase' }
  const container = {
    name,
    image: JOB_QUEUE_IMAGES.first,
    command: ['node', '--input-type=module', '-e', read('../support/library-writer-pod.mjs')],
    env: Object.entries(env).map(([variable, value]) => ({ name: variable, value })),
    volumeMounts: [{ name: 'raftbase', mountPath: '/raftbase' }],
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  }
  const spec = {
    restartPolicy: 'Never',
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 1000,
      seccompProfile: { type: 'RuntimeDefault' },
    },
    containers: [container],
    volumes: [{ name: 'raftbase', secret: { secretName } }],
  }
  const namespace = namespaceFor(name)
  await apply(namespace, { apiVersion: 'v1', kind: 'Pod', metadata: { name }, spec })
  const wait = ['wait', 'pod', name, '-n', namespace, '--for=condition=Ready', '--timeout=120s']
  await kubectl(wait, { timeoutMs: 130_000 })
  await writes(name)
}

async function reportOf(name: string) {
  const log = await kubectl(['logs', name, '-n', namespaceFor(name), '--tail=5'])
  const last = log.split('\n').findLast((line) => line.startsWith('{"acknowledged"'))
  const none = { acknowledged: 0, stored: 0, failures: 0, lastFailure: '', seesOthers: false }
  return { ...none, ...JSON.parse(last ?? '{}') } as typeof none
}

/** Resolves with the application's report once it has written ten more times. */
async function writes(name: string) {
  const { acknowledged } = await reportOf(name)
  await expect
    .poll(() => reportOf(name), POLL)
    .toSatisfy((now) => now.acknowledged > acknowledged + 10)
  return reportOf(name)
}

async function expectNoFailure(): Promise<void> {
  for (const name of APPLICATIONS)
    expect(await writes(name)).toMatchObject({ lastFailure: '', seesOthers: false })
}

async function fieldsOf(namespace: string, name: string): Promise<Record<string, string>> {
  const secret = await getObject<{ data: Record<string, string> }>(namespace, 'secret', name)
  return Object.fromEntries(Object.entries(secret!.data).map(([key, text]) => [key, atob(text)]))
}

/** Certificates are checked only when a connection opens, so every connection has to end. */
async function restartMembers(): Promise<void> {
  const annotations = { 'kubectl.kubernetes.io/restartedAt': new Date().toISOString() }
  const patch = JSON.stringify({ spec: { podMetadata: { annotations } } })
  await kubectl(['patch', 'raftcluster', demo.name, '-n', PROD, '--type=merge', '-p', patch])
  await says('UpToDate', 'AllUpdated')
  await says('Ready', 'Healthy')
}

// In a shared cluster, the operator has no permission in these namespaces.
describe.runIf(RUN.cluster === 'kind' && hasS3Server('declared users on kind'))(
  'one manifest',
  () => {
    beforeAll(async () => {
      bucket = await startS3Pod(STORAGE, S3_SERVER!)
      for (const name of [PROD, ...APPLICATIONS.map(namespaceFor)]) await createNamespace(name)
    })

    beforeEach(({ onTestFailed }) => onTestFailed(() => printDiagnostics(PROD)))

    afterAll(() =>
      Promise.all([deleteNamespaces(PROD, ...APPLICATIONS.map(namespaceFor)), stopS3Pod(STORAGE)]),
    )

    test("takes the README's cluster to production without a failed call", {
      timeout: 900_000,
    }, async () => {
      await apply(PROD, README_CLUSTER)
      await demo.becomesReady()
      await startApplication('legacy', 'demo-client-tls', 'https://demo-client:2379')
      keptCa = await fieldsOf(PROD, 'demo-ca')
      await applyProduction()
      for (const [type, reason] of [
        ['AuthReady', 'AuthEnabled'],
        ['StorageReady', 'AllBound'],
        ['UpToDate', 'AllUpdated'],
        ['Ready', 'Healthy'],
      ] as const)
        await says(type, reason)
      expect(await writes('legacy')).toMatchObject({ lastFailure: '', seesOthers: true })
      for (const name of APPLICATIONS) await startApplication(name, `db-${name}`)
      await expectNoFailure()
    })

    test('applies fifty users, and refuses a removed one within ten seconds', async () => {
      const kept = APPLICATIONS.map((name) => userOf(name))
      const many = Array.from({ length: 50 }, (_, at) => userOf(`app${at}`, namespaceFor('shop')))
      const appliedAtMs = performance.now()
      await applyProduction([...kept, userOf('gone', namespaceFor('shop')), ...many])
      await says('UsersReady', 'UsersApplied')
      console.info(`51 users took ${Math.round(performance.now() - appliedAtMs)} ms`)
      await createNamespace(namespaceFor('gone'))
      await applyProduction([...kept, userOf('gone'), ...many])
      await startApplication('gone', 'db-gone')
      await applyProduction([...kept, ...many])
      await expect
        .poll(() => reportOf('gone'), { timeout: 10_000, interval: 500 })
        .toMatchObject({ lastFailure: expect.stringContaining('PERMISSION_DENIED') })
      await applyProduction()
      await says('UsersReady', 'UsersApplied')
      expect(await kubectl(['get', 'secrets', '-n', namespaceFor('shop'), '-o', 'name'])).toBe(
        'secret/db-shop\n',
      )
      await Promise.all([expectNoFailure(), deleteNamespaces(namespaceFor('gone'))])
    })

    test('renews certificates and rotates the CA without a failed call', {
      timeout: 1_200_000,
    }, async () => {
      const ca = await fieldsOf(PROD, 'demo-ca')
      const validity = {
        notBeforeMs: Date.now() - 80 * DAY_MS,
        notAfterMs: Date.now() + 10 * DAY_MS,
      }
      const request = { commonName: 'shop', usages: ['client'], hosts: [], ...validity } as const
      const aged = issueCertificate(request, { certificate: ca['tls.crt']!, key: ca['tls.key']! })
      const patch = JSON.stringify({
        stringData: { 'tls.crt': aged.certificate, 'tls.key': aged.key },
      })
      await kubectl(['patch', 'secret', 'db-shop', '-n', namespaceFor('shop'), '-p', patch])
      const ofShop = () => fieldsOf(namespaceFor('shop'), 'db-shop')
      await expect.poll(ofShop, POLL).not.toMatchObject({ 'tls.crt': aged.certificate })

      const next = testCa('after a leak')
      keptCa = { 'tls.crt': next.certificate, 'tls.key': next.key }
      await applyProduction()
      await expect.poll(() => fieldsOf(PROD, 'demo-ca'), POLL).toHaveProperty(['previous.crt'])
      await restartMembers()
      await says('TLSReady', 'Issued')
      await restartMembers()
      expect((await ofShop())['ca.crt']).not.toContain(ca['tls.crt'])
      await expectNoFailure()
    })

    test('lets both write again after the loss of its namespace', {
      timeout: 900_000,
    }, async () => {
      const before = await Promise.all(APPLICATIONS.map(reportOf))
      await Promise.all(APPLICATIONS.map(writes))
      await deleteNamespaces(PROD)
      await createNamespace(PROD)
      await applyProduction()
      await says('UsersReady', 'UsersApplied')
      for (const [at, name] of APPLICATIONS.entries()) {
        const { stored, acknowledged } = await writes(name)
        expect(stored).toBeGreaterThan(
          before[at]!.stored + (acknowledged - before[at]!.acknowledged) / 2,
        )
      }
      expect((await demo.get())?.status?.restore).toBeDefined()
    })
  },
)
