// Observes a cluster's PodMonitor and PrometheusRule, and whether they can exist at all: their CRDs
// belong to the Prometheus operator, which may be installed or removed, and the operator may lack
// permissions for them. A cluster never waits for its monitoring. Reads are cached for minutes, and
// a failed read or write is reported instead of failing the reconcile. This module only reads.

import type { Clock } from '../../../lib/clock.ts'
import { conditionOf } from '../api/conditions.ts'
import type { ResourceType } from '../api/kube-object.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { POD_MONITORS, PROMETHEUS_RULES } from '../api/resource-types.ts'
import { isKubeError, serverMessageOf } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import type { MonitorFacts, MonitorsObserved } from './observed.ts'

/** A deletion or change by another writer is reverted within this time. */
const READ_AGAIN_MS = 5 * 60_000
/**
 * How long a missing kind or permission is cached for all clusters, so that hundreds of them do not
 * each repeat the request.
 */
const MISSING_AGAIN_MS = 10_000
/**
 * The delay before retrying a rejected request, for example one that hit an unavailable webhook.
 */
const TRY_AGAIN_MS = 60_000

type Problem = NonNullable<MonitorFacts['problem']>
/** The live object, or why none can exist. */
type Found = Pick<MonitorFacts, 'live' | 'problem'>

interface Missing {
  readonly problem: Problem
  readonly atMs: number
}

interface Refused {
  readonly message: string
  readonly atMs: number
  readonly generation: number
  /** Set if even the read failed. It holds the result of the last successful read. */
  readonly unread?: Found
}

interface CacheEntry {
  readonly atMs: number
  readonly generation: number
  readonly found: Found
}

export class Monitors {
  readonly #options: { readonly api: KubeApi; readonly clock: Clock }
  /** Keyed by the UID of the RaftCluster and the kind. */
  readonly #cache = new Map<string, CacheEntry>()
  /** Keyed by the UID of the RaftCluster and the kind. */
  readonly #refused = new Map<string, Refused>()
  /** Keyed by kind, or by namespace and kind. */
  readonly #missing = new Map<string, Missing>()

  constructor(options: { readonly api: KubeApi; readonly clock: Clock }) {
    this.#options = options
  }

  /** Returns undefined for a cluster that neither has nor requests monitors. */
  async observe(cluster: RaftCluster, signal: AbortSignal): Promise<MonitorsObserved | undefined> {
    const { podMonitor, prometheusRule } = cluster.spec.monitoring
    const isWanted = podMonitor.enabled || prometheusRule.enabled
    const hasCondition = conditionOf(cluster.status.conditions, 'MonitoringReady') !== undefined
    if (!isWanted && !hasCondition) {
      this.forget(cluster.metadata.uid)
      return undefined
    }
    return {
      podMonitor: await this.#factsOf(cluster, POD_MONITORS, signal),
      prometheusRule: await this.#factsOf(cluster, PROMETHEUS_RULES, signal),
    }
  }

  /** Call this when the cluster is gone or has no monitors. */
  forget(uid: string): void {
    for (const type of [POD_MONITORS, PROMETHEUS_RULES]) {
      this.#cache.delete(entryOf(uid, type))
      this.#refused.delete(entryOf(uid, type))
    }
  }

  /** Drops the cached copy after the object was written or deleted, or after a write conflict. */
  written({ metadata: { uid } }: RaftCluster, type: ResourceType): void {
    this.#cache.delete(entryOf(uid, type))
    this.#refused.delete(entryOf(uid, type))
  }

  /** Records a rejected write. It is reported, and retried later or as soon as the spec changes. */
  refused(
    { metadata: { uid, generation } }: RaftCluster,
    type: ResourceType,
    message: string,
  ): void {
    const atMs = this.#options.clock.monotonicMs()
    this.#refused.set(entryOf(uid, type), { message, atMs, generation })
  }

  async #factsOf(
    cluster: RaftCluster,
    type: ResourceType,
    signal: AbortSignal,
  ): Promise<MonitorFacts> {
    const found = await this.#find(cluster, type, signal)
    const { uid, generation } = cluster.metadata
    const refused = this.#refused.get(entryOf(uid, type))
    if (refused === undefined || refused.generation !== generation) return found
    const isRecent = this.#isWithin(TRY_AGAIN_MS, refused.atMs)
    return { ...found, refusal: { message: refused.message, isRecent } }
  }

  async #find(cluster: RaftCluster, type: ResourceType, signal: AbortSignal): Promise<Found> {
    const { uid, namespace, generation } = cluster.metadata
    const problem = this.#missingOf(type.kind) ?? this.#missingOf(entryOf(namespace, type))
    if (problem !== undefined) return { problem }
    const entry = entryOf(uid, type)
    const [known, refused] = [this.#cache.get(entry), this.#refused.get(entry)]
    if (known?.generation === generation && this.#isWithin(READ_AGAIN_MS, known.atMs)) {
      return known.found
    }
    if (refused?.unread !== undefined && refused.generation === generation) {
      if (this.#isWithin(TRY_AGAIN_MS, refused.atMs)) return refused.unread
    }
    const atMs = this.#options.clock.monotonicMs()
    try {
      const found = await this.#read(cluster, type, signal)
      this.#cache.set(entry, { atMs, generation, found })
      if (refused?.unread !== undefined) this.#refused.delete(entry)
      return found
    } catch (error) {
      this.#cache.delete(entry)
      if (isKubeError(error, 'notFound')) return this.#recordMissing(type.kind, 'NotInstalled')
      if (isKubeError(error, 'forbidden')) {
        return this.#recordMissing(entryOf(namespace, type), 'Forbidden')
      }
      if (!isKubeError(error) || error.code === 'aborted') throw error
      const unread = known?.found ?? refused?.unread ?? {}
      this.#refused.set(entry, { message: serverMessageOf(error), atMs, generation, unread })
      return unread
    }
  }

  async #read(
    { metadata: { namespace, name } }: RaftCluster,
    type: ResourceType,
    signal: AbortSignal,
  ): Promise<Found> {
    const { api } = this.#options
    const live = await api.get(type, { namespace, name }, { signal })
    if (live !== undefined) return { live }
    // Either the object or its kind is missing, and only a list request can tell which.
    await api.list(type, { namespace, limit: 1, signal })
    return {}
  }

  #missingOf(entry: string): Problem | undefined {
    const known = this.#missing.get(entry)
    return known !== undefined && this.#isWithin(MISSING_AGAIN_MS, known.atMs)
      ? known.problem
      : undefined
  }

  #recordMissing(entry: string, problem: Problem): Found {
    for (const [other, { atMs }] of this.#missing) {
      if (!this.#isWithin(MISSING_AGAIN_MS, atMs)) this.#missing.delete(other)
    }
    this.#missing.set(entry, { problem, atMs: this.#options.clock.monotonicMs() })
    return { problem }
  }

  #isWithin(spanMs: number, sinceMs: number): boolean {
    return this.#options.clock.monotonicMs() - sinceMs < spanMs
  }
}

function entryOf(of: string, { kind }: ResourceType): string {
  return `${of}/${kind}`
}
