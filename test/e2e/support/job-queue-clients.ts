// Runs examples/job-queue with three voters and client pods, under a client that remembers every
// acknowledged job. After each test, every such job must have been completed exactly once.

import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest'
import type { ClientStatus } from '../../../lib/contracts/client-pod.ts'
import { ClusterWriter } from './cluster-writer.ts'
import { printDiagnostics } from './diagnostics.ts'
import { apply, kubectl } from './kubectl.ts'
import { RaftCluster, type RaftClusterObject } from './raft-cluster.ts'
import { waitFor } from './wait.ts'

const MANIFEST = join(import.meta.dirname, '../../../examples/job-queue/raftcluster.yaml')
const SELECTOR = '--selector=app.kubernetes.io/name=raftbase-clients'
/** On a busy machine, requests decide the shares of CPU. Starting clients must not starve voters. */
const VOTER_RESOURCES = { requests: { cpu: '600m' } }
const CLIENT_RESOURCES = { requests: { cpu: '100m', memory: '64Mi' }, limits: { memory: '256Mi' } }
const SECURE = {
  tls: { client: { source: 'SelfManaged' } },
  auth: { enabled: true, rootCredentialsSecretRef: { name: 'root' } },
}

export const STEP_MS_MAX = 420_000

export class JobQueueWithClients {
  readonly cluster: RaftCluster
  readonly #namespace: string
  #writer: ClusterWriter | undefined

  /**
   * Registers the hooks of the scenario, which starts with no client pod and no count in its spec.
   * With `secureClients`, it starts with that many pods, plain voters, TLS and authentication.
   */
  constructor(namespace: string, { secureClients: replicas = 0 } = {}) {
    this.#namespace = namespace
    this.cluster = RaftCluster.named(namespace, 'jobs', 3)
    beforeAll(async () => {
      const isSecure = replicas > 0
      if (isSecure)
        await this.kubectl(
          'create',
          'secret',
          'generic',
          'root',
          '--from-literal=password=for-a-test',
        )
      const clients = { replicas, resources: CLIENT_RESOURCES }
      const spec = {
        resources: VOTER_RESOURCES,
        update: { minHealthySeconds: 3 },
        application: { clients },
        ...(isSecure && { ...SECURE, application: { clients, plainVoters: true } }),
      }
      const patch = ['patch', '--local', '--filename', MANIFEST, '--type=merge', '--output=json']
      await apply(namespace, JSON.parse(await kubectl([...patch, '-p', JSON.stringify({ spec })])))
      await this.hasClients(replicas)
      await this.change({ application: { clients: { replicas: null } } })
      this.#writer = await ClusterWriter.start(namespace, 'jobs', { addsJobs: true })
    })
    beforeEach(async ({ onTestFailed }) => {
      onTestFailed(() => printDiagnostics(namespace))
      await this.writer.mark()
    })
    afterEach(({ task }) => this.writer.settle(task.name))
    afterAll(async () => {
      await this.#writer?.stop()
      await this.cluster.delete()
    })
  }

  get writer(): ClusterWriter {
    if (this.#writer === undefined) throw new Error('the scenario has not started')
    return this.#writer
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return kubectl([...args, '--namespace', this.#namespace], { timeoutMs: STEP_MS_MAX })
  }

  /** Resolves once the status describes the changed spec. */
  async change(spec: object): Promise<void> {
    const patch = ['patch', 'raftcluster', 'jobs', '--type=merge', '-p', JSON.stringify({ spec })]
    const generation = await this.kubectl(...patch, '--output=jsonpath={.metadata.generation}')
    const seen = `--for=jsonpath={.status.observedGeneration}=${generation}`
    await this.kubectl('wait', 'raftcluster', 'jobs', seen, '--timeout=2m')
  }

  /** Uses the Deployment's scale subresource, as an autoscaler does. */
  async scale(count: number): Promise<RaftClusterObject> {
    await this.kubectl('scale', 'deployment', 'jobs-clients', `--replicas=${count}`)
    return await this.hasClients(count)
  }

  /** Resolves once the cluster is healthy with this many client pods, and no other is left. */
  async hasClients(count: number): Promise<RaftClusterObject> {
    const what = `${count} client pods`
    const seen = await this.cluster.shows(what, STEP_MS_MAX, ({ status }) => {
      const { ready, updatedReplicas } = status?.application?.clients ?? {}
      return (
        ready === `${count}/${count}` && updatedReplicas === count && status?.phase === 'Healthy'
      )
    })
    await waitFor({ what, timeoutMs: STEP_MS_MAX, periodMs: 500 }, async () => {
      const images = await this.clientImages()
      return images.length === count ? images : { notYet: images }
    })
    return seen
  }

  clientImages(): Promise<readonly string[]> {
    return this.#ofEachClient('{.spec.containers[0].image}')
  }

  clientReadiness(): Promise<readonly string[]> {
    return this.#ofEachClient('{.status.containerStatuses[0].ready}')
  }

  /** Lists each client pod's name with its number of restarts. */
  clientRestarts(): Promise<readonly string[]> {
    return this.#ofEachClient('{.metadata.name}:{.status.containerStatuses[0].restartCount}')
  }

  /** Lists the distinct users as which the client pods make requests. */
  async clientUsers(): Promise<readonly (string | undefined)[]> {
    const users = (await this.#ofEachClient('{.metadata.name}')).map(async (pod) => {
      const path = `/api/v1/namespaces/${this.#namespace}/pods/${pod}:2381/proxy/v1/status`
      return (JSON.parse(await kubectl(['get', '--raw', path])) as ClientStatus).user
    })
    return [...new Set(await Promise.all(users))]
  }

  async #ofEachClient(template: string): Promise<readonly string[]> {
    const output = `--output=jsonpath={range .items[*]}${template} {end}`
    return (await this.kubectl('get', 'pods', SELECTOR, output)).split(/\s+/).filter(Boolean)
  }

  /** Resolves once a worker in a client pod has completed a job. */
  async clientsWork(): Promise<void> {
    const what = 'a job that a client pod completes'
    await waitFor({ what, timeoutMs: 60_000, periodMs: 1000 }, async () => {
      const log = await this.kubectl('logs', SELECTOR, '--tail=20')
      return /^job \d+, token \d+: done$/m.test(log) ? log : { notYet: log }
    })
  }
}
