// Connects an undo to its cluster. Times and identity come from the REST API, and keys travel over
// gRPC. A client URL is used only after it has responded as the same cluster as the REST API.

import { pause, systemClock, systemTimers } from '../../../../lib/clock.ts'
import { defined } from '../../../../lib/defined.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { showTime } from '../../../../lib/point-in-time.ts'
import { DEADLINE_LEVEL } from '../../store/apply/request.ts'
import type { ReadDeadlines } from '../../client/bulk/deadlines.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import { dial } from '../../client/dial.ts'
import { DEADLINES, RANGE, type Method } from '../../client/methods.ts'
import { isLoopback, isWildcard } from '../../config/address.ts'
import {
  type ClusterAccess,
  describeFailed,
  type Failed,
} from '../../client/rest-client/cluster-client.ts'
import { lacksRoute, MemberClient, ProblemError } from '../../client/rest-client/member-client.ts'
import type { Node, Revision } from '../../wire/rest-contract.ts'
import { newRangeRequest, type ResponseHeader } from '../../wire/kv.gen.ts'
import type { KeyRange } from './scope.ts'

const ATTEMPT_MS = 3000
const PAUSE_MS = 100
/** A client URL that fails in one of these ways is not tried again. */
const LASTING = [
  'CLUSTER_MISMATCH',
  'PEER_UNREACHABLE',
  'PERMISSION_DENIED',
  'UNAUTHENTICATED',
] as const
const NAME_THE_URL =
  'give --client-urls the address at which etcd clients reach this cluster from here'

export interface UndoAccess extends ClusterAccess {
  /** The default is what the members advertise. */
  readonly clientUrls: readonly string[] | undefined
}

export class Cluster {
  readonly #access: UndoAccess
  readonly #rest: MemberClient
  /** The URL that responded last comes first. */
  #apiUrls: readonly string[]
  #identity: Revision | undefined
  #rpc: RpcClient | undefined
  /** The cluster's time minus the monotonic time. */
  #timeOffsetMs = 0
  #lacksDeadlines = false

  constructor(access: UndoAccess) {
    this.#access = access
    this.#apiUrls = access.endpoints
    this.#rest = new MemberClient({ ...access, timeoutMs: Math.min(access.timeoutMs, ATTEMPT_MS) })
  }

  get timeoutMs(): number {
    return this.#access.timeoutMs
  }

  /** Estimates the cluster's time. This is available after `connect`. */
  get timeMs(): number {
    return systemClock.monotonicMs() + this.#timeOffsetMs
  }

  /** This is available after `connect`. */
  get rpc(): RpcClient {
    return this.#rpc!
  }

  /**
   * Finds the client URLs again and verifies them by reading `key`. Returns the current revision.
   */
  async connect({ key }: KeyRange): Promise<Revision> {
    const deadlineMs = systemClock.monotonicMs() + this.timeoutMs
    const urls = await this.#findClientUrls()
    for (;;) {
      const before = await this.revision()
      const probes = await Promise.allSettled(urls.map((url) => this.#probe(url, key)))
      const after = await this.revision()
      const failed = probes.flatMap((probe, i): Failed[] => {
        if (probe.status === 'rejected') return [{ url: urls[i]!, error: probe.reason }]
        // Clusters created with the same flags share their id, so the revision must fit too.
        const { revision } = probe.value
        const isSame =
          this.#hasOwnId(probe.value) && before.revision <= revision && revision <= after.revision
        return isSame ? [] : [{ url: urls[i]!, error: mismatch() }]
      })
      const verified = urls.filter((url) => !failed.some((one) => one.url === url))
      if (verified.length > 0) {
        this.#rpc?.close()
        this.#rpc = this.#dial(verified)
        this.#timeOffsetMs = Date.parse(after.time) - systemClock.monotonicMs()
        return after
      }
      const isHopeless = failed.every(({ error }) => LASTING.some((code) => hasCode(error, code)))
      if (isHopeless || systemClock.monotonicMs() >= deadlineMs) throw noClientUrl(failed)
      await pause(systemTimers, PAUSE_MS)
    }
  }

  /** Describes the present, or the given time. A refusal rejects with ProblemError. */
  async revision(timeMs?: number): Promise<Revision> {
    const query = timeMs === undefined ? '' : `?time=${encodeURIComponent(showTime(timeMs))}`
    const path = `/v1/revision${query}`
    const response = (await this.#tryEndpoints((apiUrl) =>
      this.#rest.request({ method: 'GET', apiUrl, path }),
    )) as Revision
    const { clusterId, lineage = response.lineage } = (this.#identity ??= response)
    if (response.clusterId !== clusterId || response.lineage !== lineage) throw mismatch()
    return response
  }

  async call<Request, Response extends { readonly header: ResponseHeader | undefined }>(
    method: Method<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const response = await this.rpc.call(method, request, { timeoutMs: this.timeoutMs })
    if (!this.#hasOwnId(response.header)) throw mismatch()
    return response
  }

  readonly readDeadlines: ReadDeadlines = async (request) => {
    try {
      return await this.call(DEADLINES, request)
    } catch (error) {
      if (!hasCode(error, 'LEVEL_UNSUPPORTED')) throw error
      this.#lacksDeadlines = true
      return undefined
    }
  }

  /**
   * True if the cluster may have deadlines that `readDeadlines` could not read. Every member of such
   * a cluster serves them, so the client URL is a proxy.
   */
  async hasHiddenDeadlines(): Promise<boolean> {
    if (!this.#lacksDeadlines) return false
    const { featureLevel } = await this.#tryEndpoints((apiUrl) => this.#rest.status(apiUrl))
    return featureLevel !== undefined && featureLevel >= DEADLINE_LEVEL
  }

  close(): void {
    this.#rpc?.close()
    this.#rest.close()
  }

  async #findClientUrls(): Promise<readonly string[]> {
    if (this.#access.clientUrls !== undefined) return this.#access.clientUrls
    await this.revision()
    const nodes = await this.#tryEndpoints((apiUrl) => this.#rest.nodes(apiUrl))
    const endpoint = this.#apiUrls[0]!
    const { apiUrls, clientUrls } = usableUrls(nodes, endpoint)
    this.#apiUrls = [...new Set([...this.#apiUrls, ...apiUrls])]
    if (clientUrls.length > 0) return clientUrls
    const advertised = nodes.flatMap((node) => node.clientUrls).join(', ')
    const message = `the members behind ${endpoint} advertise no client URL that is safe to use from here (${advertised}): ${NAME_THE_URL}`
    throw new RaftbaseError('PEER_UNREACHABLE', message)
  }

  async #probe(url: string, key: Uint8Array): Promise<ResponseHeader> {
    const rpc = this.#dial([url])
    try {
      const request = newRangeRequest({ key, countOnly: true })
      const timeoutMs = Math.min(this.timeoutMs, ATTEMPT_MS)
      const { header } = await rpc.call({ ...RANGE, isSentOnce: true }, request, { timeoutMs })
      if (header === undefined) throw mismatch()
      return header
    } finally {
      rpc.close()
    }
  }

  #hasOwnId(header: ResponseHeader | undefined): boolean {
    return header?.clusterId === BigInt(`0x${this.#identity!.clusterId}`)
  }

  #dial(urls: readonly string[]): RpcClient {
    const { tls, login } = this.#access
    return dial(urls, {
      credentials: defined({
        ca: tls.ca?.toString(),
        cert: tls.cert?.toString(),
        key: tls.key?.toString(),
        checkServerIdentity: tls.checkServerIdentity,
      }),
      account: login === undefined ? undefined : { name: login.user, password: login.password },
    })
  }

  /** Tries each REST API. It waits out an election, but not addresses that have never responded. */
  async #tryEndpoints<T>(request: (apiUrl: string) => Promise<T>): Promise<T> {
    const deadlineMs = systemClock.monotonicMs() + this.timeoutMs
    for (;;) {
      const failed: Failed[] = []
      for (const url of this.#apiUrls) {
        try {
          const response = await request(url)
          this.#apiUrls = [...new Set([url, ...this.#apiUrls])]
          return response
        } catch (error) {
          if (lacksRoute(error)) {
            const message = `the member at ${url} is too old for undo: upgrade it, or give --endpoints a newer one`
            throw new RaftbaseError('LEVEL_UNSUPPORTED', message, { cause: error })
          }
          if (error instanceof ProblemError && error.problem.status < 500) throw error
          failed.push({ url, error })
        }
      }
      const isReached =
        this.#identity !== undefined || failed.some(({ error }) => error instanceof ProblemError)
      if (!isReached || systemClock.monotonicMs() >= deadlineMs) {
        throw new RaftbaseError('PEER_UNREACHABLE', describeFailed(failed))
      }
      await pause(systemTimers, PAUSE_MS)
    }
  }
}

export function isRefusal(error: unknown, code: string): error is ProblemError {
  return error instanceof ProblemError && error.problem.code === code
}

/**
 * Picks the advertised URLs that may get the user's credentials. Behind a tunnel or on another
 * host, a member's loopback address would lead to whatever runs on this machine.
 */
export function usableUrls(
  nodes: readonly Pick<Node, 'apiUrls' | 'clientUrls'>[],
  endpoint: string,
): Pick<Node, 'apiUrls' | 'clientUrls'> {
  const apiUrls = nodes.flatMap((node) => node.apiUrls)
  const { port, protocol } = new URL(endpoint)
  const isSameHost = isLocal(endpoint) && apiUrls.some((url) => URL.parse(url)?.port === port)
  const isUsable = (url: string): boolean =>
    (url.startsWith('https:') || url.startsWith(protocol)) && (isSameHost || !isLocal(url))
  const clientUrls = new Set(nodes.flatMap((node) => node.clientUrls))
  return { apiUrls: apiUrls.filter(isUsable), clientUrls: [...clientUrls].filter(isUsable) }
}

function isLocal(url: string): boolean {
  const host = new URL(url).hostname.replaceAll(/[[\]]/g, '')
  return host === 'localhost' || isLoopback(host) || isWildcard(host)
}

function mismatch(): RaftbaseError {
  return new RaftbaseError(
    'CLUSTER_MISMATCH',
    'the responding cluster is not the one at --endpoints',
  )
}

function noClientUrl(failed: readonly Failed[]): unknown {
  const denied = failed.find(({ error }) => hasCode(error, 'PERMISSION_DENIED'))
  if (denied !== undefined) return denied.error
  const isForeign = failed.some(({ error }) => hasCode(error, 'CLUSTER_MISMATCH'))
  const message = `${describeFailed(failed)}; ${NAME_THE_URL}`
  return new RaftbaseError(isForeign ? 'CLUSTER_MISMATCH' : 'PEER_UNREACHABLE', message)
}
