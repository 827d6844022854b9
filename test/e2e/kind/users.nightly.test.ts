// Takes the README's cluster to the manual's production manifest while an application writes. Two
// more applications then run in namespaces of their own, through a renewal, a CA rotation and the
// loss of the cluster's namespace. Nobody touches them after their start.

import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import { type CertificatePair, issueCertificate } from '../../../lib/pki/certificate.ts'
import { testCa } from '../../support/certificates.ts'
import { hasS3Server, S3_SERVER } from '../../support/s3-server.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { JOB_QUEUE_IMAGES } from '../support/job-queue-images.ts'
import { apply, kubectl } from '../support/kubectl.ts'
import { deleteNamespaces, ProductionCluster, secretFields } from '../support/production.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf, RUN } from '../support/run.ts'
import { startS3Pod, stopS3Pod } from '../support/s3-pod.ts'

const STORAGE = namespaceOf('users')
const PROD = `${STORAGE}-prod`
const APPLICATIONS = ['shop', 'blog'] as const
const STEP_MS_MAX = 400_000
const POLL = { timeout: STEP_MS_MAX, interval: 1000 }
const DAY_MS = 24 * 3_600_000

const read = (path: string) => readFileSync(new URL(path, import.meta.url), 'utf8')
const README_CLUSTER = parse(read('../../../examples/raftcluster.yaml'))

const demo = RaftCluster.named(PROD, 'demo', 3)
const namespaceFor = (name: string): string => (name === 'legacy' ? PROD : `${STORAGE}-${name}`)
let production: ProductionCluster
/** The CA that the cluster's owner keeps outside Kubernetes. */
let keptCa: CertificatePair

function userOf(name: string, namespace = namespaceFor(name)): object {
  const secret = { name: `db-${name}`, namespace }
  return { name, permissions: [{ names: [`${name}-`] }], secret }
}

function applyProduction(users = APPLICATIONS.map((name) => userOf(name))): Promise<void> {
  return production.apply({ ca: keptCa, users })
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

// In a shared cluster, the operator has no permission in these namespaces.
describe.runIf(RUN.cluster === 'kind' && hasS3Server('declared users on kind'))(
  'one manifest',
  () => {
    beforeAll(async () => {
      const bucket = await startS3Pod(STORAGE, S3_SERVER!)
      production = new ProductionCluster({ namespace: PROD, name: demo.name, bucket })
      for (const name of [PROD, ...APPLICATIONS.map(namespaceFor)])
        await production.createNamespace(name)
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
      const exported = await secretFields(PROD, 'demo-ca')
      keptCa = { certificate: exported['tls.crt']!, key: exported['tls.key']! }
      await applyProduction()
      for (const [type, reason] of [
        ['AuthReady', 'AuthEnabled'],
        ['StorageReady', 'AllBound'],
        ['UpToDate', 'AllUpdated'],
        ['Ready', 'Healthy'],
      ] as const)
        await production.says(type, reason)
      expect(await writes('legacy')).toMatchObject({ lastFailure: '', seesOthers: true })
      for (const name of APPLICATIONS) await startApplication(name, `db-${name}`)
      await expectNoFailure()
    })

    test('applies fifty users, and refuses a removed one within ten seconds', async () => {
      const kept = APPLICATIONS.map((name) => userOf(name))
      const many = Array.from({ length: 50 }, (_, at) => userOf(`app${at}`, namespaceFor('shop')))
      const appliedAtMs = performance.now()
      await applyProduction([...kept, userOf('gone', namespaceFor('shop')), ...many])
      await production.says('UsersReady', 'UsersApplied')
      console.info(`51 users took ${Math.round(performance.now() - appliedAtMs)} ms`)
      await production.createNamespace(namespaceFor('gone'))
      await applyProduction([...kept, userOf('gone'), ...many])
      await startApplication('gone', 'db-gone')
      await applyProduction([...kept, ...many])
      await expect
        .poll(() => reportOf('gone'), { timeout: 10_000, interval: 500 })
        .toMatchObject({ lastFailure: expect.stringContaining('PERMISSION_DENIED') })
      await applyProduction()
      await production.says('UsersReady', 'UsersApplied')
      expect(await kubectl(['get', 'secrets', '-n', namespaceFor('shop'), '-o', 'name'])).toBe(
        'secret/db-shop\n',
      )
      await Promise.all([expectNoFailure(), deleteNamespaces(namespaceFor('gone'))])
    })

    test('renews certificates and rotates the CA without a failed call', {
      timeout: 1_200_000,
    }, async () => {
      const ca = await secretFields(PROD, 'demo-ca')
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
      const ofShop = () => secretFields(namespaceFor('shop'), 'db-shop')
      await expect.poll(ofShop, POLL).not.toMatchObject({ 'tls.crt': aged.certificate })

      keptCa = testCa('after a leak')
      await applyProduction()
      await expect.poll(() => secretFields(PROD, 'demo-ca'), POLL).toHaveProperty(['previous.crt'])
      await production.restartMembers()
      await production.says('TLSReady', 'Issued')
      await production.restartMembers()
      expect((await ofShop())['ca.crt']).not.toContain(ca['tls.crt'])
      await expectNoFailure()
    })

    test('lets both write again after the loss of its namespace', {
      timeout: 900_000,
    }, async () => {
      const before = await Promise.all(APPLICATIONS.map(reportOf))
      await Promise.all(APPLICATIONS.map(writes))
      await deleteNamespaces(PROD)
      await production.createNamespace(PROD)
      await applyProduction()
      await production.says('UsersReady', 'UsersApplied')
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
