// Tests the client Deployment with Kubernetes' own API server and Deployment controller, on whose
// behaviour the operator relies to stop a rollout. The test plays the kubelet.

import { expect, onTestFinished, test, vi } from 'vitest'
import { conditionOf } from '../../operator/src/api/conditions.ts'
import type { KubeObject } from '../../operator/src/api/kube-object.ts'
import { DEPLOYMENTS, PODS, RAFT_CLUSTERS } from '../../operator/src/api/resource-types.ts'
import { ApiServer, hasApiServer } from '../support/api-server.ts'
import { TestProcess } from '../support/test-process.ts'
import { findProgram, hasPrograms } from '../support/tools.ts'
import { adminClientOf } from './support.ts'
import { installKinds } from './support/installed-kinds.ts'
import { RealApiFixture } from './support/real-api-fixture.ts'

const WHAT = 'client pods under the Deployment controller'
const CAN_RUN = hasApiServer(WHAT) && hasPrograms(WHAT, 'kube-controller-manager')
const PATIENCE = { timeout: 60_000, interval: 100 }
const KEY = { namespace: 'default', name: 'demo' }

async function startKubernetes() {
  const server = await ApiServer.start()
  const client = adminClientOf(server)
  const flags = ['--controllers=deployment,replicaset', '--leader-elect=false', '--secure-port=0']
  const program = findProgram('kube-controller-manager')!
  const controllers = new TestProcess(program, [`--kubeconfig=${server.kubeconfig}`, ...flags])
  onTestFinished(async () => {
    await controllers.kill()
    client.close()
    await server.stop()
  })
  await installKinds(server)
  return { server, client }
}

/** The pod has been ready for a minute, so only the operator can keep it from counting. */
function readyStatus({ metadata: { name } }: KubeObject): KubeObject {
  const since = new Date(Date.now() - 60_000).toISOString()
  const state = { running: { startedAt: since } }
  const own = { name: 'member', image: 'x', imageID: 'x', ready: true, restartCount: 0, state }
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: since }]
  const status = { phase: 'Running', podIP: '10.2.0.1', conditions, containerStatuses: [own] }
  return { apiVersion: 'v1', kind: 'Pod', metadata: { ...KEY, name }, status }
}

test.runIf(CAN_RUN)(
  'a scale survives updates, and an image that is ready but unconfirmed stays in one pod',
  { timeout: 240_000 },
  async () => {
    const { server, client } = await startKubernetes()
    const application = { image: 'app:1', plainVoters: true, clients: { replicas: 2 } }
    const spec = { version: '0.4.0', application, update: { minHealthySeconds: 0 } }
    const head = { apiVersion: 'raftbase.io/v1alpha1', kind: 'RaftCluster', metadata: KEY }
    await client.create(RAFT_CLUSTERS, { ...head, spec })
    const world = new RealApiFixture({ client, server, key: KEY })
    await world.reconcile(4)
    await world.startPods()
    world.members.leader = 0

    const labelSelector = 'app.kubernetes.io/name=raftbase-clients'
    const step = async (): Promise<readonly string[]> => {
      await world.noteTemplate()
      await world.reconcile(1)
      const { items } = await client.list(PODS, { namespace: KEY.namespace, labelSelector })
      for (const pod of items) {
        if (JSON.stringify(pod['status']).includes('Running')) continue
        await client.applyStatus(PODS, readyStatus(pod), { fieldManager: 'kubelet', force: true })
      }
      return items.map((pod) => /"app:(\w+)"/.exec(JSON.stringify(pod['spec']))![1]!).toSorted()
    }
    const reaches = (tags: string) =>
      vi.waitFor(async () => expect((await step()).join('')).toBe(tags), PATIENCE)
    const change = (fields: object) =>
      world.patch(RAFT_CLUSTERS, 'demo', { spec: { application: fields } })
    await reaches('11')

    await vi.waitFor(async () => {
      await step()
      expect((await world.status()).application?.proven).toBeDefined()
    }, PATIENCE)

    await change({ clients: { replicas: null } })
    await reaches('11')
    await server.mustKubectl(['scale', 'deployment', 'demo-clients', '--replicas=8'])
    await reaches('11111111')

    await change({ image: 'app:2' })
    await reaches('111111112')
    await vi.waitFor(async () => {
      await step()
      const { status } = (await world.get(DEPLOYMENTS, 'demo-clients'))!
      expect(status).toMatchObject({ readyReplicas: 9, availableReplicas: 8 })
      const { message } = conditionOf((await world.status()).conditions, 'UpToDate')!
      expect(message).toMatch(/demo-clients-\S+: it does not answer.*port 2381/)
    }, PATIENCE)
    expect((await step()).join('')).toBe('111111112')

    await change({ image: 'app:1' })
    await reaches('11111111')
    expect(world.reasons).not.toContain('DriftReverted')
    expect(world.reasons).not.toContain('FieldsOverridden')
  },
)
