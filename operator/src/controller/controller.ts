// The controller runtime. Informers fill caches, changes are queued as RaftCluster keys, and each
// worker reconciles one key at a time, never the same as another. A process that is not the leader
// keeps its caches warm too, but starts no workers.

import { invariant } from '../../../lib/assert.ts'
import type { Clock, Timers } from '../../../lib/clock.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import { type Prng, randomId } from '../../../lib/prng.ts'
import type { KubeObject, ObjectKey, ResourceType } from '../api/kube-object.ts'
import { CallTimeout } from '../call-timeout.ts'
import { isKubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import type { CacheSet, ObjectCache } from './cache.ts'
import { Informer, type InformerObserver, type InformerTimes } from './informer.ts'
import { type Delta, ObjectStore } from './object-store.ts'
import type { Reconciler, ReconcileResult } from './reconciler.ts'
import { WorkQueue, type WorkQueueObserver } from './work-queue.ts'

const WORKERS_DEFAULT = 4
/** A reconcile is aborted after this time. Each of its requests has a much shorter deadline. */
const RECONCILE_MS_MAX = 60_000
const RESYNC_MS = 10 * 60_000
/** The delay before retrying a cluster whose namespace cannot be read completely. */
const INCOMPLETE_MS = 2000

/** A type that is watched. */
export interface WatchSpec {
  readonly type: ResourceType
  readonly labelSelector?: string | undefined
  /** Returns the cluster to which an object belongs, or undefined if it belongs to none. */
  readonly clusterOf: (object: KubeObject) => ObjectKey | undefined
  /** Filters the updates that trigger a reconcile. By default, all do. */
  readonly isRelevant?: ((before: KubeObject, object: KubeObject) => boolean) | undefined
  /** Reduces an object to what is cached. By default, only `managedFields` is dropped. */
  readonly lean?: ((object: KubeObject) => KubeObject) | undefined
}

export interface ControllerObserver {
  readonly queue: WorkQueueObserver
  informer(kind: string): InformerObserver
  reconciled(result: ReconcileResult['kind'] | 'error', durationMs: number): void
}

interface ControllerOptions {
  readonly api: KubeApi
  readonly watches: readonly WatchSpec[]
  /** If undefined, all namespaces are watched. */
  readonly namespaces?: readonly string[] | undefined
  readonly indexedLabels: readonly string[]
  readonly clock: Clock
  readonly timers: Timers
  readonly prng: Prng
  readonly log: Logger
  readonly observer: ControllerObserver
  readonly workerCount?: number | undefined
  readonly reconcileMsMax?: number | undefined
  readonly informerTimes?: InformerTimes | undefined
  /** Called for each cluster that a change of a watched object wakes. */
  readonly onChange?: ((key: ObjectKey) => void) | undefined
}

export class Controller {
  readonly queue: WorkQueue
  readonly #options: ControllerOptions
  readonly #stores = new Map<ResourceType, ObjectStore>()
  readonly #informers: Informer[] = []
  /** The start times of the running reconciles, by key. */
  readonly #running = new Map<string, number>()
  /** The last failure of each key, so that a repeated failure is logged only once. */
  readonly #lastFailures = new Map<string, string>()

  constructor(options: ControllerOptions) {
    const { clock, timers, prng, observer } = options
    this.#options = options
    this.queue = new WorkQueue({ clock, timers, prng, observer: observer.queue })
    for (const watch of options.watches) this.#addWatch(watch)
  }

  get caches(): CacheSet {
    return {
      of: (type: ResourceType): ObjectCache => {
        const store = this.#stores.get(type)
        invariant(store !== undefined, 'type is not watched', { kind: type.kind })
        return store
      },
    }
  }

  /** True if every cache has completed its first list. */
  get hasSynced(): boolean {
    return this.#informers.every(({ hasSynced }) => hasSynced)
  }

  /**
   * True if workers may start: every cache is complete, except in namespaces that this process may
   * not read. Clusters in those namespaces wait for the permission, but the others need not.
   */
  get isUsable(): boolean {
    return this.#informers.every(isAsCompleteAsAllowed)
  }

  /** True if every cache has either completed its first list or failed. */
  get hasTried(): boolean {
    return this.#informers.every(({ hasTried }) => hasTried)
  }

  /** Describes what the incomplete caches are waiting for. */
  get obstacles(): readonly string[] {
    return this.#informers.flatMap(({ obstacle }) => obstacle ?? [])
  }

  /** The age of the oldest running reconcile, or 0 if there is none. */
  get oldestReconcileMs(): number {
    const nowMs = this.#options.clock.monotonicMs()
    return Math.max(0, ...[...this.#running.values()].map((startMs) => nowMs - startMs))
  }

  /** Queues a reconcile of the cluster. */
  enqueue(key: ObjectKey): void {
    this.queue.add(`${key.namespace}/${key.name}`)
  }

  /** Keeps the caches up to date until `signal` is aborted. */
  async runCaches(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#informers.map((informer) => informer.run(signal)))
  }

  /**
   * Reconciles until `signal` is aborted, and resolves once no reconcile is running. Call this when
   * the caches are usable and this process is the leader.
   */
  async runWorkers(reconciler: Reconciler, signal: AbortSignal): Promise<void> {
    invariant(this.isUsable, 'workers would start on caches that are not complete')
    const { workerCount = WORKERS_DEFAULT } = this.#options
    const onAbort = () => void this.queue.shutDown()
    signal.addEventListener('abort', onAbort, { once: true })
    if (signal.aborted) onAbort()
    await Promise.all(Array.from({ length: workerCount }, () => this.#work(reconciler, signal)))
  }

  #addWatch(watch: WatchSpec): void {
    const { api, namespaces, indexedLabels, clock, timers, prng, log, observer, informerTimes } =
      this.#options
    const own: Informer[] = []
    const store = new ObjectStore({
      indexedLabels,
      hasSynced: () => own.some(({ hasSynced }) => hasSynced) && own.every(isAsCompleteAsAllowed),
    })
    for (const namespace of namespaces ?? [undefined]) {
      own.push(
        new Informer({
          api,
          type: watch.type,
          store,
          namespace,
          labelSelector: watch.labelSelector,
          lean: watch.lean,
          clock,
          timers,
          prng,
          log,
          observer: observer.informer(watch.type.kind),
          times: informerTimes,
          onDelta: (delta) => this.#enqueueOwner(watch, delta),
        }),
      )
    }
    this.#stores.set(watch.type, store)
    this.#informers.push(...own)
  }

  #enqueueOwner({ clusterOf, isRelevant }: WatchSpec, delta: Delta): void {
    const objects = [
      ...('before' in delta ? [delta.before] : []),
      ...('object' in delta ? [delta.object] : []),
    ]
    if (delta.kind === 'updated' && isRelevant?.(delta.before, delta.object) === false) return
    // An object that moved from one cluster to another wakes both; usually they are the same.
    const keys = objects.flatMap((object) => clusterOf(object) ?? [])
    const distinct = new Map(keys.map((key) => [`${key.namespace}/${key.name}`, key]))
    for (const key of distinct.values()) {
      this.enqueue(key)
      this.#options.onChange?.(key)
    }
  }

  async #work(reconciler: Reconciler, signal: AbortSignal): Promise<void> {
    for (;;) {
      const key = await this.queue.get()
      if (key === undefined) return
      try {
        if (this.#isComplete(key)) await this.#reconcile(key, reconciler, signal)
        else this.queue.addAfter(key, INCOMPLETE_MS)
      } finally {
        this.queue.done(key)
      }
    }
  }

  /** True if all caches are complete for the cluster's namespace. */
  #isComplete(key: string): boolean {
    return this.#informers.every(
      ({ hasSynced, namespace }) =>
        hasSynced || (namespace !== undefined && !key.startsWith(`${namespace}/`)),
    )
  }

  async #reconcile(key: string, reconciler: Reconciler, signal: AbortSignal): Promise<void> {
    const { clock, timers, observer, reconcileMsMax = RECONCILE_MS_MAX } = this.#options
    const startMs = clock.monotonicMs()
    const [namespace = '', name = ''] = key.split('/')
    const reconcileId = randomId()
    this.#running.set(key, startMs)
    const timeout = new CallTimeout({ timers, timeoutMs: reconcileMsMax, signal })
    let result: ReconcileResult | { readonly kind: 'error'; readonly cause: unknown }
    try {
      result = await reconciler.reconcile(
        { namespace, name },
        { signal: timeout.signal, reconcileId },
      )
    } catch (cause) {
      result = { kind: 'error', cause }
    } finally {
      timeout.cancel()
      this.#running.delete(key)
    }
    observer.reconciled(result.kind, clock.monotonicMs() - startMs)
    // After an abort nothing is requeued, because the next leader reconciles every cluster anyway.
    if (!signal.aborted) this.#schedule(key, result)
  }

  #schedule(
    key: string,
    result: ReconcileResult | { readonly kind: 'error'; readonly cause: unknown },
  ): void {
    const { prng } = this.#options
    if (result.kind === 'retry' || result.kind === 'error') {
      const cause = result.cause
      const requestedMs = isKubeError(cause) ? (cause.retryAfterMs ?? 0) : 0
      const retryInMs = this.queue.addRateLimited(key, requestedMs)
      this.#logFailure(key, { result, retryInMs })
      return
    }
    this.queue.forget(key)
    if (this.#lastFailures.delete(key)) {
      this.#options.log.info({ cluster: key }, 'reconciled again')
    }
    // The jitter spreads out clusters that were reconciled together, as all are after a restart.
    const afterMs = result.kind === 'wait' ? result.afterMs : RESYNC_MS
    this.queue.addAfter(key, afterMs * (1 + prng.next(1000) / 10_000))
  }

  #logFailure(
    key: string,
    failure: {
      readonly result: {
        readonly kind: 'retry' | 'error'
        readonly cause?: unknown
        readonly reason?: string
      }
      readonly retryInMs: number
    },
  ): void {
    const { result, retryInMs } = failure
    const { cause, reason } = result
    const code = isKubeError(cause) ? cause.code : cause instanceof Error ? cause.name : ''
    const signature = `${reason ?? ''} ${code}`
    const fields = { err: cause, cluster: key, reason, retryInMs }
    if (this.#lastFailures.get(key) === signature) {
      this.#options.log.debug(fields, 'reconcile failed again')
      return
    }
    this.#lastFailures.set(key, signature)
    // An API error is handled by retrying. Anything else is a bug that needs attention.
    const isBug = result.kind === 'error' && !isKubeError(cause)
    if (isBug) this.#options.log.error(fields, 'reconcile failed')
    else this.#options.log.warn(fields, 'reconcile failed')
  }
}

function isAsCompleteAsAllowed({ hasSynced, isForbidden, namespace }: Informer): boolean {
  return hasSynced || (isForbidden && namespace !== undefined)
}

/**
 * Maps an object to the cluster that its label names. All of a cluster's objects carry that label.
 */
export function clusterOfLabel(label: string): (object: KubeObject) => ObjectKey | undefined {
  return ({ metadata: { namespace = '', labels = {} } }) => {
    const name = labels[label]
    return name === undefined || name === '' ? undefined : { namespace, name }
  }
}

/**
 * Filters updates of the operator's own resources. One that changes only the status was made by the
 * operator itself.
 */
export function isMoreThanStatus(before: KubeObject, object: KubeObject): boolean {
  return relevantText(before) !== relevantText(object)
}

function relevantText({ metadata, ...object }: KubeObject): string {
  const { generation, deletionTimestamp, labels, annotations, finalizers, ownerReferences } =
    metadata
  const kept = { generation, deletionTimestamp, labels, annotations, finalizers, ownerReferences }
  return JSON.stringify([kept, object['spec']])
}
