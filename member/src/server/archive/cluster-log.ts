// Follows the log of a running cluster through the given or discovered endpoints only. It stays
// with one follower. When that member is silent, the request also goes to the next one and the
// first page wins, so a slow cluster is never mistaken for a dead one.

import { setMaxListeners } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import {
  type Clock,
  systemClock,
  systemTimers,
  type TimerHandle,
  type Timers,
} from '../../../../lib/clock.ts'
import {
  currentEndpoints,
  mustBeOneCluster,
  unreachable,
  verifiedChunks,
  withSnapshot,
} from '../backup/cluster-source.ts'
import { BackupFailure } from '../backup/failure.ts'
import type { LogPage, LogRequest } from '../../store/node/log-page.ts'
import type { ClusterAccess, Failed } from '../../client/rest-client/cluster-client.ts'
import { MemberClient, ProblemError } from '../../client/rest-client/member-client.ts'
import { sharedLookup } from '../../../../lib/net/shared-lookup.ts'
import { fetchPage, HEAD_ONLY, type PageCall, whyNoPage } from './member-log.ts'
import type { ArchiveSource, BaseOffer, ManagedRun } from './ports.ts'

/** After this long without a byte, another member is asked too, and then one more at each step. */
const SILENCE_MS = 750
const SILENCE_STEP_MS = 250
/** A member may wait this long for a majority and for its disk. */
const RESPONSE_MS = 4000
const NOTIFY_MS = 2000
/** Credentials are read again, and names resolved again, this often and after each failure. */
const RENEW_MS = 30_000
/** Entries do not count as gone for this long while a member that may have them is restarting. */
const RETURN_MS = 20_000

interface ClusterLogOptions {
  readonly access: ClusterAccess
  readonly signal: AbortSignal
  readonly clock?: Clock
  readonly timers?: Timers
}

interface Endpoint {
  readonly url: string
  /** The result of the last request. Endpoints are tried in the order of STANDINGS. */
  standing: (typeof STANDINGS)[number]
  /** The time of the last response from this endpoint, whether a page or a refusal. */
  heardAtMs: number
  notifyAtMs: number
}

const STANDINGS = ['follower', 'leader', 'slow', 'failed'] as const

interface Round {
  readonly page: LogPage | undefined
  readonly failed: readonly Failed[]
}

export class ClusterLog implements ArchiveSource {
  readonly #closing = new AbortController()
  /** A lookup cannot be cancelled, so lookups would pile up while the name server is silent. */
  readonly #lookup = sharedLookup()
  readonly #signal: AbortSignal
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #timeoutMs: number
  /** The endpoint that gave the last page comes first. */
  #endpoints: readonly Endpoint[] = []
  #access: ClusterAccess
  #members: MemberClient
  /** The previous client stays open for the requests that it has under way. */
  #retired: MemberClient | undefined
  #renewedAtMs: number
  /** The id and lineage of the cluster that is followed. */
  #cluster: string | undefined
  #mustSurvey = true
  #goneSinceMs: number | undefined

  constructor({ access, signal, clock = systemClock, timers = systemTimers }: ClusterLogOptions) {
    this.#signal = AbortSignal.any([signal, this.#closing.signal])
    // Every request in flight adds a listener, and there are several for each endpoint.
    setMaxListeners(0, this.#signal)
    this.#clock = clock
    this.#timers = timers
    this.#timeoutMs = Math.min(access.timeoutMs, RESPONSE_MS)
    this.#useEndpoints(access.endpoints)
    this.#access = access
    this.#members = this.#newClient()
    this.#renewedAtMs = clock.monotonicMs()
  }

  async readLog(request: LogRequest): Promise<LogPage> {
    this.#throwIfEnded()
    const isDue = this.#clock.monotonicMs() - this.#renewedAtMs >= RENEW_MS
    if (isDue || this.#endpoints.length === 0) await this.#renew()
    let round = await this.#round(request)
    if (round.page === undefined) {
      const hasChanged = await this.#renew()
      if (hasChanged || this.#mustSurvey) round = await this.#round(request)
    }
    const { page, failed } = round
    if (page === undefined) throw whyNoPage(failed)
    if (!page.isGone) this.#goneSinceMs = undefined
    else if (this.#awaitsReturn(failed)) throw whyNoPage(failed)
    return page
  }

  async withBase<T>(store: (offer: BaseOffer) => Promise<T>): Promise<T> {
    this.#throwIfEnded()
    const access = { ...this.#access, ...this.#access.rereadCredentials?.() }
    const [signal, timeoutMs] = [this.#signal, this.#timeoutMs]
    try {
      return await withSnapshot({ access, signal }, async (offer) => {
        const { members, apiUrl, index, revision } = offer
        const call = { apiUrl, request: HEAD_ONLY, signal, timeoutMs }
        const { page } = await fetchPage(members, call).catch((error: unknown) => {
          throw whyNoPage([{ url: apiUrl, error }])
        })
        if (page.head.clusterId !== offer.clusterId || page.head.index < index) {
          throw unreachable('the member was replaced after it had captured the snapshot')
        }
        return store({ index, revision, head: page.head, chunks: verifiedChunks(offer) })
      })
    } catch (error) {
      this.#throwIfEnded()
      throw error
    }
  }

  async readRun(): Promise<ManagedRun | undefined> {
    // The endpoints may name members that do not exist, so only the leader has to answer.
    const answers = await Promise.allSettled(
      this.#endpoints.map(async ({ url }) => {
        const status = await this.#members.status(url)
        return { ...status, startMs: this.#clock.wallMs() - status.uptimeSeconds * 1000 }
      }),
    )
    this.#throwIfEnded()
    const members = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    if (members.length > 0 && members.every((one) => !one.membershipFile)) return undefined
    const isStopped = members.some(({ membershipFile }) => membershipFile?.replaced)
    const leader = members.find(({ role }) => role === 'leader')
    if (!isStopped && leader === undefined) throw unreachable('the leader gives no status')
    const voters = leader?.members.filter(({ role }) => role === 'voter') ?? []
    if (!isStopped && voters.some(({ name }) => !members.some((one) => one.name === name))) {
      return { coldStartMs: undefined, isStopped, isPartial: true }
    }
    const isCold = members.some(({ coldStart }) => coldStart)
    const oldestMs = Math.min(...members.map(({ startMs }) => startMs))
    return { coldStartMs: isCold ? oldestMs : undefined, isStopped }
  }

  /** Calls that are under way, and later ones, reject with INTERRUPTED. */
  close(): void {
    this.#closing.abort()
    this.#members.close()
    this.#retired?.close()
  }

  async #round(request: LogRequest): Promise<Round> {
    if (this.#mustSurvey) await this.#survey()
    this.#throwIfEnded()
    const order = this.#endpoints.toSorted((a, b) => rankOf(a) - rankOf(b))
    for (const endpoint of order.slice(1)) void this.#maybeNotify(endpoint, request)
    const round = await this.#firstPage(order, request)
    this.#throwIfEnded()
    return round
  }

  /** Resolves with the first page that is not gone, or when every endpoint has had its turn. */
  async #firstPage(order: readonly Endpoint[], request: LogRequest): Promise<Round> {
    const done = Promise.withResolvers<Round>()
    const over = new AbortController()
    const { signal } = over
    setMaxListeners(0, signal)
    const waiting = [...order]
    const failed: Failed[] = []
    let gone: LogPage | undefined
    let openCount = order.length
    let timer: TimerHandle | undefined
    const askNextAfter = (delayMs: number): void => {
      timer?.cancel()
      if (!signal.aborted) timer = this.#timers.after(delayMs, () => void askNext(SILENCE_STEP_MS))
    }
    const onProgress = () => askNextAfter(SILENCE_MS)
    const askNext = async (silenceMs: number): Promise<void> => {
      const endpoint = waiting.shift()
      if (endpoint === undefined || signal.aborted) return
      askNextAfter(silenceMs)
      try {
        const page = await this.#fetch(endpoint, { request, signal, onProgress })
        if (!this.#isFollowed(page)) throw new Error('it belongs to another cluster')
        if (!page.isGone) {
          this.#endpoints = [endpoint, ...order.filter((other) => other !== endpoint)]
          return done.resolve({ page, failed })
        }
        gone = page
      } catch (error) {
        failed.push({ url: endpoint.url, error })
      }
      if (--openCount === 0) done.resolve({ page: gone, failed })
      else await askNext(silenceMs)
    }
    const onEnded = () => done.resolve({ page: undefined, failed })
    this.#signal.addEventListener('abort', onEnded)
    void askNext(SILENCE_MS)
    const round = await done.promise
    this.#signal.removeEventListener('abort', onEnded)
    over.abort()
    timer?.cancel()
    return round
  }

  async #fetch(endpoint: Endpoint, call: PageCall): Promise<LogPage> {
    const startMs = this.#clock.monotonicMs()
    let waitedMs: number | undefined
    const onProgress = (): void => {
      waitedMs ??= this.#clock.monotonicMs() - startMs
      call.onProgress?.()
    }
    try {
      const where = { apiUrl: endpoint.url, timeoutMs: this.#timeoutMs }
      const { page, isLeader } = await fetchPage(this.#members, { ...call, ...where, onProgress })
      const role = isLeader ? 'leader' : 'follower'
      endpoint.standing = (waitedMs ?? 0) > SILENCE_MS ? 'slow' : role
      endpoint.heardAtMs = this.#clock.monotonicMs()
      return page
    } catch (error) {
      endpoint.standing = call.signal.aborted ? 'slow' : 'failed'
      if (error instanceof ProblemError) endpoint.heardAtMs = this.#clock.monotonicMs()
      throw error
    }
  }

  /**
   * Sends `keepAfter` to a member that is not being read. The response also shows whether that
   * member could take over. Never rejects.
   */
  async #maybeNotify(endpoint: Endpoint, { keepAfter }: LogRequest): Promise<void> {
    if (keepAfter === undefined || this.#clock.monotonicMs() < endpoint.notifyAtMs) return
    endpoint.notifyAtMs = Infinity
    try {
      const request = { ...HEAD_ONLY, keepAfter }
      this.#isFollowed(await this.#fetch(endpoint, { request, signal: this.#signal }))
    } catch {
      // The endpoint need not exist. Its standing records the failure, and it is notified again.
    }
    endpoint.notifyAtMs = this.#clock.monotonicMs() + NOTIFY_MS
  }

  /** A page of another cluster makes the next round begin with a survey. */
  #isFollowed(page: LogPage): boolean {
    this.#cluster ??= clusterOf(page)
    const isFollowed = this.#cluster === clusterOf(page)
    this.#mustSurvey ||= !isFollowed
    return isFollowed
  }

  /**
   * Finds out which cluster is behind the endpoints. Throws CONFIG_INVALID if there are several.
   */
  async #survey(): Promise<void> {
    const ids = new Map<string, string>()
    const clusters = new Map<string, string>()
    const askHead = async (endpoint: Endpoint): Promise<void> => {
      const page = await this.#fetch(endpoint, { request: HEAD_ONLY, signal: this.#signal })
      clusters.set(endpoint.url, clusterOf(page))
    }
    // A cluster that has lost its majority gives no page, but it has not been replaced.
    const askStatus = async ({ url }: Endpoint): Promise<void> => {
      const { role, clusterId } = await this.#members.status(url)
      if (role !== undefined && clusterId !== undefined) ids.set(url, clusterId)
    }
    const late = Promise.withResolvers<void>()
    const timer = this.#timers.after(SILENCE_MS, late.resolve)
    // The round that follows meets the same failures and reports them.
    const asked = this.#endpoints.flatMap((endpoint) => [askHead(endpoint), askStatus(endpoint)])
    await Promise.race([Promise.allSettled(asked), late.promise])
    timer.cancel()
    mustBeOneCluster(ids)
    mustBeOneCluster(clusters)
    this.#cluster = [...clusters.values()][0]
    this.#mustSurvey = false
  }

  #awaitsReturn(failed: readonly Failed[]): boolean {
    const nowMs = this.#clock.monotonicMs()
    this.#goneSinceMs ??= nowMs
    if (nowMs - this.#goneSinceMs >= RETURN_MS) return false
    return this.#endpoints.some(
      ({ url, heardAtMs }) =>
        nowMs - heardAtMs < RETURN_MS && failed.some((one) => one.url === url),
    )
  }

  /** Returns whether the credentials or the endpoints may have changed. */
  async #renew(): Promise<boolean> {
    const before = this.#access
    this.#access = { ...before, ...before.rereadCredentials?.() }
    this.#retired?.close()
    this.#retired = this.#members
    this.#members = this.#newClient()
    this.#renewedAtMs = this.#clock.monotonicMs()
    if (before.locate === undefined) return !isDeepStrictEqual(before, this.#access)
    this.#useEndpoints(await currentEndpoints(before))
    return true
  }

  /** The endpoints that stay keep their order and their standing. */
  #useEndpoints(urls: readonly string[]): void {
    const kept = this.#endpoints.filter(({ url }) => urls.includes(url))
    const added = [...new Set(urls)].filter((url) => !kept.some((one) => one.url === url))
    // A member may be restarting together with the archiver.
    const heardAtMs = this.#clock.monotonicMs()
    const unknown = { standing: 'failed', heardAtMs, notifyAtMs: -Infinity } as const
    this.#endpoints = [...kept, ...added.map((url) => ({ url, ...unknown }))]
  }

  #newClient(): MemberClient {
    return new MemberClient({ ...this.#access, timeoutMs: this.#timeoutMs, lookup: this.#lookup })
  }

  #throwIfEnded(): void {
    if (!this.#signal.aborted) return
    const cause: unknown = this.#signal.reason
    if (cause instanceof BackupFailure) throw cause
    const remedy = 'start the archiver again'
    throw new BackupFailure('INTERRUPTED', 'the archiver is stopping', { remedy, cause })
  }
}

function rankOf({ standing }: Endpoint): number {
  return STANDINGS.indexOf(standing)
}

function clusterOf({ head }: LogPage): string {
  return `${head.clusterId} (lineage ${head.lineage})`
}
