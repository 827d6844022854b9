// Reconciles one RaftCluster: observe, plan, write the status, and execute the plan. The status is
// written first, because latched decisions must be stored before they take effect. It is also
// written on every exit path that can write.

import { backoffLimitMs } from '../../../lib/backoff.ts'
import { defined } from '../../../lib/defined.ts'
import type { Clock, Timers } from '../../../lib/clock.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import { conditionOf } from '../api/conditions.ts'
import { CLIENTS_TITLE } from '../api/clients.ts'
import type { ObjectKey, ResourceType } from '../api/kube-object.ts'
import { MANAGED_BY_LABEL } from '../api/labels.ts'
import { memberBaseUrl } from '../api/member-url.ts'
import { manualLinkFor } from '../api/manual-links.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import type { RaftClusterStatus } from '../api/crd-types.gen.ts'
import {
  CERTIFICATES,
  DEPLOYMENTS,
  POD_MONITORS,
  PROMETHEUS_RULES,
  RAFT_CLUSTERS,
} from '../api/resource-types.ts'
import { readRaftCluster } from '../api/validate.ts'
import type { CacheSet } from '../controller/cache.ts'
import type { ReconcileContext, Reconciler, ReconcileResult } from '../controller/reconciler.ts'
import {
  isKubeError,
  isNamespaceTerminating,
  isRefusal,
  type KubeError,
  serverMessageOf,
} from '../kube/errors.ts'
import type { EventRecorder } from '../kube/event-recorder.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import type {
  ArchiverClient,
  AuthCaller,
  ClientPodClient,
  MemberClient,
  MembershipCaller,
  MemberStreams,
} from '../member-client/member-client.ts'
import type { MemberTrust } from '../member-client/trust.ts'
import type { RenderOptions } from '../resources/render.ts'
import {
  type Action,
  type AuthAction,
  describeAction,
  heldBy,
  type Plan,
  type PlannedEvent,
  type UserSecretAction,
} from './actions.ts'
import { AppliedObjects } from './applied.ts'
import { Archivers } from './archivers.ts'
import { AuthManager } from './auth-manager.ts'
import { Certificates } from './certificates.ts'
import { changeMembership } from './change-membership.ts'
import { ClientPods } from './client-pods.ts'
import { ClientSecrets } from './client-secret.ts'
import { execute } from './execute.ts'
import { needsFreshReads, observe, observeCluster, type ObserveOptions } from './observe.ts'
import { isLeftBehind } from './left-behind.ts'
import { Monitors } from './monitors.ts'
import type { Observed, Refusal, Rejection } from './observed.ts'
import type { ReconcileObserver } from './reconcile-observer.ts'
import { plan } from './plan.ts'
import { describeRefusal } from './refusals.ts'
import { MemberStatusCache } from './member-status-cache.ts'
import { authEvents } from './steps/auth.ts'
import { recordWrite, statusToWrite, type WrittenStatus } from './status-renewal.ts'
import { writeStatus } from './write-status.ts'
import { Topology } from './topology.ts'
import { UserSecrets } from './user-secrets.ts'

/** The delay after a write conflict. The watch delivers the newer object within this time. */
const CONFLICT_WAIT_MS = 250
/** The delay before retrying a change that a member rejected. */
const REFUSED_WAIT_MS = 2000
/**
 * Plans leave out a write that the API server rejected for this long. There is no jitter, because
 * this starts no timer: the work queue decides when the next reconcile runs.
 */
const HELD = { baseMs: 5000, maxMs: 5 * 60_000 }

interface ClusterReconcilerOptions {
  readonly api: KubeApi
  readonly caches: CacheSet
  readonly members: MemberClient
  readonly membership: MembershipCaller
  readonly auth: AuthCaller
  readonly archivers: ArchiverClient
  readonly clientPods: ClientPodClient
  readonly streams: MemberStreams
  readonly recorder: EventRecorder
  /** Holds the credentials that the clients above use. */
  readonly trust: Pick<MemberTrust, 'use'>
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Logger
  readonly render: RenderOptions
  /** Receives what happens, for the metrics. */
  readonly counts: ReconcileObserver
  /** True if the operator may read nodes and PersistentVolumes. */
  readonly readsNodes: boolean
}

/**
 * The state kept for a cluster between reconciles. None of it is essential: after a restart, the
 * operator observes again.
 */
interface ClusterMemory {
  readonly uid: string
  /**
   * The RaftCluster that this process last wrote, and the version that it replaced, which the cache
   * may still show.
   */
  written?: { readonly over: string | undefined; readonly cluster: RaftCluster }
  lastStatus?: WrittenStatus
  rejection?: Rejection & {
    readonly generation: number
    /** The number of attempts so far, and the time until which the write is held back. */
    readonly tries: number
    readonly heldUntilMs: number
  }
  /** A member's rejection of the last membership change. */
  refusal?: Refusal
  /** When a reconcile first reported the current election. */
  electingSinceMs?: number
  /** The last leader and its term. */
  leader?: string
}

export class ClusterReconciler implements Reconciler {
  readonly #options: ClusterReconcilerOptions
  readonly #observing: ObserveOptions
  readonly #statusCache: MemberStatusCache
  readonly #certificates: Certificates
  readonly #auth: AuthManager
  readonly #monitors: Monitors
  readonly #applied: AppliedObjects
  readonly #memories = new Map<string, ClusterMemory>()

  constructor(options: ClusterReconcilerOptions) {
    const { api, caches, clock, timers, members, render, trust, readsNodes } = options
    this.#options = options
    this.#statusCache = new MemberStatusCache({ client: members, clock, timers })
    this.#certificates = new Certificates({ api, clock })
    this.#auth = new AuthManager({ api, clock, caller: options.auth })
    this.#monitors = new Monitors({ api, clock })
    this.#applied = new AppliedObjects(clock)
    this.#observing = {
      api,
      caches,
      clock,
      render,
      ...(readsNodes && { topology: new Topology({ api, clock }) }),
      statusCache: this.#statusCache,
      certificates: this.#certificates,
      auth: this.#auth,
      monitors: this.#monitors,
      archivers: new Archivers(options.archivers, clock),
      clientPods: new ClientPods({ api, caches, clock, client: options.clientPods }),
      clientSecrets: new ClientSecrets({ api, clock, caller: options.auth }),
      userSecrets: new UserSecrets({ api, clock }),
      trust,
    }
  }

  async reconcile(key: ObjectKey, context: ReconcileContext): Promise<ReconcileResult> {
    const { signal } = context
    const found = await observeCluster(key, this.#observing, signal)
    if (found === undefined) {
      this.#forget(key)
      return { kind: 'done' }
    }
    const memory = this.#memoryOf(key, found)
    const cluster = newest(found, memory)
    const nowMs = this.#options.clock.monotonicMs()
    const rejection = rejectionFor(memory, cluster, nowMs)
    const electingSeconds =
      memory.electingSinceMs === undefined ? undefined : (nowMs - memory.electingSinceMs) / 1000
    const state = { signal, rejection, refusal: memory.refusal, electingSeconds }
    try {
      const applied = this.#applied.of(cluster.metadata.uid)
      const look = async (bypassCache: boolean) => {
        const seen = await observe(cluster, this.#observing, { ...state, bypassCache })
        const observed = { ...seen, applied }
        this.#follow(observed)
        return { observed, planned: plan(observed) }
      }
      const first = await look(false)
      // The caches may show the pods as they were before an operation, or before they started.
      const isDoubtful =
        !needsFreshReads(cluster) &&
        (first.planned.events.some(({ reason }) => reason === 'QuorumLost') ||
          first.planned.actions.some(({ type }) => type === 'replacePod'))
      const { observed, planned } = isDoubtful ? await look(true) : first
      const quorum = conditionOf(planned.status.conditions, 'QuorumAvailable')?.reason
      if (quorum === 'Electing') memory.electingSinceMs ??= this.#options.clock.monotonicMs()
      else if (quorum === 'Available') delete memory.electingSinceMs
      this.#count(key, planned, memory)
      return await this.#executePlan(planned, observed, memory, context)
    } catch (error) {
      const { api } = this.#options
      if (!(await isLeftBehind(error, cluster, { api, signal })))
        return this.#failed(error, cluster)
      await execute({ type: 'removeFinalizer' }, { api, cluster, applied: this.#applied, signal })
      this.#logFor(cluster, context.reconcileId).info('let go with its namespace')
      return { kind: 'done' }
    }
  }

  async #executePlan(
    planned: Plan,
    observed: Observed,
    memory: ClusterMemory,
    context: ReconcileContext,
  ): Promise<ReconcileResult> {
    const { signal, reconcileId } = context
    const cluster = await this.#writeStatus(observed.cluster, planned.status, memory, signal)
    this.#emitEvents(observed, planned.events)
    const log = this.#logFor(cluster, reconcileId)
    if (planned.actions.some(needsCurrentCluster) && !(await this.#isCurrent(cluster, signal))) {
      return { kind: 'wait', afterMs: CONFLICT_WAIT_MS, reason: 'Outdated' }
    }
    let isRefused = false
    for (const action of planned.actions) {
      if (isRefused && !isIndependentOfMembers(action)) continue
      try {
        if (isForUsers(action)) {
          await this.#changeUsers(action, { observed, cluster, memory, signal }, log)
          continue
        }
        if (action.type === 'changeMembership' || action.type === 'changeAuth') {
          const refusal = await this.#requestChange(action, { observed, cluster, memory, signal })
          log.info({ action: describeAction(action), refusal }, 'asked a member')
          isRefused = refusal !== undefined
          continue
        }
        const events = await this.#write(action, cluster, signal)
        this.#forgetWritten(action, cluster)
        log.info({ action: describeAction(action) }, 'carried out')
        this.#emitEvents(observed, events)
      } catch (error) {
        if (isKubeError(error) && this.#handleMonitorError(action, error, cluster, log)) continue
        if (!isKubeError(error) || !isRefusal(error)) throw error
        log.warn({ err: error, action: describeAction(action) }, 'refused')
        if (isForArchiver(action)) {
          // The cluster is ready without its archiver, so only ArchiveHealthy reports this.
          this.#observing.archivers.refused(cluster, describeRefusal(action, error))
          continue
        }
        return await this.#rejected(action, error, { observed, cluster, memory, context })
      }
    }
    if (isRefused) return { kind: 'wait', afterMs: REFUSED_WAIT_MS, reason: 'Refused' }
    const { next } = planned
    await this.#accepted({ observed, cluster, memory, signal, isOver: next.kind === 'done' })
    if (next.kind === 'done') return { kind: 'done' }
    return { kind: 'wait', afterMs: next.seconds * 1000, reason: next.reason }
  }

  /** Returns the events to emit. Throws a KubeError if the write fails. */
  async #write(
    action: Exclude<Action, MemberAction | UserSecretAction>,
    cluster: RaftCluster,
    signal: AbortSignal,
  ): Promise<readonly PlannedEvent[]> {
    if (action.type === 'writeCertificate') {
      return await this.#certificates.write(action, cluster, signal)
    }
    if (action.type === 'recordAuth') {
      await this.#auth.record(action, cluster, signal)
      return []
    }
    if (action.type === 'writeClientSecret') {
      await this.#observing.clientSecrets.write(action, cluster, signal)
      return []
    }
    const { api } = this.#options
    return await execute(action, { api, cluster, applied: this.#applied, signal })
  }

  /** Drops the cached copy of what was just written. */
  #forgetWritten(action: Action, cluster: RaftCluster): void {
    if (action.type === 'setOwner') {
      this.#auth.invalidate(cluster.metadata.uid)
      this.#observing.userSecrets.forget(cluster.metadata.uid)
      this.#certificates.invalidate(cluster.metadata.uid)
      if (MONITORS.has(action.resource)) this.#monitors.written(cluster, action.resource)
    }
    if (action.type !== 'apply' && action.type !== 'deleteChild') return
    if (isForArchiver(action)) this.#observing.archivers.written(cluster)
    if (action.resource === CERTIFICATES) this.#certificates.invalidate(cluster.metadata.uid)
    if (MONITORS.has(action.resource)) this.#monitors.written(cluster, action.resource)
  }

  /**
   * Handles a failed write of a monitoring object, and returns whether it was one. The cluster
   * never waits for its monitoring, so the error is reported and the reconcile continues.
   */
  #handleMonitorError(action: Action, err: KubeError, cluster: RaftCluster, log: Logger): boolean {
    if (action.type !== 'apply' && action.type !== 'deleteChild') return false
    if (!MONITORS.has(action.resource) || isKubeError(err, 'aborted', 'notLeading')) return false
    // Another writer changed the object first, so it is read again.
    if (isKubeError(err, 'conflict')) this.#monitors.written(cluster, action.resource)
    else {
      this.#monitors.refused(cluster, action.resource, serverMessageOf(err))
      log.warn(
        { err, action: describeAction(action) },
        'optional resource was rejected, continuing without it',
      )
    }
    return true
  }

  /** A refusal shows in UsersReady, and holds up nothing else. */
  async #changeUsers(action: UsersAction, state: ReconcileState, log: Logger): Promise<void> {
    const refusal =
      action.type === 'changeAuth'
        ? await this.#requestChange(action, state)
        : await this.#observing.userSecrets.write(action, state.cluster, state.signal)
    log.info({ action: describeAction(action), refusal }, 'changed users')
  }

  /** Returns undefined on success, and otherwise why the request failed. */
  async #requestChange(
    action: MemberAction,
    { observed, cluster, memory, signal }: ReconcileState,
  ): Promise<string | undefined> {
    const credentials = this.#observing.clientSecrets.credentialsOf(cluster.metadata.uid)
    if (action.type === 'changeAuth') {
      const clients = credentials?.passwords
      const failure = await this.#auth.change(action, cluster, { clients, signal })
      const occasion = String(observed.auth?.report?.revision)
      if (failure === undefined) this.#emitEvents(observed, authEvents(action, occasion))
      return failure
    }
    const { membership: caller } = this.#options
    const token = action.isClient === true ? credentials?.token : undefined
    const { events, refusal } = await changeMembership(action, { caller, token, signal })
    this.#emitEvents(observed, events)
    if (refusal === undefined) delete memory.refusal
    else memory.refusal = { what: describeAction(action), message: refusal }
    return refusal
  }

  /**
   * True if the RaftCluster is still the one being reconciled. The cache may not show yet that it
   * was deleted or recreated.
   */
  async #isCurrent({ metadata }: RaftCluster, signal: AbortSignal): Promise<boolean> {
    const { name, namespace, uid, resourceVersion } = metadata
    const now = await this.#options.api.get(RAFT_CLUSTERS, { namespace, name }, { signal })
    return now?.metadata.uid === uid && now.metadata.resourceVersion === resourceVersion
  }

  /**
   * Handles a write that the API server rejected. The error is reported in the status, and the
   * write is retried with backoff. Meanwhile a cluster that has formed continues with all work that
   * does not need it.
   */
  async #rejected(
    action: Action,
    error: KubeError,
    state: Omit<ReconcileState, 'signal'> & { readonly context: ReconcileContext },
  ): Promise<ReconcileResult> {
    const { observed, cluster, memory, context } = state
    // A terminating namespace accepts no new objects, and the RaftCluster is deleted with it.
    if (isNamespaceTerminating(error)) {
      return { kind: 'wait', afterMs: 5000, reason: 'NamespaceTerminating' }
    }
    const isDeleting = cluster.metadata.deletionTimestamp !== undefined
    const canGoOn = cluster.status.clusterId !== undefined && !isDeleting
    const before = observed.rejection?.held ?? []
    const held = canGoOn ? heldBy(action) : undefined
    // A plan that contains the action although it is held would otherwise recurse forever.
    const title = held !== undefined && before.includes(held) ? undefined : held
    const { generation } = cluster.metadata
    const tries = memory.rejection?.generation === generation ? memory.rejection.tries + 1 : 1
    const heldMs = backoffLimitMs(tries, HELD)
    const first = before.length > 0 ? observed.rejection : undefined
    const rejection = {
      what: first?.what ?? describeAction(action),
      message: first?.message ?? describeRefusal(action, error),
      ...(title === undefined ? {} : { held: [...before, title] }),
    }
    const heldUntilMs = this.#options.clock.monotonicMs() + heldMs
    memory.rejection = { ...rejection, generation, tries, heldUntilMs }
    const found = { ...observed, cluster, rejection }
    const second = plan(found)
    if (title !== undefined) return await this.#executePlan(second, found, memory, context)
    await this.#writeStatus(cluster, second.status, memory, context.signal)
    this.#emitEvents(observed, second.events)
    // A removed user must lose its access, even while this rejection blocks all other work.
    const log = this.#logFor(cluster, context.reconcileId)
    for (const ofUsers of second.actions.filter(isForUsers)) {
      await this.#changeUsers(ofUsers, { ...state, signal: context.signal }, log)
    }
    return { kind: 'retry', reason: 'Rejected', cause: error }
  }

  /** Clears an earlier rejection after all actions have succeeded. */
  async #accepted(state: ReconcileState & { readonly isOver: boolean }): Promise<void> {
    const { observed, cluster, memory, signal, isOver } = state
    if (memory.rejection === undefined || observed.rejection?.held !== undefined) return
    delete memory.rejection
    if (isOver) return
    const { rejection: _, ...rest } = observed
    const second = plan({ ...rest, cluster })
    await this.#writeStatus(cluster, second.status, memory, signal)
    this.#emitEvents(observed, second.events)
  }

  /**
   * Writes the status only if it has changed or needs renewal, and only over the version from which
   * it was derived.
   */
  async #writeStatus(
    cluster: RaftCluster,
    status: RaftClusterStatus,
    memory: ClusterMemory,
    signal: AbortSignal,
  ): Promise<RaftCluster> {
    const { api, clock } = this.#options
    const next = statusToWrite(cluster, status, { lastStatus: memory.lastStatus, clock })
    if (next === undefined) return cluster
    const { name, namespace, resourceVersion } = cluster.metadata
    const written = readRaftCluster(await writeStatus(cluster, next, { api, signal }))
    if (written === undefined) return cluster
    memory.written = { over: resourceVersion, cluster: written }
    memory.lastStatus = recordWrite(next, written, { lastStatus: memory.lastStatus, clock })
    this.#options.counts.written({ namespace, name }, cluster.status, status)
    return written
  }

  #count(key: ObjectKey, { status, denied }: Plan, memory: ClusterMemory): void {
    const { counts } = this.#options
    if (denied !== undefined) counts.denied(denied)
    if (status.leader === undefined) return
    const leader = `${status.leader.name} in ${status.leader.term}`
    counts.led(key, { isChange: memory.leader !== undefined && memory.leader !== leader })
    memory.leader = leader
  }

  #failed(error: unknown, cluster: RaftCluster): ReconcileResult {
    if (isKubeError(error, 'conflict', 'alreadyExists')) {
      return { kind: 'wait', afterMs: CONFLICT_WAIT_MS, reason: 'Conflict' }
    }
    if (isKubeError(error, 'notFound')) {
      const { name, namespace } = cluster.metadata
      this.#logFor(cluster).debug({ name, namespace }, 'gone while it was being reconciled')
      return { kind: 'wait', afterMs: CONFLICT_WAIT_MS, reason: 'Gone' }
    }
    throw error
  }

  /** Emits each event on the RaftCluster, and also on the pod if it concerns a member. */
  #emitEvents(observed: Observed, events: readonly PlannedEvent[]): void {
    const { recorder } = this.#options
    // The recorder expects the raw object, whose identifying fields a parsed RaftCluster shares.
    const { apiVersion, kind, metadata } = observed.cluster
    const { namespace } = metadata
    const { docsUrl } = this.#options.render
    for (const { member, occasion = '', ...event } of events) {
      const pointer = docsUrl === undefined ? undefined : manualLinkFor(event.reason, docsUrl)
      const recorded = { ...event, pointer, member: `${member ?? ''}/${occasion}` }
      recorder.record({ ...recorded, regarding: { apiVersion, kind, metadata } })
      const pod = observed.pods.find(({ name }) => name === member)
      if (pod === undefined) continue
      const head = { name: pod.name, namespace, uid: pod.uid }
      recorder.record({ ...recorded, regarding: { apiVersion: 'v1', kind: 'Pod', metadata: head } })
    }
  }

  #follow({ cluster, pods }: Observed): void {
    const { name, namespace } = cluster.metadata
    const members = pods.flatMap((pod) => {
      const baseUrl = memberBaseUrl(pod)
      return baseUrl === undefined ? [] : [{ name: pod.name, baseUrl }]
    })
    this.#options.streams.follow({ namespace, name }, members)
  }

  #memoryOf(key: ObjectKey, cluster: RaftCluster): ClusterMemory {
    const at = `${key.namespace}/${key.name}`
    const known = this.#memories.get(at)
    if (known?.uid === cluster.metadata.uid) return known
    if (known !== undefined) this.#forgetMembers(known.uid)
    this.#options.counts.forget(key)
    const memory: ClusterMemory = { uid: cluster.metadata.uid }
    this.#memories.set(at, memory)
    return memory
  }

  #forget(key: ObjectKey): void {
    const at = `${key.namespace}/${key.name}`
    const known = this.#memories.get(at)
    if (known !== undefined) this.#forgetMembers(known.uid)
    this.#memories.delete(at)
    this.#options.counts.forget(key)
    this.#options.streams.follow(key, [])
  }

  #forgetMembers(uid: string): void {
    this.#statusCache.forget(uid)
    this.#certificates.forget(uid)
    this.#auth.forget(uid)
    this.#monitors.forget(uid)
    this.#observing.archivers.forget(uid)
    this.#observing.clientPods.forget(uid)
    this.#observing.clientSecrets.forget(uid)
    this.#observing.userSecrets.forget(uid)
    this.#observing.topology?.forget(uid)
    this.#applied.forget(uid)
  }

  #logFor({ metadata }: RaftCluster, reconcileId?: string): Logger {
    const { name, namespace } = metadata
    return this.#options.log.child({
      namespace,
      name,
      ...defined({ reconcileId }),
    })
  }
}

/** The actions that are requests to a member. */
type MemberAction = Extract<Action, { type: 'changeMembership' | 'changeAuth' }>

interface ReconcileState {
  readonly observed: Observed
  /** The RaftCluster after the status was written. */
  readonly cluster: RaftCluster
  readonly memory: ClusterMemory
  readonly signal: AbortSignal
}

const MONITORS: ReadonlySet<ResourceType> = new Set([POD_MONITORS, PROMETHEUS_RULES])

type UsersAction =
  UserSecretAction | (AuthAction & { readonly change: { readonly type: 'changeUsers' } })

function isForUsers(action: Action): action is UsersAction {
  if (action.type === 'changeAuth') return action.change.type === 'changeUsers'
  return action.type === 'writeUserSecret' || action.type === 'deleteUserSecret'
}

/** Users, client pods, the archiver and the monitoring are updated even if a member refuses a change. */
function isIndependentOfMembers(action: Action): boolean {
  if (action.type === 'scaleClients' || isForUsers(action)) return true
  return 'title' in action && (action.resource === DEPLOYMENTS || MONITORS.has(action.resource))
}

function isForArchiver(action: Action): boolean {
  return 'title' in action && action.resource === DEPLOYMENTS && action.title !== CLIENTS_TITLE
}

/**
 * Labels and annotations may be briefly wrong, but creating, changing or deleting an object
 * requires a current RaftCluster. So does the label of a drain, because it routes clients.
 */
function needsCurrentCluster(action: Action): boolean {
  if (action.type === 'labelPod') return MANAGED_BY_LABEL in action.labels
  return action.type !== 'annotatePod' && action.type !== 'remember'
}

/**
 * Returns the last written RaftCluster while the cache still shows the version that it replaced.
 */
function newest(found: RaftCluster, { written }: ClusterMemory): RaftCluster {
  const isBehind = written !== undefined && found.metadata.resourceVersion === written.over
  return isBehind ? written.cluster : found
}

/** A new generation clears the rejection, so that the write is retried. */
function rejectionFor(
  { rejection }: ClusterMemory,
  cluster: RaftCluster,
  nowMs: number,
): Rejection | undefined {
  if (rejection?.generation !== cluster.metadata.generation) return undefined
  const { what, message, held, heldUntilMs } = rejection
  return held !== undefined && nowMs < heldUntilMs ? { what, message, held } : { what, message }
}
