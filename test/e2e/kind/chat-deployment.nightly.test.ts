// examples/chat runs as a plain Deployment with a headless Service, and goes through rollouts, scaling
// and a crash while a user keeps logging in.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { expect, onTestFailed, test } from 'vitest'
import {
  CHAT,
  CHAT_IMAGE,
  ChatChecks,
  STATUS_COMMAND,
  USER_COMMAND,
} from '../support/chat-deploys.ts'
import { printDiagnostics } from '../support/diagnostics.ts'
import { apply, kubectl } from '../support/kubectl.ts'
import { PodProcess } from '../support/pod-process.ts'
import { namespaceOf } from '../support/run.ts'

const NAMESPACE = namespaceOf('chat-deployment')
const VOLUME = {
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'chat' },
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
}

const run = (...args: string[]) => kubectl(['-n', NAMESPACE, ...args], { timeoutMs: 240_000 })
const patch = (spec: object) => run('patch', 'deploy/chat', '-p', JSON.stringify({ spec }))
const pods = async () => (await run('get', 'pods', '-l=app=chat', '-o=name')).match(/chat.*/g) ?? []
const checks = new ChatChecks({
  userLog: () => run('logs', 'user'),
  status: () => run('exec', 'deploy/chat', '--', ...STATUS_COMMAND),
})

async function settle(replicas: number, change: 'planned' | 'outage' = 'planned'): Promise<void> {
  await run('rollout', 'status', 'deploy/chat')
  await expect.poll(pods, { timeout: 90_000, interval: 1000 }).toHaveLength(replicas)
  await checks.after(change)
}

async function goThroughDeploys(): Promise<void> {
  for (const maxSurge of [1, 3]) {
    await patch({ strategy: { rollingUpdate: { maxSurge, maxUnavailable: 0 } } })
    await run('rollout', 'restart', 'deploy/chat')
    await settle(3)
  }
  const [last, ...leaving] = await pods()
  await patch({ replicas: 5 })
  await settle(5)
  await run('annotate', 'pod', ...leaving, 'controller.kubernetes.io/pod-deletion-cost=-1')
  await patch({ replicas: 3 })
  await settle(3)

  // A frozen process hands nothing over before it is killed.
  await (await PodProcess.of(NAMESPACE, last!)).freeze()
  await run('delete', 'pod', last!, '--grace-period=1')
  await settle(3, 'outage')
}

test('pods without disks survive deploys', { timeout: 900_000 }, async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  // The example's pods have no security context, like most plain Deployments.
  await run('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/enforce-')
  const secret = `--from-literal=RAFTBASE_SECRET=${randomBytes(32).toString('hex')}`
  await run('create', 'secret', 'generic', 'chat', secret)
  await run('apply', '-f', join(CHAT, 'deployment.yaml'))
  const user = [`--image=${CHAT_IMAGE}`, '--env=CHAT=chat-instances', '--restart=Never']
  await run('run', 'user', ...user, '--command', '--', ...USER_COMMAND)
  await settle(3)
  await goThroughDeploys()

  // The old pods wait for their successors, even if nothing makes Kubernetes wait for those.
  await run('delete', 'pods', '-l=app=chat')
  await settle(3)
  expect(await run('logs', '-l=app=chat', '--tail=-1')).not.toContain('new, empty cluster')
})

test('pods with a volume also survive a restart of all', { timeout: 900_000 }, async () => {
  onTestFailed(() => printDiagnostics(NAMESPACE))
  await apply(NAMESPACE, VOLUME)
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'chat' } }]
  const containers = [{ name: 'chat', volumeMounts: [{ name: 'data', mountPath: '/app/data' }] }]
  await patch({ template: { spec: { volumes, containers } } })
  await settle(3)
  await goThroughDeploys()

  await patch({ replicas: 0 })
  await expect.poll(pods, { timeout: 90_000, interval: 1000 }).toEqual([])
  await patch({ replicas: 3 })
  await settle(3, 'outage')
  await run('delete', 'deploy/chat', 'pod/user', '--grace-period=1')
})
