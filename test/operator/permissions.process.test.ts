// Runs a real operator process with only the chart's permissions on a real API server. No request
// may be refused, from the creation of a RaftCluster to the deletion of all its objects. The test
// simulates pods and volumes, because no controller runs.

import { X509Certificate } from 'node:crypto'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { createCa } from '../../lib/pki/certificate.ts'
import { type ApiResponse, ApiServer, hasApiServer } from '../support/api-server.ts'
import { eventually } from '../support/eventually.ts'
import { CHART, helm, SERVER_VALIDATES } from '../support/helm.ts'
import { hasPrograms } from '../support/tools.ts'
import { createCompanyCa, tlsSecretData, memberLeaf } from './support/provided-certificates.ts'
import { CERT_MANAGER, PROMETHEUS } from './support/installed-kinds.ts'
import { NamespaceObjects } from './support/namespace-objects.ts'
import { OperatorProcess } from './support/operator-process.ts'

const WHAT = "the operator's permissions on a real API server"
const CAN_RUN = hasApiServer(WHAT) && hasPrograms(WHAT, 'helm')
const OPERATOR_NAMESPACE = 'raftbase-system'
const ACCOUNT = 'raftbase-operator'
const TEST_MS = 180_000
const ORDINALS = [0, 1, 2] as const
const DAY_MS = 24 * 3_600_000
const NARROW = ['rbac.scope=Namespaces', 'rbac.namespaces={prod}'] as const
const TLS = { peer: { source: 'SelfManaged' }, client: { source: 'SelfManaged' } }

type Condition = Readonly<Record<'type' | 'status' | 'reason' | 'message', string>>

let server: ApiServer
/** The namespace that the operator serves. */
let prod: NamespaceObjects
const processes: OperatorProcess[] = []
let installCount = 0
let installed: readonly string[] | undefined

async function install(values: readonly string[]): Promise<void> {
  if (values === installed) return
  const where = ['--namespace', OPERATOR_NAMESPACE, '--kubeconfig', server.kubeconfig]
  const settings = values.flatMap((value) => ['--set', value])
  // Only the install and the first upgrade include the CRDs. They persist, and are most of Helm's
  // work.
  if (++installCount > 2) settings.push('--set=crds.enabled=false')
  const args = ['raftbase', CHART, '--create-namespace', '--history-max=2', ...where, ...settings]
  expect(await helm('upgrade', '--install', SERVER_VALIDATES, ...args)).toMatchObject({ code: 0 })
  await server.servesRaftClusters()
  installed = values
}

async function post(path: string, body: object): Promise<ApiResponse['body']> {
  const answer = await server.request('POST', `/api/v1/${path}?fieldValidation=Strict`, { body })
  expect(answer).toMatchObject({ status: 201 })
  return answer.body
}

async function startAsAccount(name: string, args: readonly string[]): Promise<OperatorProcess> {
  const account = `namespaces/${OPERATOR_NAMESPACE}/serviceaccounts/${ACCOUNT}`
  const { token } = (await post(`${account}/token`, {}))['status'] as { token: string }
  const process = new OperatorProcess({
    name,
    kubeconfig: server.kubeconfigOf(name, token),
    args: ['-namespace', OPERATOR_NAMESPACE, ...args],
  })
  processes.push(process)
  await eventually(`${name} leads`, () => process.isLeading)
  return process
}

/**
 * Deletes Leases and RaftClusters, so that the next operator neither waits for a killed one nor
 * sees another test's clusters.
 */
async function clearAway(): Promise<void> {
  const leases = `/apis/coordination.k8s.io/v1/namespaces/${OPERATOR_NAMESPACE}/leases`
  expect(await server.request('DELETE', leases)).toMatchObject({ status: 200 })
  const clusters = '/apis/raftbase.io/v1alpha1/namespaces/prod/raftclusters'
  const { items = [] } = (await server.request('DELETE', clusters)).body
  for (const { metadata } of items as { metadata: { name: string } }[]) {
    if (!(await prod.exists('RaftCluster', metadata.name))) continue
    await prod.merge('RaftCluster', metadata.name, { metadata: { finalizers: null } })
  }
}

async function refusals(process: OperatorProcess): Promise<string[]> {
  const requests = await process.metric('raftbase_operator_api_requests_total')
  return [...requests.keys()].filter((labels) => /code="(401|403)"/.test(labels))
}

/** Creates the pod and claim that the StatefulSet controller and a kubelet would have created. */
async function playPod(cluster: string, ordinal: number): Promise<void> {
  const labels = { 'raftbase.io/cluster': cluster, 'app.kubernetes.io/name': 'raftbase' }
  const uid = await prod.read('StatefulSet', cluster, 'metadata', 'uid')
  const owner = { apiVersion: 'apps/v1', kind: 'StatefulSet', name: cluster, uid, controller: true }
  const ownerReferences = [owner]
  const clusterUid = await prod.read('RaftCluster', cluster, 'metadata', 'uid')
  const annotations = { 'raftbase.io/cluster-uid': clusterUid }
  const pod = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name: `${cluster}-${ordinal}`, namespace: 'prod', labels, ownerReferences },
    spec: { containers: [{ name: 'member', image: 'raftbase/member:0.1.0' }] },
  }
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: `data-${cluster}-${ordinal}`, namespace: 'prod', labels, annotations },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  }
  for (const object of [pod, claim]) {
    await prod.apply(object)
  }
}

/**
 * Binds a pod to a node that is gone, and a claim to a volume on another such node. The operator
 * looks up both.
 */
async function playDeadNodes(cluster: string): Promise<void> {
  const target = { apiVersion: 'v1', kind: 'Node', name: 'gone-1' }
  const binding = { metadata: { name: `${cluster}-1` }, target }
  await post(`namespaces/prod/pods/${cluster}-1/binding`, binding)
  expect(await prod.read('Pod', `${cluster}-1`, 'spec', 'nodeName')).toBe('gone-1')
  const on = { key: 'kubernetes.io/hostname', operator: 'In', values: ['gone-2'] }
  const volume = {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `of-${cluster}` },
    spec: {
      capacity: { storage: '1Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: '/data' },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [on] }] } },
    },
  }
  await post('persistentvolumes', volume)
  const claim = `data-${cluster}-2`
  await prod.merge('PersistentVolumeClaim', claim, { spec: { volumeName: `of-${cluster}` } })
  await prod.merge('PersistentVolumeClaim', `${claim}/status`, { status: { phase: 'Bound' } })
}

/** Returns one field of each item of a status list, joined by spaces. */
async function listed(cluster: string, list: string, field: string): Promise<string> {
  const items = await prod.read<Record<string, string>[]>('RaftCluster', cluster, 'status', list)
  return (items ?? []).map((item) => item[field]).join(' ')
}

async function conditionOf(name: string, type: string): Promise<Condition | undefined> {
  const all = await prod.read<Condition[]>('RaftCluster', name, 'status', 'conditions')
  return all?.find((one) => one.type === type)
}

/** Returns the reason and message of the TLSReady condition. */
async function tlsReady(name: string): Promise<string> {
  const condition = await conditionOf(name, 'TLSReady')
  return condition === undefined ? '' : `${condition.reason}: ${condition.message}`
}

async function monitoring(): Promise<string | undefined> {
  const condition = await conditionOf('signed', 'MonitoringReady')
  return condition && `${condition.status} ${condition.reason}`
}

/** Sets the Ready condition of a cert-manager object. An empty message means that it is ready. */
function setReady(kind: 'Issuer' | 'Certificate', name: string, message: string): Promise<void> {
  const conditions = [{ type: 'Ready', status: message === '' ? 'True' : 'False', message }]
  return prod.merge(kind, `${name}/status`, { status: { conditions } })
}

function said(what: string): Promise<true> {
  const pointer = / \(see docs\/operator\.md#issuernotready\)$/
  return eventually(`it says: ${what}`, async () =>
    (await tlsReady('signed')).replace(pointer, '').endsWith(what),
  )
}

/** Issues a Certificate as cert-manager would with a ready issuer. */
async function playCertManager(name: string): Promise<X509Certificate> {
  const certificate = `${name}-authority`
  type Spec = { readonly commonName: string; readonly secretName: string }
  const wanted = (await prod.read<Spec>('Certificate', certificate, 'spec'))!
  const now = Date.now()
  const validity = { notBeforeMs: now - DAY_MS, notAfterMs: now + 365 * DAY_MS }
  const pair = createCa({ commonName: wanted.commonName, ...validity })
  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'kubernetes.io/tls',
    metadata: { name: wanted.secretName, namespace: 'prod' },
    stringData: { 'tls.crt': pair.certificate, 'tls.key': pair.key, 'ca.crt': pair.certificate },
  }
  await prod.apply(secret)
  await setReady('Certificate', certificate, '')
  return new X509Certificate(pair.certificate)
}

/** Returns the certificate in a Secret, or undefined while there is none. */
async function certificateIn(secret: string): Promise<X509Certificate | undefined> {
  const text = await prod.read<string>('Secret', secret, 'data', 'tls.crt')
  return text === undefined ? undefined : new X509Certificate(Buffer.from(text, 'base64'))
}

/** Deletes the pods and removes the finalizers that protect their claims. */
async function playPodsGone(cluster: string): Promise<void> {
  for (const ordinal of ORDINALS) await prod.delete('Pod', `${cluster}-${ordinal}`)
  const unprotected = { metadata: { finalizers: null } }
  for (const ordinal of ORDINALS) {
    await prod.merge('PersistentVolumeClaim', `data-${cluster}-${ordinal}`, unprotected)
  }
}

const tlsSays = (what: string) =>
  eventually(`it says: ${what}`, async () => (await tlsReady('demo')).includes(what))

describe.runIf(CAN_RUN)("with the chart's permissions", () => {
  beforeAll(async () => {
    server = await ApiServer.start()
    prod = new NamespaceObjects(server, 'prod')
    for (const name of ['prod', 'foreign']) await post('namespaces', { metadata: { name } })
  }, TEST_MS)

  afterEach(async () => {
    for (const process of processes.splice(0)) await process.end()
    await clearAway()
  })

  afterAll(async () => {
    await server?.stop()
  })

  test(
    'an operator that starts before its CRD exists waits, logs that once, and then continues [nightly]',
    async () => {
      const process = new OperatorProcess({ name: 'early', kubeconfig: server.kubeconfig })
      processes.push(process)
      await eventually('it says so', () => process.find('list or watch failed') !== undefined)
      expect(process.find('list or watch failed')).toMatchObject({
        level: 'warn',
        kind: 'RaftCluster',
        err: { code: 'notFound', details: { status: 404 } },
      })
      expect((await process.get('/readyz')).status).toBe(503)
      expect((await process.get('/healthz')).status).toBe(200)
      await install(['rbac.scope=Cluster'])
      await eventually('it leads', () => process.isLeading)
      expect((await process.get('/readyz')).status).toBe(200)
      // A separate line says what the operator is waiting for, if the wait lasts more than a
      // moment.
      const warnings = process.log.filter(
        ({ level, waitingFor }) => level !== 'info' && waitingFor === undefined,
      )
      // The definitions of backups may be served a moment after that of RaftClusters.
      const ofClusters = warnings.filter(({ kind }) => !String(kind).startsWith('RaftBackup'))
      expect(ofClusters.map(({ msg }) => msg)).toEqual(['list or watch failed'])
    },
    TEST_MS,
  )

  test.each([
    ['wide', 'the whole cluster', ['rbac.scope=Cluster'], ['-read-nodes=true']],
    ['narrow', 'its namespaces', NARROW, ['-watch-namespaces', 'prod']],
  ])(
    '%s: in %s a RaftCluster is created, reported on, repaired and deleted without a refusal',
    async (name, _where, values, args) => {
      await install(values)
      const process = await startAsAccount(name, args)
      const cluster = {
        apiVersion: 'raftbase.io/v1alpha1',
        kind: 'RaftCluster',
        metadata: { name, namespace: 'prod' },
        spec: {
          version: '0.1.0',
          replicas: 3,
          tls: TLS,
          storage: { size: '1Gi', whenDeleted: 'Delete' },
        },
      }
      await prod.apply(cluster)
      await eventually('the StatefulSet', () => prod.exists('StatefulSet', name))
      for (const ordinal of ORDINALS) await playPod(name, ordinal)
      await playDeadNodes(name)
      // Only an operator that may read nodes detects the dead ones.
      const reasons =
        name === 'wide' ? 'PodStarting NodeDead NodeDead' : 'PodStarting PodStarting PodStarting'
      await eventually('what is the matter with the members', async () => {
        return (await listed(name, 'members', 'reason')) === reasons
      })
      // The operator repairs another client's change.
      await prod.delete('Service', `${name}-client`)
      await eventually('the Service again', () => prod.exists('Service', `${name}-client`))
      await eventually('an event', async () => {
        return (await server.mustKubectl(['events', '-n', 'prod'])).includes('BootstrapStarted')
      })
      await prod.delete('RaftCluster', name)
      await eventually('scaled down', async () => {
        return (await prod.read('StatefulSet', name, 'spec', 'replicas')) === 0
      })
      await playPodsGone(name)
      await eventually(
        'the RaftCluster is gone',
        async () => !(await prod.exists('RaftCluster', name)),
      )
      expect(await prod.exists('PersistentVolumeClaim', `data-${name}-0`)).toBe(false)
      expect(await refusals(process)).toEqual([])
      expect(process.log.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([])
      process.signal('SIGTERM')
      expect(await process.exited).toBe(0)
    },
    TEST_MS,
  )

  test(
    'an operator of several namespaces serves the others when one is deleted with its permissions',
    async () => {
      await install(NARROW)
      const process = await startAsAccount('several', ['-watch-namespaces', 'gone,prod'])
      const cluster = {
        apiVersion: 'raftbase.io/v1alpha1',
        kind: 'RaftCluster',
        metadata: { name: 'served', namespace: 'prod' },
        spec: { version: '0.1.0' },
      }
      await prod.apply(cluster)
      await eventually('the StatefulSet', () => prod.exists('StatefulSet', 'served'))
      expect((await process.get('/healthz')).status).toBe(200)
    },
    TEST_MS,
  )

  test(
    "cert-manager and the Prometheus operator are used once installed, and cert-manager's CA signs the certificates [nightly]",
    async () => {
      await install(['rbac.certManager=true', 'rbac.monitoring=true'])
      const process = await startAsAccount('signed', [])
      const source = { source: 'CertManager', issuerRef: { name: 'company' } }
      const cluster = {
        apiVersion: 'raftbase.io/v1alpha1',
        kind: 'RaftCluster',
        metadata: { name: 'signed', namespace: 'prod' },
        spec: {
          version: '0.1.0',
          replicas: 3,
          tls: { peer: source, client: source },
          monitoring: { podMonitor: { enabled: true }, prometheusRule: { enabled: true } },
        },
      }
      await prod.apply(cluster)
      await said('IssuerNotReady: cert-manager is not installed')
      await eventually('it misses it', async () => (await monitoring()) === 'False NotInstalled')
      await server.define(CERT_MANAGER, PROMETHEUS)
      await said('IssuerNotReady: there is no Issuer company')
      const issuer = { apiVersion: 'cert-manager.io/v1', kind: 'Issuer', spec: {} }
      const metadata = { name: 'company', namespace: 'prod' }
      await prod.apply({ ...issuer, metadata })
      await setReady('Issuer', 'company', 'no such vault')
      await said('IssuerNotReady: Issuer company is not ready: no such vault')
      await setReady('Issuer', 'company', '')
      await setReady('Certificate', 'signed-authority', 'it is being issued')
      await said('Certificate signed-authority is not ready: it is being issued')
      expect(await prod.read('Certificate', 'signed-authority', 'spec')).toEqual({
        isCA: true,
        commonName: 'raftbase prod/signed',
        secretName: 'signed-authority',
        secretTemplate: { labels: expect.objectContaining({ 'raftbase.io/cluster': 'signed' }) },
        duration: '43800h0m0s',
        privateKey: { algorithm: 'ECDSA', size: 256, rotationPolicy: 'Never' },
        usages: ['digital signature', 'cert sign', 'crl sign'],
        issuerRef: { name: 'company', kind: 'Issuer', group: 'cert-manager.io' },
      })
      expect(await prod.exists('Secret', 'signed-ca')).toBe(false)
      await eventually('monitors', async () => (await monitoring()) === 'True Applied')
      const labels = await prod.read('PodMonitor', 'signed', 'spec', 'selector', 'matchLabels')
      expect(JSON.stringify(labels)).toContain('"signed"')
      const firstRule = ['spec', 'groups', '0', 'rules', '0']
      expect(await prod.read('PrometheusRule', 'signed', ...firstRule, 'expr')).toContain(
        'raftbase_operator_cluster_quorum_margin{namespace="prod",name="signed"}',
      )
      await prod.merge('RaftCluster', 'signed', { spec: { monitoring: null } })
      await eventually('no monitors', async () => (await monitoring()) === undefined)
      expect(await prod.exists('PodMonitor', 'signed')).toBe(false)
      expect(await prod.exists('PrometheusRule', 'signed')).toBe(false)
      const ca = await playCertManager('signed')
      for (const use of ['peer', 'server', 'client', 'operator']) {
        await eventually(`the certificate for ${use}`, () =>
          prod.exists('Secret', `signed-${use}-tls`),
        )
        const leaf = await certificateIn(`signed-${use}-tls`)
        expect(leaf!.verify(ca.publicKey)).toBe(true)
      }
      // The operator deletes the Certificate once the spec no longer needs it.
      const own = { source: 'SelfManaged', issuerRef: null }
      await prod.merge('RaftCluster', 'signed', { spec: { tls: { peer: own, client: own } } })
      await eventually('the Certificate is gone', async () => {
        return !(await prod.exists('Certificate', 'signed-authority'))
      })
      expect(await refusals(process)).toEqual([])
      expect(process.log.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([])
    },
    TEST_MS,
  )

  test(
    'user-provided certificates are used once they are valid [nightly]',
    async () => {
      await install([])
      const process = await startAsAccount('given', [])
      const source = { source: 'Secret', secretRef: { name: 'company' } }
      const cluster = {
        apiVersion: 'raftbase.io/v1alpha1',
        kind: 'RaftCluster',
        metadata: { name: 'demo', namespace: 'prod' },
        spec: { version: '0.1.0', replicas: 3, tls: { peer: source, client: source } },
      }
      const apply = (data: Readonly<Record<string, string>>) => {
        const metadata = { name: 'company', namespace: 'prod' }
        const secret = { apiVersion: 'v1', kind: 'Secret', type: 'kubernetes.io/tls', metadata }
        return prod.apply({ ...secret, data })
      }
      await prod.apply(cluster)
      await tlsSays('CertificateInvalid: Secret company: there is no such Secret')
      const ca = createCompanyCa()
      await apply(tlsSecretData(memberLeaf(ca, { hosts: ['demo'] }), [ca]))
      await tlsSays('tls.crt is not valid for *.demo-peer.prod.svc.cluster.local')
      expect(await prod.exists('Secret', 'demo-peer-tls')).toBe(false)
      const good = memberLeaf(ca)
      await apply(tlsSecretData(good, [ca]))
      for (const use of ['peer', 'server', 'operator']) {
        await eventually(`the copy for ${use}`, () => prod.exists('Secret', `demo-${use}-tls`))
        const copy = await certificateIn(`demo-${use}-tls`)
        expect(copy!.fingerprint256).toBe(new X509Certificate(good.certificate).fingerprint256)
      }
      expect(await prod.exists('Secret', 'demo-ca')).toBe(false)
      await eventually('until when they are good', async () => {
        return (await listed('demo', 'certificates', 'role')) === 'peer server operator'
      })
      expect(await refusals(process)).toEqual([])
      expect(process.log.filter(({ level }) => level === 'error' || level === 'fatal')).toEqual([])
    },
    TEST_MS,
  )

  test(
    'without permission for Secrets, a RaftCluster with TLS reports that, and others are served (X17) [nightly]',
    async () => {
      await install(['rbac.secrets.enabled=false'])
      const process = await startAsAccount('closed', [])
      for (const [name, tls] of Object.entries({ closed: { tls: TLS }, open: {} })) {
        const cluster = {
          apiVersion: 'raftbase.io/v1alpha1',
          kind: 'RaftCluster',
          metadata: { name, namespace: 'prod' },
          spec: { version: '0.1.0', replicas: 3, ...tls },
        }
        await prod.apply(cluster)
      }
      await eventually('it says so', async () => (await tlsReady('closed')).startsWith('Forbidden'))
      await eventually('the other is made', () => prod.exists('StatefulSet', 'open'))
      const refused = await refusals(process)
      expect(refused.every((labels) => labels.includes('verb="get"'))).toBe(true)
      // Once the permission is granted, the operator continues by itself.
      await install(['rbac.secrets.enabled=true'])
      await eventually('its CA is created', () => prod.exists('Secret', 'closed-ca'))
    },
    TEST_MS,
  )

  test(
    'a RaftCluster whose namespace is deleted is released, even if the operator lost its permissions there first',
    async () => {
      await post('namespaces', { metadata: { name: 'doomed' } })
      await install(['rbac.scope=Namespaces', 'rbac.namespaces={doomed}'])
      const process = await startAsAccount('doomed', ['-watch-namespaces', 'doomed'])
      const cluster = {
        apiVersion: 'raftbase.io/v1alpha1',
        kind: 'RaftCluster',
        metadata: { name: 'doomed', namespace: 'doomed' },
        spec: { version: '0.1.0', replicas: 3 },
      }
      const doomed = new NamespaceObjects(server, 'doomed')
      await doomed.apply(cluster)
      await eventually('the finalizer', async () => {
        const finalizers = await doomed.read('RaftCluster', 'doomed', 'metadata', 'finalizers')
        return String(finalizers).includes('cluster-cleanup')
      })
      await eventually('the StatefulSet', () => doomed.exists('StatefulSet', 'doomed'))
      // Do what the namespace controller does, in the worst order.
      await server.must('DELETE', '/api/v1/namespaces/doomed')
      for (const rights of ['roles', 'rolebindings']) {
        await server.must(
          'DELETE',
          `/apis/rbac.authorization.k8s.io/v1/namespaces/doomed/${rights}`,
        )
      }
      await doomed.delete('RaftCluster', 'doomed')
      await eventually('the RaftCluster to go', async () => {
        return !(await doomed.exists('RaftCluster', 'doomed'))
      })
      const line = () => process.find('let go with its namespace')
      await expect.poll(line).toBeDefined()
    },
    TEST_MS,
  )
})
