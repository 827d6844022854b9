// Deletes the operator and its CRDs in every way, with Kubernetes' own API server, garbage collector
// and namespace controller. The operator has only the manifest's permissions, and the members are real.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { conditionOf } from '../../operator/src/api/conditions.ts'
import type { RaftClusterStatus } from '../../operator/src/api/crd-types.gen.ts'
import type { KubeObject } from '../../operator/src/api/kube-object.ts'
import {
  CRDS,
  NAMESPACES,
  RAFT_CLUSTERS,
  VOLUME_CLAIMS,
} from '../../operator/src/api/resource-types.ts'
import type { KubeClient } from '../../operator/src/kube/client.ts'
import { VERSION } from '../../operator/src/version.ts'
import { drill } from '../e2e/support/drills.ts'
import { ApiServer, hasApiServer } from '../support/api-server.ts'
import { runCommand } from '../support/command.ts'
import { eventually } from '../support/eventually.ts'
import { TestProcess } from '../support/test-process.ts'
import { findProgram, hasPrograms } from '../support/tools.ts'
import { adminClientOf } from './support.ts'
import { OperatorProcess } from './support/operator-process.ts'
import { RealPods } from './support/real-pods.ts'
import { hasMemberPort } from './support/simulated-cluster.ts'

const WHAT = 'deleted CRDs'
const CAN_RUN =
  hasApiServer(WHAT) &&
  hasPrograms(WHAT, 'helm', 'kube-controller-manager') &&
  (await hasMemberPort(WHAT))
const TEST_MS = 300_000
const CRD = 'raftclusters.raftbase.io'
const RESCUE = 'Rescue clusters after the CRDs were deleted <a id="rescue"></a>'
const NO_FINALIZERS = '--type=merge -p {"metadata":{"finalizers":null}}'
const SOURCE = { source: 'SelfManaged' }
/** The clusters with members, by namespace. */
const SERVING = {
  shop: {
    tls: { peer: SOURCE, client: SOURCE },
    auth: {
      enabled: true,
      rootCredentialsSecretRef: { name: 'root' },
      users: [{ name: 'cart', permissions: [{ keys: ['cart/'] }] }],
    },
  },
  vault: { deletionProtection: true },
}
const NAMES = Object.keys(SERVING)

let server: ApiServer
let client: KubeClient
let controllers: TestProcess
let operator: OperatorProcess
let files: string
const kubelets: RealPods[] = []

const kubectl = (command: string) => server.mustKubectl(command.split(' '))

function until(what: string, isThere: () => Promise<boolean>): Promise<unknown> {
  const options = {
    timeoutMs: 60_000,
    everyMs: 200,
    explain: () => JSON.stringify(operator.log.slice(-15)),
  }
  return eventually(what, async () => (await isThere()) || undefined, options)
}

function follow(heading: string, step: number): Promise<string> {
  const others = { $DOWNLOADS: files, 'clusters.yaml': join(files, 'clusters.yaml') }
  return drill('', heading, { page: 'kubernetes/operator-install.md', step, others })
}

async function startOperator(): Promise<void> {
  await kubectl('delete leases --all -n raftbase-system')
  const token = await kubectl('create token raftbase-operator -n raftbase-system')
  const kubeconfig = server.kubeconfigOf('operator', token.trim())
  operator = new OperatorProcess({ name: 'only', kubeconfig, args: ['-namespace=raftbase-system'] })
  await operator.hasStarted()
}

async function create(namespace: string, fields: object): Promise<KubeObject> {
  const spec = { version: VERSION, replicas: 1, storage: { whenDeleted: 'Delete' }, ...fields }
  const head = { apiVersion: 'raftbase.io/v1alpha1', kind: 'RaftCluster' }
  await kubectl(`create namespace ${namespace}`)
  await kubectl(`create secret generic root --from-literal=password=secret -n ${namespace}`)
  return client.create(RAFT_CLUSTERS, { ...head, metadata: { name: 'demo', namespace }, spec })
}

/** Without members to stop, a deletion reaches this cluster's volume at once. */
async function createHibernated(namespace: string): Promise<void> {
  const { uid = '' } = (await create(namespace, { replicas: 0 })).metadata
  await until('it has a status', async () => (await statusOf(namespace)).phase !== undefined)
  const labels = { 'raftbase.io/cluster': 'demo' }
  const annotations = { 'raftbase.io/cluster-uid': uid }
  await client.create(VOLUME_CLAIMS, {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'data-demo-0', namespace, labels, annotations },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  })
}

async function statusOf(namespace: string): Promise<RaftClusterStatus> {
  return (await client.get(RAFT_CLUSTERS, { namespace, name: 'demo' }))?.['status'] ?? {}
}

async function areHeld(namespaces: readonly string[]): Promise<void> {
  for (const namespace of namespaces) {
    await until(`${namespace} says how to rescue it`, async () => {
      const progressing = conditionOf((await statusOf(namespace)).conditions, 'Progressing')
      return progressing?.reason === 'Held' && progressing.message.includes('--cascade=orphan')
    })
  }
}

async function areServing(): Promise<void> {
  for (const namespace of NAMES) {
    await until(`${namespace} is ready`, async () => {
      const { phase, conditions } = await statusOf(namespace)
      const types = namespace === 'shop' ? (['Ready', 'UsersReady'] as const) : (['Ready'] as const)
      const isReady = types.every((type) => conditionOf(conditions, type)?.status === 'True')
      return phase === 'Healthy' && isReady
    })
  }
}

/** Returns everything that a deletion, a restart or a new CA or password would change. */
async function survivors(): Promise<unknown> {
  const fields = '{.metadata.name},{.metadata.uid},{.metadata.deletionTimestamp},{.data}'
  const output = `-o jsonpath={range.items[*]}${fields}{"\\n"}{end}`
  const objects = []
  for (const name of NAMES) {
    objects.push(await kubectl(`get pods,pvc,secrets,statefulsets,services -n ${name} ${output}`))
  }
  return { objects, starts: kubelets.map(({ startCount, failure }) => failure ?? startCount) }
}

const isGone = (type: typeof CRDS, name: string) =>
  until(`${name} is gone`, async () => !(await client.get(type, { namespace: '', name })))

describe.runIf(CAN_RUN)('clusters outlive', { timeout: TEST_MS }, () => {
  let before: unknown

  beforeAll(async () => {
    server = await ApiServer.start()
    client = adminClientOf(server)
    const tools = (['helm', 'kubectl'] as const).map((name) => dirname(findProgram(name)!))
    vi.stubEnv('PATH', [...tools, process.env['PATH']].join(delimiter))
    vi.stubEnv('KUBECONFIG', server.kubeconfig)
    files = mkdtempSync(join(tmpdir(), 'raftbase-manifests-'))
    const make = ['-s', 'install-manifest', `DIST=${files}`]
    const { code, stderr } = await runCommand('make', make, { timeoutMs: 60_000 })
    if (code !== 0) throw new Error(stderr)
    await follow('Install', 1)
    await server.servesRaftClusters()
    controllers = new TestProcess(findProgram('kube-controller-manager')!, [
      `--kubeconfig=${server.kubeconfig}`,
      '--controllers=garbagecollector,namespace,pvc-protection',
      // The admission policies know the controllers by their accounts.
      '--use-service-account-credentials',
      '--leader-elect=false',
      '--secure-port=0',
    ])
    await startOperator()
    for (const [namespace, spec] of Object.entries(SERVING)) {
      await create(namespace, spec)
      kubelets.push(await RealPods.start({ client, server, namespace }))
    }
    await areServing()
    before = await survivors()
  }, TEST_MS)

  afterAll(async () => {
    await operator?.end()
    for (const kubelet of kubelets) await kubelet.stop()
    await controllers?.kill()
    client?.close()
    await server?.stop()
    vi.unstubAllEnvs()
    rmSync(files, { recursive: true, force: true })
  })

  test('the deletion of install.yaml, a reinstall and the rescue of the manual', async () => {
    expect(JSON.stringify(before)).toMatch(/data-demo-0.*demo-ca/)
    await operator.end()
    await kubectl(`delete -f ${files}/operator.yaml`)
    expect(await kubectl('get raftclusters -A -o yaml')).not.toContain('deletionTimestamp')
    await follow('Install', 1)

    await kubectl(`delete -f ${files}/install.yaml --wait=false`)
    await isGone(NAMESPACES, 'raftbase-system')
    await follow('Install', 1)
    await startOperator()
    await areHeld(NAMES)
    await until('an event says how', async () =>
      /DeletionHeld.*--cascade=orphan/.test(await kubectl('get events -n shop')),
    )
    await follow(RESCUE, 0)
    await follow(RESCUE, 1)
    await areServing()
    expect(await survivors()).toEqual(before)
  })

  test('a CRD that was removed by force while no operator ran [nightly]', async () => {
    await operator.end()
    await kubectl(`delete crd ${CRD} --wait=false`)
    await until('both are marked', async () => {
      const { items } = await client.list(RAFT_CLUSTERS, {})
      return items.every(({ metadata }) => metadata.deletionTimestamp !== undefined)
    })
    await kubectl(`patch crd ${CRD} ${NO_FINALIZERS}`)
    await isGone(CRDS, CRD)
    await follow('Install', 1)
    await startOperator()
    await areHeld(NAMES)

    // Once the operator has removed the owners, it is safe to remove the finalizers too.
    await follow(RESCUE, 0)
    await until('nothing has an owner', async () => {
      const objects = await kubectl('get statefulsets,secrets,services,configmaps -A -o json')
      return !objects.includes('ownerReferences')
    })
    for (const name of NAMES) await kubectl(`patch raftcluster demo -n ${name} ${NO_FINALIZERS}`)
    await until('the garbage collector has acted', async () => {
      return (await kubectl('get serviceaccounts -A -l raftbase.io/cluster -o name')) === ''
    })
    await kubectl(`create -f ${files}/clusters.yaml`)
    await areServing()
    expect(await survivors()).toEqual(before)
  })

  test('their CRD under a running operator that may not read it, while other deletions finish [nightly]', async () => {
    const path = '/apis/rbac.authorization.k8s.io/v1/clusterroles/raftbase-operator'
    const role = await server.must('GET', path)
    const all = role['rules'] as readonly { readonly resources: readonly string[] }[]
    const rules = all.filter(({ resources }) => !resources.includes(CRDS.resource))
    await server.must('PUT', path, { body: { ...role, rules } })
    await createHibernated('ordinary')
    await createHibernated('sleeping')
    await kubectl('delete raftcluster demo -n ordinary')
    expect(await kubectl('get pvc -n ordinary -o name')).toBe('')

    await kubectl(`delete crd ${CRD} --wait=false`)
    await areHeld([...NAMES, 'sleeping'])
    expect(await kubectl('get pvc data-demo-0 -n sleeping -o yaml')).not.toContain('deletionTime')
    await kubectl('delete namespace sleeping --wait=false')
    await isGone(NAMESPACES, 'sleeping')
    expect(await survivors()).toEqual(before)
  })
})
