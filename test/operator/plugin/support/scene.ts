// The plugin's environment, as far as it works without a node: a real API server, the real
// operator, and real members in the namespaces `plain` and `secure`. No operator acts in other
// namespaces, so tests write the statuses there.

import { readdirSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { KubeObject } from '../../../../operator/src/api/kube-object.ts'
import type { RaftClusterStatus } from '../../../../operator/src/api/crd-types.gen.ts'
import type { KubeClient } from '../../../../operator/src/kube/client.ts'
import { VERSION } from '../../../../operator/src/version.ts'
import { adminClientOf } from '../../support.ts'
import { following } from '../../support/followed-object.ts'
import { OperatorProcess } from '../../support/operator-process.ts'
import { RealPods } from '../../support/real-pods.ts'
import { ApiServer } from '../../../support/api-server.ts'
import { eventually } from '../../../support/eventually.ts'
import { Kubelet } from './kubelet.ts'
import { Plugin } from './plugin.ts'

export const ROOT_PASSWORD = 'root-password-CANARY'
export const CLIENT_LABELS = {
  'raftbase.io/cluster': 'demo',
  'app.kubernetes.io/component': 'clients',
}
export const WAIT = { timeoutMs: 120_000, everyMs: 50 }

const DEFINITIONS = join(import.meta.dirname, '../../../../crds')
const TLS = { source: 'SelfManaged' }
const SPECS = {
  plain: { replicas: 3 },
  secure: {
    replicas: 1,
    tls: { peer: TLS, client: TLS },
    auth: { enabled: true, rootCredentialsSecretRef: { name: 'demo-root' } },
  },
}

export class Scene {
  server!: ApiServer
  plugin!: Plugin
  kubelet!: Kubelet
  readonly pods = new Map<string, RealPods>()
  #client: KubeClient | undefined
  #operator: OperatorProcess | undefined

  async start(): Promise<void> {
    this.kubelet = await Kubelet.start()
    this.server = await ApiServer.start()
    const { kubeconfig } = this.server
    const PATH = [process.env['KUBEBUILDER_ASSETS'], process.env['PATH']].join(delimiter)
    this.plugin = await Plugin.build({ KUBECONFIG: kubeconfig, PATH })
    await this.server.define(...readdirSync(DEFINITIONS).map((file) => join(DEFINITIONS, file)))
    await this.must('POST', '/api/v1/nodes', {
      metadata: { name: 'node-1' },
      status: this.kubelet.nodeStatus,
    })
    this.#client = adminClientOf(this.server)
    for (const namespace of Object.keys(SPECS)) await this.namespace(namespace)
    const args = ['-watch-namespaces', Object.keys(SPECS).join(',')]
    this.#operator = new OperatorProcess({ name: 'only', kubeconfig, args })
    await this.create('secure', 'secrets', 'demo-root', { stringData: { password: ROOT_PASSWORD } })
    for (const [namespace, spec] of Object.entries(SPECS)) await this.#startCluster(namespace, spec)
    for (const namespace of Object.keys(SPECS)) await this.isReady(namespace)
  }

  async stop(): Promise<void> {
    await this.#operator?.end()
    for (const pods of this.pods.values()) await pods.stop()
    this.#client?.close()
    await this.server?.stop()
    await this.kubelet?.stop()
    await this.plugin?.remove()
  }

  async must<T>(method: string, path: string, body?: object): Promise<T> {
    const type = method === 'PATCH' ? { contentType: 'application/merge-patch+json' } : {}
    return (await this.server.must(method, path, { body, ...type })) as T
  }

  async namespace(name: string): Promise<void> {
    await this.must('POST', '/api/v1/namespaces', { metadata: { name } })
  }

  /** Creates an object, and then writes the `status` in `fields`, if any. */
  async create(namespace: string, resource: string, name: string, fields: Fields): Promise<void> {
    const kind = KINDS[resource]
    const head = kind === undefined ? {} : { apiVersion: 'raftbase.io/v1alpha1', kind }
    const { status, metadata, ...rest } = fields
    const path = pathOf(namespace, resource)
    await this.must('POST', path, { ...head, ...rest, metadata: { name, ...metadata } })
    if (status !== undefined) await this.must('PATCH', `${path}/${name}/status`, { status })
  }

  /** Grants the user exactly these permissions in the namespace. */
  async allow(user: string, namespace: string, rules: readonly object[]): Promise<void> {
    const base = `/apis/rbac.authorization.k8s.io/v1/namespaces/${namespace}`
    const metadata = { name: user }
    await this.must('POST', `${base}/roles`, { metadata, rules })
    const binding = {
      metadata,
      roleRef: { kind: 'Role', name: user },
      subjects: [{ kind: 'User', name: user }],
    }
    await this.must('POST', `${base}/rolebindings`, binding)
    const resourceAttributes = {
      namespace,
      verb: 'get',
      group: 'raftbase.io',
      resource: 'raftclusters',
    }
    const isAllowed = async () => {
      const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews'
      const review = await this.must<{ status: { allowed: boolean } }>('POST', path, {
        spec: { user, resourceAttributes },
      })
      return review.status.allowed || undefined
    }
    await eventually(`${user} has its role`, isAllowed, WAIT)
  }

  async shows(
    namespace: string,
    isThere: (status: RaftClusterStatus) => boolean,
  ): Promise<RaftClusterStatus> {
    let status: RaftClusterStatus = {}
    const probe = (cluster: KubeObject) => {
      status = cluster['status'] ?? {}
      return isThere(status) ? status : undefined
    }
    const explain = () =>
      JSON.stringify([
        status,
        this.#operator?.log.slice(-10),
        String(this.pods.get(namespace)?.failure),
      ])
    const collection = pathOf(namespace, 'raftclusters')
    return following({ server: this.server, collection, name: 'demo' }, (latest) =>
      eventually(`the status in ${namespace}`, () => probe(latest()), { ...WAIT, explain }),
    )
  }

  isReady(namespace: string): Promise<RaftClusterStatus> {
    return this.shows(namespace, ({ conditions }) => {
      return conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') === true
    })
  }

  async #startCluster(namespace: string, spec: object): Promise<void> {
    const pods = await RealPods.start({ client: this.#client!, server: this.server, namespace })
    this.pods.set(namespace, pods)
    for (const [ordinal, member] of pods.processes.members.entries()) {
      const log = () => member.output.split('\n').slice(0, -1).map(stamped)
      this.kubelet.pods.set(`${namespace}/demo-${ordinal}`, {
        address: pods.addressOf(ordinal),
        log,
      })
    }
    const all = { version: VERSION, update: { minHealthySeconds: 0 }, ...spec }
    await this.create(namespace, 'raftclusters', 'demo', { spec: all })
  }
}

interface Fields {
  readonly metadata?: object
  readonly status?: object
  readonly [field: string]: unknown
}

const KINDS: Readonly<Record<string, string>> = {
  raftclusters: 'RaftCluster',
  raftbackups: 'RaftBackup',
  raftbackupschedules: 'RaftBackupSchedule',
}

export function pathOf(namespace: string, resource: string): string {
  const root = resource in KINDS ? '/apis/raftbase.io/v1alpha1' : '/api/v1'
  return `${root}/namespaces/${namespace}/${resource}`
}

function stamped(line: string): string {
  return `${/"ts":"([^"]+)"/.exec(line)?.[1] ?? '2026-01-01T00:00:00Z'} ${line}`
}
