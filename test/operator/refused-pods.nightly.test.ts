// Kubernetes' real controllers meet a ResourceQuota. The operator depends on the wording of their
// Events, which no simulation can check.

import { expect, onTestFinished, test, vi } from 'vitest'
import { ApiServer, hasApiServer } from '../support/api-server.ts'
import { killAfterTest } from '../support/kill-after-test.ts'
import { TestProcess } from '../support/test-process.ts'
import { findProgram, hasPrograms } from '../support/tools.ts'
import { NamespaceObjects } from './support/namespace-objects.ts'
import { OperatorProcess } from './support/operator-process.ts'

const WHAT = 'pods that a ResourceQuota refuses'
const CAN_RUN = hasApiServer(WHAT) && hasPrograms(WHAT, 'kube-controller-manager')
const CRDS = new URL('../../crds/', import.meta.url).pathname
const PATIENCE = { timeout: 60_000, interval: 200 }
const SPECS = {
  empty: {},
  restored: { bootstrap: { restore: { url: 'https://example.org/demo.snap' } } },
}

test.runIf(CAN_RUN)(
  'the status has the reason until the quota goes',
  { timeout: 300_000 },
  async () => {
    const server = await ApiServer.start()
    onTestFinished(() => server.stop())
    const { kubeconfig } = server
    await server.define(`${CRDS}raftclusters.yaml`)
    await server.mustKubectl(['create', 'quota', 'team', '--hard=pods=0'])
    const flags = [
      '--controllers=statefulset,job,resourcequota',
      '--leader-elect=false',
      '--secure-port=0',
    ]
    const program = findProgram('kube-controller-manager')!
    killAfterTest(new TestProcess(program, [`--kubeconfig=${kubeconfig}`, ...flags]))
    const operator = new OperatorProcess({
      name: 'one',
      kubeconfig,
      args: ['-namespace', 'default'],
    })
    onTestFinished(() => operator.end())
    const objects = new NamespaceObjects(server, 'default')
    const statusOf = async (name: string) =>
      JSON.stringify(await objects.read('RaftCluster', name, 'status'))
    for (const [name, spec] of Object.entries(SPECS)) {
      const head = { apiVersion: 'raftbase.io/v1alpha1', kind: 'RaftCluster', metadata: { name } }
      await objects.apply({ ...head, spec: { version: '0.2.0', ...spec } })
      const refused =
        /refused (its pod|the pod of Job \S+): exceeded quota: team.*"problem":"Rejected"/
      await vi.waitFor(async () => expect(await statusOf(name)).toMatch(refused), PATIENCE)
    }
    await server.mustKubectl(['delete', 'quota', 'team'])
    for (const name of Object.keys(SPECS)) {
      await vi.waitFor(async () => expect(await statusOf(name)).not.toMatch(/refused/i), PATIENCE)
    }
  },
)
