// examples/job-queue runs with both kinds of sidecar through a rollout and a backup, under a client that remembers
// every acknowledged job. These pods use the youngest features of Kubernetes that the operator relies on, so
// `make nightly-oldest-kubernetes` runs this scenario too.

import { join } from 'node:path'
import { expect, onTestFailed, test } from 'vitest'
import { ClusterWriter } from '../support/cluster-writer.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { drill } from '../support/drills.ts'
import { JOB_QUEUE_IMAGES as IMAGES } from '../support/job-queue-images.ts'
import { kubectl } from '../support/kubectl.ts'
import { NEVER_EXITS, nodeContainer } from '../support/platform-stand-ins.ts'
import { RaftCluster } from '../support/raft-cluster.ts'
import { namespaceOf } from '../support/run.ts'

const EXAMPLE = join(import.meta.dirname, '../../../examples/job-queue/raftcluster.yaml')
const NAMESPACE = namespaceOf('sidecar')
const STEP_MS_MAX = 240_000

function listening(name: string, port: number): object {
  return {
    ...nodeContainer(name, `${NEVER_EXITS}\nhttp.createServer().listen(${port})`),
    resources: { requests: { cpu: '10m', memory: '32Mi' }, limits: { memory: '128Mi' } },
    readinessProbe: { tcpSocket: { port }, periodSeconds: 1 },
  }
}

/** Resolves once the operator has rolled the change out. */
async function rollOut(cluster: RaftCluster, spec: object): Promise<void> {
  const target = ['raftcluster', cluster.name, '--namespace', NAMESPACE]
  const patch = ['patch', ...target, '--type=merge', '-p', JSON.stringify({ spec })]
  const generation = await kubectl([...patch, '--output=jsonpath={.metadata.generation}'])
  await kubectl(['wait', ...target, `--for=jsonpath={.status.observedGeneration}=${generation}`])
  await cluster.hasSize(3, STEP_MS_MAX)
}

test('an application with sidecars loses no job in a rollout, and is backed up', async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  const cluster = await RaftCluster.apply(NAMESPACE, EXAMPLE, { name: 'jobs', replicas: 3 })
  await cluster.becomesReady()
  const client = await ClusterWriter.start(NAMESPACE, 'jobs', { addsJobs: true })
  await client.acknowledges(10)

  await rollOut(cluster, {
    update: { minHealthySeconds: 3 },
    pod: {
      initContainers: [{ ...listening('native', 3001), restartPolicy: 'Always' }],
      sidecars: [listening('plain', 3002)],
    },
  })
  const withSidecars = await cluster.podUids()
  await rollOut(cluster, { application: { image: IMAGES.newRules } })
  expect((await cluster.podUids()).filter((uid) => withSidecars.includes(uid))).toEqual([])
  const table = await kubectl(['get', 'pods', '--namespace', NAMESPACE])
  expect(table.match(/^jobs-\d +3\/3 +Running +0 /gm)).toHaveLength(3)

  await drill(NAMESPACE, 'Back up to a volume', { others: { demo: 'jobs' } })
  expect(await client.verify()).toBeGreaterThan(10)
  await client.stop()
  await cluster.delete()
})
