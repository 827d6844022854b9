// One RaftCluster of a scenario, seen as its user sees it: only through kubectl.

import type { ApplicationStatus, ArchiveStatus } from '../../../operator/src/api/crd-types.gen.ts'
import { apply, getObject, kubectl, listObjects, watchObject } from './kubectl.ts'
import { VERSION } from '../../../member/src/version.ts'
import { waitFor } from './wait.ts'

export interface Condition {
  readonly type: string
  readonly status: string
  readonly reason: string
  readonly observedGeneration?: number
  readonly message: string
}

export interface MemberStatus {
  readonly name: string
  readonly raftId?: string
  readonly role?: string
  readonly healthy?: boolean
  readonly node?: string
  readonly reason?: string
  readonly configEpoch?: number
}

export interface RaftClusterObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly generation: number }
  readonly status?: {
    readonly phase?: string
    readonly ready?: string
    readonly replicas?: number
    readonly votingMembers?: number
    readonly updatedReplicas?: number
    readonly rollbackVersion?: string
    readonly failedVersion?: string
    readonly application?: ApplicationStatus
    readonly archive?: ArchiveStatus
    readonly placement?: { readonly survives: string }
    readonly rendererRevision?: number
    readonly operation?: { readonly type: string; readonly step: string; readonly message?: string }
    readonly clusterId?: string
    readonly restore?: { readonly phase: string; readonly sha256?: string }
    readonly recovery?: { readonly phase: string; readonly survivor?: string }
    readonly survivors?: readonly { readonly name: string; readonly index: number }[]
    readonly leader?: { readonly name: string; readonly term: number }
    readonly members?: readonly MemberStatus[]
    readonly certificates?: readonly { readonly role: string; readonly notAfter: string }[]
    readonly conditions?: readonly Condition[]
  }
}

interface WatchEvent {
  readonly type?: string
  readonly object?: RaftClusterObject
}

export interface PodObject {
  readonly metadata: {
    readonly name: string
    readonly uid: string
    readonly deletionTimestamp?: string
  }
  readonly spec: { readonly nodeName?: string }
  readonly status: {
    readonly phase: string
    readonly conditions?: readonly { readonly type: string; readonly status: string }[]
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly restartCount: number
      readonly containerID?: string
      readonly lastState?: { readonly terminated?: { readonly exitCode: number } }
    }[]
  }
}

export interface MemberReport {
  readonly clusterId: string
  readonly membershipEpoch: number
  readonly members: readonly { readonly id: string; readonly role: string }[]
}

export class RaftCluster {
  readonly namespace: string
  readonly name: string
  readonly replicas: number

  private constructor(namespace: string, name: string, replicas: number) {
    this.namespace = namespace
    this.name = name
    this.replicas = replicas
  }

  /** Applies the RaftCluster, and resolves without waiting for the operator. */
  static async create(
    namespace: string,
    name: string,
    spec: Readonly<Record<string, unknown>> & { readonly replicas: number },
  ): Promise<RaftCluster> {
    await apply(namespace, {
      apiVersion: 'raftbase.io/v1alpha1',
      kind: 'RaftCluster',
      metadata: { name },
      spec: {
        version: VERSION,
        resources: { requests: { cpu: '20m', memory: '96Mi' } },
        ...spec,
        storage: { size: '256Mi', ...(spec['storage'] as object | undefined) },
      },
    })
    return new RaftCluster(namespace, name, spec.replicas)
  }

  /** Applies an unchanged manifest that defines a RaftCluster of this name and size. */
  static async apply(
    namespace: string,
    file: string,
    { name, replicas }: { readonly name: string; readonly replicas: number },
  ): Promise<RaftCluster> {
    await kubectl(['apply', '--namespace', namespace, '--filename', file])
    return new RaftCluster(namespace, name, replicas)
  }

  /** Refers to a cluster that is created elsewhere, for example by a drill. */
  static named(namespace: string, name: string, replicas: number): RaftCluster {
    return new RaftCluster(namespace, name, replicas)
  }

  async get(): Promise<RaftClusterObject | undefined> {
    return getObject<RaftClusterObject>(this.namespace, 'raftcluster', this.name)
  }

  get selector(): string {
    return `raftbase.io/cluster=${this.name}`
  }

  async pods(): Promise<readonly PodObject[]> {
    return listObjects<PodObject>(this.namespace, 'pods', this.selector)
  }

  /** Returns the name and UID of each pod, sorted by name. */
  async podUids(): Promise<readonly string[]> {
    return (await this.pods()).map(({ metadata }) => `${metadata.name} ${metadata.uid}`).toSorted()
  }

  /** Returns each pod's name and UID with everything that a container restart changes. */
  async podFingerprints(): Promise<readonly string[]> {
    const pods = (await this.pods()).map(({ metadata, status }) => {
      const containers = (status.containerStatuses ?? []).map((one) => {
        return `${one.containerID} after ${one.restartCount} restarts`
      })
      return [metadata.name, metadata.uid, ...containers].join(' ')
    })
    return pods.toSorted()
  }

  async volumes(): Promise<readonly string[]> {
    type Claim = { readonly metadata: { readonly name: string } }
    const claims = await listObjects<Claim>(this.namespace, 'pvc', this.selector)
    return claims.map(({ metadata }) => metadata.name).toSorted()
  }

  /** Returns the size and class of each volume, sorted by name. */
  async volumeKinds(): Promise<readonly string[]> {
    const each = '{.status.capacity.storage} {.spec.storageClassName}'
    const output = `--output=jsonpath={range .items[*]}${each}{"\\n"}{end}`
    const text = await kubectl(['get', 'pvc', '-n', this.namespace, '-l', this.selector, output])
    return text.trim().split('\n')
  }

  /** Returns the first member's JSON response. The cluster must not use TLS. */
  async ask<T>(path: string): Promise<T> {
    const pod = `/api/v1/namespaces/${this.namespace}/pods/${this.name}-0:8080`
    return JSON.parse(await kubectl(['get', '--raw', `${pod}/proxy${path}`])) as T
  }

  /** Returns the status that each running member reports. The cluster must not use TLS. */
  async memberStatuses(): Promise<readonly MemberReport[]> {
    const pods = (await this.pods()).map(({ metadata }) => metadata.name)
    const base = `/api/v1/namespaces/${this.namespace}/pods`
    return Promise.all(
      pods.map(async (pod) => {
        const text = await kubectl(['get', '--raw', `${base}/${pod}:8080/proxy/v1/status`])
        return JSON.parse(text) as MemberReport
      }),
    )
  }

  /** Resolves once every member is ready and the Ready condition says so. */
  async becomesReady(timeoutMs = 180_000): Promise<RaftClusterObject> {
    const all = `${this.replicas}/${this.replicas}`
    return this.shows(`${this.name} to be ready`, timeoutMs, (cluster) => {
      const ready = condition(cluster, 'Ready')
      return ready?.status === 'True' && cluster.status?.ready === all
    })
  }

  /** Resolves once this many members vote and serve, each in a pod, and no operation is running. */
  async hasSize(replicas: number, timeoutMs = 180_000): Promise<RaftClusterObject> {
    const seen = await this.shows(`${replicas} members`, timeoutMs, ({ status }) => {
      const isWhole = status?.ready === `${replicas}/${replicas}` && status.phase === 'Healthy'
      return isWhole && status.votingMembers === replicas && status.operation === undefined
    })
    const { length } = await this.pods()
    if (length !== replicas) throw new Error(`${replicas} members in ${length} pods`)
    return seen
  }

  /** Resolves once the RaftCluster satisfies `test`. */
  async shows(
    what: string,
    timeoutMs: number,
    test: (cluster: RaftClusterObject) => boolean,
  ): Promise<RaftClusterObject> {
    // Starting kubectl for each poll would take much of a core away from the cluster.
    const { namespace, name } = this
    const watched = { namespace, kind: 'raftcluster', name, columns: '{@}' }
    let watch = watchObject(watched)
    try {
      return await waitFor({ what, timeoutMs }, async () => {
        if (watch.hasEnded) watch = watchObject(watched)
        const event = JSON.parse(watch.lines.at(-1)?.text ?? '{}') as WatchEvent
        const cluster = event.type === 'DELETED' ? undefined : event.object
        return cluster !== undefined && test(cluster) ? cluster : { notYet: cluster?.status }
      })
    } finally {
      await watch.stop()
    }
  }

  /** Deletes the RaftCluster, and waits until it is gone. */
  async delete(timeoutMs = 180_000): Promise<void> {
    await kubectl(
      [
        'delete',
        'raftcluster',
        this.name,
        '--namespace',
        this.namespace,
        `--timeout=${timeoutMs}ms`,
      ],
      { timeoutMs: timeoutMs + 10_000 },
    )
  }
}

export function condition(cluster: RaftClusterObject, type: string): Condition | undefined {
  return cluster.status?.conditions?.find((one) => one.type === type)
}

/** Returns each member's Raft ID by name. Recreating a pod must not change it. */
export function identities(cluster: RaftClusterObject): Readonly<Record<string, string>> {
  const members = cluster.status?.members ?? []
  return Object.fromEntries(members.map(({ name, raftId }) => [name, raftId ?? '']))
}
