// Simulates, in small steps, the other components that work on a cluster's data: a storage driver
// that expands volumes, restore Jobs and backups.

import type { BackupMessage } from '../../../lib/contracts/backup-result.ts'
import type { RaftCluster } from '../../../operator/src/api/raft-cluster.ts'
import type { Json } from '../../support/fake-api-json.ts'
import type { FakeApiStore, StoredObject, Target } from '../../support/fake-api-store.ts'
import { CLUSTER, KEY } from './scene.ts'
import { controllerOf, type SimKubernetes } from './sim-kubernetes.ts'
import type { SimMembers } from './sim-members.ts'

export const JOBS = 'batch/v1/jobs'
export const BACKUPS = 'raftbase.io/v1alpha1/raftbackups'
export const CLAIMS = 'v1/persistentvolumeclaims'
export const RESTORED_ID = '5e57012ed0000001'

const FILE = { location: 'https://example.org/demo.snap', sizeBytes: 4096, sha256: 'a'.repeat(64) }
const SOURCE = { ...FILE, clusterId: '0123456789abcdef', raftIndex: 9, raftTerm: 2, revision: 7 }
const STATE = { ...SOURCE, keyCount: 3, hash: '00c0ffee', featureLevel: 1, authEnabled: false }
const POINT = { ...STATE, timeline: '0123456789abcdef-1', time: '2026-01-01T00:00:00.000Z' }

interface Claim {
  readonly spec: {
    readonly storageClassName?: string
    readonly resources: { readonly requests: { readonly storage: string } }
  }
  readonly status?: {
    readonly phase?: string
    readonly capacity?: { readonly storage: string }
    readonly conditions?: readonly Json[]
  }
}

export class SimData {
  readonly #store: FakeApiStore
  readonly #kubernetes: SimKubernetes
  readonly #members: SimMembers
  /** True if the API server allows claims to expand. */
  isExpandable = true
  isFileDamaged = false
  /** This replaces the result of a restore's check. */
  checkResult: BackupMessage | undefined
  /** False plays an image before 0.6.0. */
  raisesRevision = true
  /** The last command line of each Job. */
  readonly commands = new Map<string, string>()
  backupsFail = false
  /** The number of times that a volume was restored from the file. */
  restoredCount = 0
  /** The most volumes that were ever growing at one time. */
  growingMax = 0

  constructor(store: FakeApiStore, kubernetes: SimKubernetes, members: SimMembers) {
    this.#store = store
    this.#kubernetes = kubernetes
    this.#members = members
  }

  addClass(name: string): void {
    const target = { collection: 'storage.k8s.io/v1/storageclasses', namespace: '', name }
    this.#store.create(target, {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      metadata: { name },
    })
  }

  /** Returns `SIZE CLASS` for each volume. */
  volumes(): readonly string[] {
    return this.#kubernetes.claims().map((claim) => {
      const { spec, status } = claim as unknown as Claim
      return `${status?.capacity?.storage} ${spec.storageClassName ?? 'default'}`
    })
  }

  step(): void {
    const growing = this.#kubernetes.claims().filter((claim) => this.#resize(claim))
    this.growingMax = Math.max(this.growingMax, growing.length)
    for (const job of this.#store.list(JOBS)) this.#run(job)
    this.#storeFirstBase()
    for (const { metadata, status } of this.#store.list(BACKUPS)) {
      const { phase } = (status ?? {}) as { phase?: string }
      const end = this.backupsFail ? 'Failed' : 'Completed'
      if (phase !== undefined && phase !== 'Running') continue
      const next = {
        phase: phase === undefined ? 'Running' : end,
        message: 'the bucket is full',
        revision: STATE.revision,
      }
      this.#store.patch(targetOf(BACKUPS, metadata.name), { status: next }, 'status')
    }
  }

  /** No archiver runs here, so this records the window for which `restoreOnCreate` waits. */
  #storeFirstBase(): void {
    const { status } = (this.#store.find(CLUSTER) ?? {}) as Partial<RaftCluster>
    if (!status?.clusterId || !status.archive || !lacksFirstBase(this.#store)) return
    const to = { revision: POINT.revision, time: POINT.time }
    this.#store.patch(CLUSTER, { status: { archive: { window: { from: to, to } } } }, 'status')
  }

  /**
   * Expands the volume in one step and its file system in the next. Returns true if it was growing.
   */
  #resize(claim: StoredObject): boolean {
    const { spec, status } = claim as unknown as Claim
    const { requests } = spec.resources
    if (status?.phase !== 'Bound' || status.capacity?.storage === requests.storage) return false
    const lastTransitionTime = this.#store.now().toISOString()
    const next =
      status.capacity === undefined || status.conditions !== undefined
        ? { capacity: requests, conditions: null }
        : { conditions: [{ type: 'FileSystemResizePending', status: 'True', lastTransitionTime }] }
    this.#store.patch(targetOf(CLAIMS, claim.metadata.name), { status: next }, 'status')
    return status.capacity !== undefined
  }

  #run(job: StoredObject): void {
    const { name, uid, deletionTimestamp } = job.metadata
    if (deletionTimestamp !== undefined || job['status'] !== undefined) return
    const pod = targetOf('v1/pods', `${name}-${uid}`)
    if (this.#store.find(pod) === undefined) {
      if (!this.#kubernetes.admits(job, pod.name)) return
      const metadata = {
        labels: { 'raftbase.io/restore-job': name },
        ownerReferences: [controllerOf(job)],
      }
      this.#store.create(pod, { apiVersion: 'v1', kind: 'Pod', metadata, spec: {} })
      return
    }
    const { template } = job['spec'] as { template: { spec: { containers: { args: string[] }[] } } }
    this.commands.set(name, template.spec.containers[0]!.args.join(' '))
    const result = this.#resultOf(name)
    if (result === undefined) return
    const isFailed = result.result === 'failed'
    const terminated = { exitCode: isFailed ? 3 : 0, message: JSON.stringify(result) }
    const containerStatuses = [{ name: 'restore', state: { terminated } }]
    this.#store.patch(
      pod,
      { status: { phase: isFailed ? 'Failed' : 'Succeeded', containerStatuses } },
      'status',
    )
    const conditions = [{ type: isFailed ? 'Failed' : 'Complete', status: 'True' }]
    this.#store.patch(targetOf(JOBS, name), { status: { conditions } }, 'status')
  }

  /** Returns undefined while the Job's pod waits for the volume. */
  #resultOf(job: string): BackupMessage | undefined {
    if (this.isFileDamaged) {
      const cause = { detail: 'the file is damaged', cure: 'take another backup', retryable: false }
      return { result: 'failed', code: 'BACKUP_DAMAGED', ...cause }
    }
    const isArchive = this.commands.get(job)!.startsWith('archive')
    const revision = this.raisesRevision ? 2e14 : STATE.revision
    const made = { clusterId: RESTORED_ID, memberId: '', revision, durationMs: 1 }
    const restored = { result: 'restored', ...made, source: isArchive ? POINT : STATE } as const
    if (job.endsWith('-check')) {
      const raises = this.raisesRevision && ({ raisesRevision: true } as const)
      const verified = { result: 'verified', ...STATE, ...raises, durationMs: 1 } as const
      return this.checkResult ?? (isArchive ? restored : verified)
    }
    const isBound = this.#kubernetes
      .claims()
      .some((claim) => (claim as unknown as Claim).status?.phase === 'Bound')
    const volume = isBound ? this.#members.volumeOf('demo-0') : undefined
    if (volume === undefined) return undefined
    const { clusterId } = volume
    if (clusterId !== undefined) return { result: 'skipped', reason: 'HasData', clusterId }
    Object.assign(volume, { isRestored: true, clusterId: RESTORED_ID })
    this.restoredCount += 1
    return restored
  }
}

export function targetOf(collection: string, name: string): Target {
  return { collection, namespace: KEY.namespace, name }
}

export function lacksFirstBase(store: FakeApiStore): boolean {
  const { spec, status } = (store.find(CLUSTER) ?? {}) as Partial<RaftCluster>
  const isPromised = spec?.backup?.archive?.restoreOnCreate === true && spec.bootstrap === undefined
  return isPromised && status?.archive?.window === undefined
}
