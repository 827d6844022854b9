// Collects the files of a report. Every byte passes through redact.ts. Anything that cannot be
// collected is listed, and does not stop the rest.

import { BACKUP_LABEL } from '../../src/api/backup.ts'
import type { KubeObject, ResourceType } from '../../src/api/kube-object.ts'
import { CLUSTER_LABEL, RESTORE_JOB_LABEL } from '../../src/api/labels.ts'
import { restoreCheckName, restoreJobName } from '../../src/api/names.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import * as kinds from '../../src/api/resource-types.ts'
import { VERSION } from '../../src/version.ts'
import { isClientPod, MEMBER_CONTAINER, referringTo } from '../cluster.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import type { KubeApi } from '../kube/api.ts'
import { objectIn } from '../kube/streams.ts'
import type { Members } from '../members/members.ts'
import { yamlOf } from '../output.ts'
import type { Overview } from '../status/overview.ts'
import type { ArchivedFile } from '../tar.ts'
import { redacted, redactedLogLine, redactedText } from './redact.ts'

const LABELLED: readonly ResourceType[] = [
  kinds.STATEFUL_SETS,
  kinds.DEPLOYMENTS,
  kinds.VOLUME_CLAIMS,
  kinds.SERVICES,
  kinds.CONFIG_MAPS,
  kinds.DISRUPTION_BUDGETS,
  kinds.JOBS,
]
/** The `view` role allows reading core events, but not those of events.k8s.io. */
const CORE_EVENTS: ResourceType = { ...kinds.EVENTS, group: '' }
const OPERATOR_SELECTOR = 'app.kubernetes.io/name=raftbase-operator'
const OPERATOR_NAMESPACE = 'raftbase-system'
const LOG_LINES_MAX = 10_000
const LOG_BYTES_MAX = 16 * 1024 * 1024
const LOGGED_PODS_MAX = 30

interface Pod extends KubeObject {
  readonly spec: { readonly containers: readonly { readonly name: string }[] }
  readonly status?: {
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly ready: boolean
      readonly restartCount: number
    }[]
  }
}

/** Members come first, and last the pods of which there may be many: backups and healthy clients. */
function rank(pod: Pod): number {
  const { metadata, spec, status } = pod
  if (isClientPod(pod)) return status?.containerStatuses?.every(({ ready }) => ready) ? 4 : 2
  if (spec.containers[0]?.name === MEMBER_CONTAINER) return 0
  return metadata.labels?.[BACKUP_LABEL] === undefined ? 1 : 3
}

export class Collector {
  readonly files: ArchivedFile[] = []
  /** The parts that could not be collected, each with its reason. */
  readonly missing: string[] = []
  readonly #api: KubeApi
  readonly #cluster: RaftCluster
  /** The names of the collected objects. */
  readonly #names = new Set<unknown>()

  constructor(api: KubeApi, cluster: RaftCluster) {
    this.#api = api
    this.#cluster = cluster
  }

  async versions(): Promise<void> {
    const server = await this.#tried(
      'the version of Kubernetes',
      this.#api.json<object>('/version'),
    )
    this.#add('versions.yaml', { plugin: VERSION, node: process.version, kubernetes: server })
  }

  async objects(): Promise<void> {
    const { name } = this.#cluster.metadata
    const labelSelector = `${CLUSTER_LABEL}=${name}`
    // Pods of Jobs lack the label of members.
    const selectors = [
      `app.kubernetes.io/part-of=raftbase,app.kubernetes.io/instance=${name}`,
      `${RESTORE_JOB_LABEL} in (${restoreCheckName(name)},${restoreJobName(name)})`,
    ]
    const found = selectors.map((selector) =>
      this.#api.list(kinds.PODS, { labelSelector: selector }),
    )
    const lists = await Promise.all([
      this.#listed(
        kinds.PODS,
        Promise.all(found).then((pods) => pods.flat()),
      ),
      this.#listed(
        kinds.RAFT_CLUSTERS,
        this.#api.get(kinds.RAFT_CLUSTERS, name).then((one) => [one]),
      ),
      ...[kinds.RAFT_BACKUPS, kinds.RAFT_BACKUP_SCHEDULES].map((type) =>
        this.#listed(type, referringTo(this.#api, type, name)),
      ),
      ...LABELLED.map((type) => this.#listed(type, this.#api.list(type, { labelSelector }))),
    ])
    for (const { metadata } of lists.flat()) this.#names.add(metadata.name)
    const isOurs = (event: KubeObject) =>
      this.#names.has((event['involvedObject'] as { name: string }).name)
    await this.#listed(
      CORE_EVENTS,
      this.#api.list(CORE_EVENTS).then((events) => events.filter(isOurs)),
    )
    const pods = lists[0] as readonly Pod[]
    for (const pod of pods.toSorted((a, b) => rank(a) - rank(b)).slice(0, LOGGED_PODS_MAX)) {
      await this.#logs('logs', pod, () => true)
    }
  }

  async members(members: Members, overview: Overview): Promise<void> {
    this.missing.push(...overview.notes)
    for (const { name, pod, answer } of overview.members) {
      if (pod === undefined || answer === undefined) continue
      this.#add(`members/${name}.yaml`, answer)
      const pending = members.request(pod, { path: '/metrics' }).then(async (metrics) => {
        if (metrics.status !== 200) throw await members.refusalOf(metrics)
        return metrics.body.toString()
      })
      const metrics = await this.#tried(`the metrics of ${name}`, pending)
      if (metrics !== undefined) this.text(`members/${name}.metrics`, metrics)
    }
  }

  /**
   * Call this after `objects`. Lines of the operator's log about other RaftClusters are omitted.
   */
  async operator(given: string | undefined): Promise<void> {
    const list = (namespace: string) =>
      this.#api.list<Pod>(kinds.PODS, { labelSelector: OPERATOR_SELECTOR }, namespace)
    const everywhere = given === undefined ? await orFailure(list('')) : undefined
    const found = Array.isArray(everywhere)
      ? Promise.resolve(everywhere)
      : list(given ?? OPERATOR_NAMESPACE)
    const some = found.then((pods) => {
      if (pods.length > 0) return pods
      throw new Failure('notFound', 'it has no pods; --operator-namespace says where to look')
    })
    const pods = await this.#tried('the operator', some)
    if (pods === undefined) return
    this.#add('operator/pods.yaml', pods)
    const { namespace } = this.#cluster.metadata
    const isRelevant = (line: string) => {
      const fields = objectIn(line) ?? {}
      const isOfOne = fields['namespace'] !== undefined && fields['name'] !== undefined
      return !isOfOne || (fields['namespace'] === namespace && this.#names.has(fields['name']))
    }
    for (const pod of pods.slice(0, LOGGED_PODS_MAX)) await this.#logs('operator', pod, isRelevant)
  }

  text(path: string, text: string): void {
    this.files.push({ path, content: redactedText(text) })
  }

  #add(path: string, value: unknown): void {
    this.files.push({ path, content: yamlOf(redacted(value)) })
  }

  async #listed(
    type: ResourceType,
    list: Promise<readonly KubeObject[]>,
  ): Promise<readonly KubeObject[]> {
    const objects = await this.#tried(type.resource, list)
    if (objects !== undefined) this.#add(`objects/${type.resource}.yaml`, objects)
    return objects ?? []
  }

  /** Collects only raftbase's own container, because injected containers could print anything. */
  async #logs(
    folder: string,
    { metadata, spec, status }: Pod,
    keeps: (line: string) => boolean,
  ): Promise<void> {
    const names = spec.containers.map(({ name }) => name)
    const container =
      names.find((name) => ['member', 'operator', 'backup', 'restore'].includes(name)) ?? names[0]
    const restarts =
      status?.containerStatuses?.find(({ name }) => name === container)?.restartCount ?? 0
    const path = `${this.#api.pathOf(kinds.PODS, metadata.name, metadata.namespace)}/log`
    for (const previous of restarts > 0 ? [false, true] : [false]) {
      const query = { container, previous, tailLines: LOG_LINES_MAX, limitBytes: LOG_BYTES_MAX }
      const file = `${folder}/${metadata.name}${previous ? '.previous' : ''}.log`
      const log = await this.#tried(file, this.#api.bytes(path, { query }))
      if (log === undefined) continue
      const lines = log.toString().split('\n').filter(keeps)
      this.files.push({ path: file, content: lines.map(redactedLogLine).join('\n') })
    }
  }

  async #tried<T>(what: string, work: Promise<T>): Promise<T | undefined> {
    const result = await orFailure(work)
    if (!isFailure(result)) return result
    this.missing.push(`${what}: ${result.message}`)
    return undefined
  }
}
