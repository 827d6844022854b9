// Simulates, in small steps, the parts of Kubernetes that a cluster depends on: the StatefulSet
// controller (Parallel, OnDelete, never deletes a claim), binding and protection of volume claims,
// a kubelet that starts and stops pods, and the garbage collector.

import type { KubeObject } from '../../../operator/src/api/kube-object.ts'
import { fingerprint } from '../../../operator/src/api/canonical.ts'
import { merge } from '../support/observation.ts'
import type { FakeApiStore, StoredObject, Target } from '../../support/fake-api-store.ts'
import { cloneJson, equalJson, type Json } from '../../support/fake-api-json.ts'
import { SimContainers } from './sim-containers.ts'
import { HOST, nodeOf, SimNodes } from './sim-nodes.ts'

type Fields = Record<string, Json | undefined>

const STATEFUL_SETS = 'apps/v1/statefulsets'
const PODS = 'v1/pods'
const CLAIMS = 'v1/persistentvolumeclaims'
const VOLUMES = 'v1/persistentvolumes'
/** This finalizer stands for a process that takes time to exit. */
const KUBELET = 'sim/kubelet'
/** The finalizer with which Kubernetes protects a claim that a pod uses. */
const PROTECTION = 'kubernetes.io/pvc-protection'
const RELEASE_MS = 20_000
const NO_NODE = { phase: 'Pending', conditions: [{ type: 'PodScheduled', status: 'False' }] }

interface StatefulSetSpec {
  readonly replicas: number
  readonly template: { readonly metadata: object; readonly spec: object }
  readonly volumeClaimTemplates: readonly { readonly metadata: object; readonly spec: object }[]
}

export class SimKubernetes {
  readonly containers: SimContainers
  readonly nodes: SimNodes
  readonly #store: FakeApiStore
  readonly #network: string
  readonly #revisions = new WeakMap<object, string>()
  /** The names of the pods that must not run, because no node has capacity. */
  readonly unschedulable = new Set<string>()
  /** A ResourceQuota refuses every new pod. */
  refusesPods = false
  readonly #refused = new Set<string>()
  /** Returns true for a claim that gets no volume. */
  isUnprovisioned: (claim: StoredObject) => boolean = () => false
  /** Tags of images that do not start. */
  readonly brokenTags = new Set<string>()
  /** The names of the StatefulSets that the simulated controller ignores. */
  readonly ignored = new Set<string>()

  /**
   * `network` is the first three octets of the pods' addresses. The last octet is the ordinal plus
   * one.
   */
  constructor(store: FakeApiStore, network = '10.0.0') {
    this.#store = store
    this.#network = network
    this.containers = new SimContainers(store)
    this.nodes = new SimNodes(store)
  }

  /** The machine is gone for good and its Node is deleted; the garbage collector takes the pods it had. */
  removeNode(name: string): void {
    this.nodes.delete(name)
    for (const pod of this.pods()) {
      if (nodeOf(pod) === name) this.lose(pod.metadata.name, { withVolume: false })
    }
  }

  /** Returns the node that has a claim's disk, or undefined if the disk can be used anywhere. */
  hostOf(claim: StoredObject | undefined): string | undefined {
    const name = (claim?.['spec'] as { volumeName?: string } | undefined)?.volumeName
    return name === undefined ? undefined : name.slice(name.lastIndexOf('.') + 1)
  }

  /** One step of every controller, in this order or another: each is safe alone. */
  readonly steps: readonly (() => void)[] = [
    () => this.#syncStatefulSets(),
    () => this.#syncClaims(),
    () => this.#syncPods(),
    () => this.#store.collectGarbage(),
  ]

  /** Returns the members' pods. */
  pods(): readonly StoredObject[] {
    return this.#store
      .list(PODS)
      .filter(({ metadata }) => !/-(restore|clients|archive)-/.test(metadata.name))
  }

  claims(): readonly StoredObject[] {
    return this.#store.list(CLAIMS)
  }

  /** Acts like `kubectl delete pod`: the pod ends at the kubelet's next step. */
  deletePod(name: string): void {
    const target = this.#target(PODS, name)
    if (this.#store.find(target) !== undefined) this.#store.delete(target)
  }

  /**
   * Removes a member's pod immediately, and with `withVolume` its claim, as if the machine were
   * lost.
   */
  lose(member: string, options: { readonly withVolume: boolean }): void {
    const targets = [this.#target(PODS, member)]
    if (options.withVolume) targets.push(this.#target(CLAIMS, `data-${member}`))
    for (const target of targets) {
      if (this.#store.find(target) === undefined) continue
      this.#store.patch(target, { metadata: { finalizers: null } })
      if (this.#store.find(target) !== undefined) this.#store.delete(target)
    }
  }

  /** Decides on a new pod. Events record its first refusal, and the creation that ends it. */
  admits(owner: StoredObject, pod: string): boolean {
    const attempt = `create Pod ${pod} in ${owner.kind} ${owner.metadata.name}`
    if (this.refusesPods && !this.#refused.has(pod)) {
      this.#refused.add(pod)
      const note = `${attempt} failed error: pods "${pod}" is forbidden: exceeded quota: team`
      this.record(owner, { type: 'Warning', reason: 'FailedCreate', note })
    } else if (!this.refusesPods && this.#refused.delete(pod)) {
      this.record(owner, {
        type: 'Normal',
        reason: 'SuccessfulCreate',
        note: `${attempt} successful`,
      })
    }
    return !this.refusesPods
  }

  record({ metadata }: StoredObject, event: Fields): void {
    const target = this.#target('events.k8s.io/v1/events', `event-${this.#store.revision}`)
    const head = { apiVersion: 'events.k8s.io/v1', kind: 'Event', regarding: { uid: metadata.uid } }
    this.#store.create(target, { ...head, ...event })
  }

  #syncStatefulSets(): void {
    for (const set of this.#store.list(STATEFUL_SETS)) {
      if (set.metadata.deletionTimestamp !== undefined) continue
      if (this.ignored.has(set.metadata.name)) continue
      const spec = set['spec'] as unknown as StatefulSetSpec
      const revision = this.revisionOf(spec.template)
      for (let ordinal = 0; ordinal < spec.replicas; ordinal += 1) {
        this.#ensureMember(set, spec, { ordinal, revision })
      }
      this.#adoptPods(set)
      this.#removeAbove(set, spec.replicas)
      const status = {
        observedGeneration: set.metadata.generation ?? 0,
        updateRevision: revision,
      }
      if (equalJson(set['status'], status)) continue
      this.#store.patch(this.#target(STATEFUL_SETS, set.metadata.name), { status }, 'status')
    }
  }

  revisionOf(template: object): string {
    const revision = this.#revisions.get(template) ?? fingerprint(template)
    this.#revisions.set(template, revision)
    return revision
  }

  #ensureMember(
    set: StoredObject,
    spec: StatefulSetSpec,
    member: { readonly ordinal: number; readonly revision: string },
  ): void {
    const name = `${set.metadata.name}-${member.ordinal}`
    const claim = this.#target(CLAIMS, `data-${name}`)
    const [template] = spec.volumeClaimTemplates
    if (this.#store.find(claim) === undefined) {
      this.#store.create(claim, {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata: { ...clone(template!.metadata), finalizers: [PROTECTION] },
        spec: clone(template!.spec),
        status: { phase: 'Pending' },
      })
    }
    const pod = this.#target(PODS, name)
    if (this.#store.find(pod) !== undefined || !this.admits(set, name)) return
    const { metadata } = spec.template
    this.#store.create(pod, {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: {
        ...(merge(clone(metadata), {
          labels: { 'controller-revision-hash': member.revision },
        }) as Fields),
        finalizers: [KUBELET],
        ownerReferences: [controllerOf(set)],
      },
      spec: clone(spec.template.spec),
      status: { phase: 'Pending' },
    })
  }

  /** Adopts the pods that an earlier StatefulSet of the same name left behind. */
  #adoptPods(set: StoredObject): void {
    for (const { metadata } of this.pods()) {
      const owners = (metadata['ownerReferences'] ?? []) as readonly Json[]
      if (owners.length > 0 || !metadata.name.startsWith(`${set.metadata.name}-`)) continue
      this.#store.patch(this.#target(PODS, metadata.name), {
        metadata: { ownerReferences: [controllerOf(set)] },
      })
    }
  }

  #removeAbove(set: StoredObject, replicas: number): void {
    for (const pod of this.pods()) {
      const owners = (pod.metadata['ownerReferences'] ?? []) as unknown as { uid: string }[]
      const ordinal = Number(pod.metadata.name.slice(set.metadata.name.length + 1))
      if (owners.every(({ uid }) => uid !== set.metadata.uid) || ordinal < replicas) continue
      if (pod.metadata.deletionTimestamp === undefined) this.deletePod(pod.metadata.name)
    }
  }

  /**
   * As in Kubernetes, a pod that is not scheduled cannot hold a deleted claim. The release is late,
   * so that an undisturbed operator always deletes that pod first, and its changes can be compared.
   */
  #isReleased({ metadata: { name, deletionTimestamp } }: StoredObject): boolean {
    if (deletionTimestamp === undefined) return false
    const pod = this.pods().find(({ metadata }) => `data-${metadata.name}` === name)
    if (pod === undefined) return true
    const waitedMs = this.#store.now().getTime() - Date.parse(deletionTimestamp)
    return this.nodes.isUsed && nodeOf(pod) === undefined && waitedMs >= RELEASE_MS
  }

  /** Binds claims, and releases a deleted claim once no pod holds it. */
  #syncClaims(): void {
    for (const claim of this.claims()) {
      const target = this.#target(CLAIMS, claim.metadata.name)
      if (this.#isReleased(claim)) {
        this.#store.patch(target, { metadata: { finalizers: null } })
      } else if (
        ((claim['status'] as { phase?: string } | undefined)?.phase ?? 'Pending') === 'Pending'
      ) {
        if (this.isUnprovisioned(claim)) continue
        if (this.nodes.isUsed) {
          const pod = this.pods().find(({ metadata }) => `data-${metadata.name}` === target.name)
          const host = pod && nodeOf(pod)
          if (host === undefined) continue
          this.#bind(claim, host)
        }
        this.#store.patch(target, { status: { phase: 'Bound' } }, 'status')
      }
    }
  }

  /** Binds the claim to a disk on the node of its pod. */
  #bind(claim: StoredObject, host: string): void {
    const name = `${claim.metadata.uid}.${host}`
    const on = { key: HOST, operator: 'In', values: [host] }
    const required = { nodeSelectorTerms: [{ matchExpressions: [on] }] }
    this.#store.create(
      { collection: VOLUMES, namespace: '', name },
      {
        apiVersion: 'v1',
        kind: 'PersistentVolume',
        metadata: { name },
        spec: { nodeAffinity: { required } },
      },
    )
    this.#store.patch(this.#target(CLAIMS, claim.metadata.name), { spec: { volumeName: name } })
  }

  #syncPods(): void {
    for (const pod of this.pods()) {
      const target = this.#target(PODS, pod.metadata.name)
      if (pod.metadata.deletionTimestamp !== undefined) {
        this.containers.stop(pod)
        continue
      }
      const claim = this.#store.find(this.#target(CLAIMS, `data-${pod.metadata.name}`))
      const isBound = (claim?.['status'] as { phase?: string } | undefined)?.phase === 'Bound'
      const isRunning = (pod['status'] as unknown as { phase: string }).phase === 'Running'
      if (this.nodes.isUsed && nodeOf(pod) === undefined) {
        this.#schedule(pod, claim)
        continue
      }
      if (isRunning || !isBound) continue
      if (this.unschedulable.has(pod.metadata.name)) {
        if (!equalJson(pod['status'], NO_NODE))
          this.#store.patch(target, { status: NO_NODE }, 'status')
        continue
      }
      if (this.brokenTags.has(tagOf(pod)) || !this.#hasFiles(pod)) continue
      if (!this.containers.mayStart(pod)) continue
      const status = {
        phase: 'Running',
        podIP: `${this.#network}.${Number(pod.metadata.name.split('-').at(-1)) + 1}`,
        containerStatuses: [
          {
            name: 'member',
            restartCount: 0,
            state: { running: { startedAt: this.#store.now().toISOString() } },
          },
        ],
      }
      this.#store.patch(target, { status }, 'status')
    }
  }

  #schedule(pod: StoredObject, claim: StoredObject | undefined): void {
    const target = this.#target(PODS, pod.metadata.name)
    const hasClaim = claim !== undefined && claim.metadata.deletionTimestamp === undefined
    const nodeName = hasClaim && this.nodes.schedule(pod, this.pods(), this.hostOf(claim))
    if (nodeName) {
      this.#store.patch(target, { spec: { nodeName } })
      this.#store.patch(target, { status: { conditions: null } }, 'status')
    } else if (!equalJson(pod['status'], NO_NODE)) {
      this.#store.patch(target, { status: NO_NODE }, 'status')
    }
  }

  /** A kubelet starts no container before it can mount everything. */
  #hasFiles(pod: StoredObject): boolean {
    const { volumes } = pod['spec'] as unknown as {
      volumes: readonly { readonly configMap?: { readonly name: string } }[]
    }
    return volumes.every(
      ({ configMap }) =>
        configMap === undefined ||
        this.#store.find(this.#target('v1/configmaps', configMap.name)) !== undefined,
    )
  }

  #target(collection: string, name: string): Target {
    return { collection, namespace: 'prod', name }
  }
}

export function controllerOf({ apiVersion, kind, metadata }: StoredObject): Json {
  return { apiVersion, kind, name: metadata.name, uid: metadata.uid, controller: true }
}

function clone(value: object): Fields {
  return cloneJson(value) as Fields
}

export function isClientPod({ metadata }: StoredObject): boolean {
  return metadata.name.startsWith('demo-clients-')
}

/** True if the pod's container is running. */
export function isRunning(pod: StoredObject | KubeObject | undefined): boolean {
  return (pod?.['status'] as { phase?: string } | undefined)?.phase === 'Running'
}

/** No name resolves in this DNS domain. */
export const WRONG_DOMAIN = 'wrong.example'

/** The DNS domain under which the member of a pod expects its peers to find it. */
export function domainOf(pod: StoredObject): string | undefined {
  const { containers } = pod['spec'] as unknown as { containers: readonly { args?: string[] }[] }
  const flag = containers[0]!.args?.find((one) => one.startsWith('-advertise-peer-url='))
  return flag?.slice(flag.indexOf('.svc.') + '.svc.'.length, flag.lastIndexOf(':'))
}

export function hasConfigFile(pod: StoredObject): boolean {
  const { volumes } = pod['spec'] as unknown as { volumes: readonly { readonly name: string }[] }
  return volumes.some(({ name }) => name === 'config')
}

export function tagOf(pod: StoredObject): string {
  const { containers } = pod['spec'] as unknown as { containers: readonly { image: string }[] }
  const image = containers[0]!.image.split('@')[0]!
  return image.slice(image.lastIndexOf(':') + 1)
}

/** Tags of the images that pods have. */
export function tagsOf(pods: readonly StoredObject[]): readonly string[] {
  return [...new Set(pods.map(tagOf))].toSorted()
}
