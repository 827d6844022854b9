// Sends requests to the REST API of a cluster's members, through the API server. A failed read is
// retried once at a serving member. A write is retried only if it was certainly not sent.

import type { Duplex } from 'node:stream'
import {
  objectOf,
  problemOf,
  type RestResponse,
} from '../../../member/src/client/rest-client/body.ts'
import { eventsOf, WATCH_EVENT_BYTES_MAX } from '../../../member/src/client/rest-client/events.ts'
import { RequestError } from '../../../member/src/client/rest-client/request-error.ts'
import {
  type Connection,
  download,
  request,
  type RestRequest,
} from '../../../member/src/client/rest-client/request.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { memberHost, PORTS } from '../../src/api/names.ts'
import { PODS } from '../../src/api/resource-types.ts'
import { type MemberPod, podNamed, podsOf, statusHint } from '../cluster.ts'
import { Failure, isFailure, messageOf, orFailure } from '../failure.ts'
import { BODY_BYTES_MAX } from '../kube/streams.ts'
import { secured, TunnelAgent } from './agent.ts'
import {
  type AccessContext,
  type Certificates,
  type Login,
  ownLogin,
  readCertificates,
  rootLogin,
} from './login.ts'

type MemberRequest = Omit<RestRequest, 'timeoutMs' | 'bytesMax'> & { readonly timeoutMs?: number }

const REQUEST_TIMEOUT_MS = 30_000
const STATUS_TIMEOUT_MS = 10_000
/** A watch sends a heartbeat every few seconds. */
const SILENCE_MS_MAX = 30_000

export class Members {
  readonly #context: AccessContext
  readonly #ownLogin: Login | undefined
  readonly #agents = new Map<string, TunnelAgent>()
  #certificates: Promise<Certificates> | undefined
  #login: Promise<Login> | undefined
  #serving: Promise<MemberPod> | undefined

  constructor(context: AccessContext) {
    this.#context = context
    this.#ownLogin = ownLogin(context.flags)
  }

  get statusHint(): string {
    return statusHint(this.#context.api, this.#context.cluster)
  }

  pods(): Promise<readonly MemberPod[]> {
    return podsOf(this.#context.api, this.#context.cluster.metadata.name)
  }

  login(): Promise<Login> {
    if (this.#ownLogin !== undefined) return Promise.resolve(this.#ownLogin)
    return (this.#login ??= rootLogin(this.#context))
  }

  async statusOf(pod: MemberPod): Promise<Status> {
    if (!pod.isRunning) throw new Failure('unreachable', `${pod.name}: its pod is ${pod.state}`)
    return this.json<Status>(
      await this.request(pod, { path: '/v1/status', timeoutMs: STATUS_TIMEOUT_MS }),
    )
  }

  /** Requests the status of all pods concurrently, and returns the results by name. */
  async statuses(pods: readonly MemberPod[]): Promise<ReadonlyMap<string, Status | Failure>> {
    const query = async (pod: MemberPod) => [pod.name, await orFailure(this.statusOf(pod))] as const
    return new Map(await Promise.all(pods.map(query)))
  }

  /**
   * Returns the member of `--member`, or else the first that is ready, or any that is running. The
   * choice is kept until it fails.
   */
  serving(): Promise<MemberPod> {
    this.#serving ??= this.#choose().catch((error: unknown) => {
      this.forget()
      throw error
    })
    return this.#serving
  }

  /** Drops the cached member, certificates and password, which may have changed. */
  forget(): void {
    this.#serving = this.#certificates = this.#login = undefined
  }

  async requestAny(memberRequest: MemberRequest): Promise<RestResponse> {
    const isRead = (memberRequest.method ?? 'GET') === 'GET'
    const first = await orFailure(this.request(await this.serving(), memberRequest))
    if (!isFailure(first)) {
      // Another member may be ready, and the Secret may have another password.
      if (first.status === 401 || first.status >= 500) this.forget()
      return first
    }
    this.forget()
    if (memberRequest.signal?.aborted === true) throw first
    if (!isRead && first.kind === 'broken') throw first
    return this.request(await this.serving(), memberRequest)
  }

  async request(pod: MemberPod, memberRequest: MemberRequest): Promise<RestResponse> {
    const { method = 'GET', timeoutMs = REQUEST_TIMEOUT_MS } = memberRequest
    const endMs = performance.now() + timeoutMs
    let isLate = false
    const attempt = async (): Promise<RestResponse> => {
      const connection = await this.#connectionTo(pod)
      const limits = { timeoutMs: Math.max(1, endMs - performance.now()), bytesMax: BODY_BYTES_MAX }
      return request(connection, { ...memberRequest, ...limits }).catch((error: unknown) => {
        isLate = error instanceof RequestError && error.kind === 'timeout'
        throw failureOf(error, memberRequest.signal)
      })
    }
    try {
      return await attempt().catch((error: unknown) => {
        // A tunnel can break while its member is healthy. A read gets a second tunnel within the
        // same deadline.
        const isOver = isLate || memberRequest.signal?.aborted === true
        if (method !== 'GET' || isOver || !isFailure(error, 'broken')) throw error
        return attempt()
      })
    } catch (error) {
      if (!isFailure(error, 'unreachable', 'broken')) throw error
      const why = isLate ? `no answer within ${timeoutMs / 1000}s` : error.message
      const isInDoubt = method !== 'GET' && error.kind === 'broken'
      const doubt = isInDoubt ? '; the change may or may not have been made' : ''
      throw new Failure(error.kind, `${pod.name}: ${why}${doubt}`)
    }
  }

  /** Yields the server-sent events of `path` from the serving member, until that ends them. */
  async *events(path: string, signal: AbortSignal): ReturnType<typeof eventsOf> {
    const connection = await this.#connectionTo(await this.serving())
    const times = { timeoutMs: SILENCE_MS_MAX, stallTimeoutMs: SILENCE_MS_MAX }
    try {
      const response = await download(connection, {
        path,
        signal,
        bytesMax: BODY_BYTES_MAX,
        ...times,
      })
      if ('status' in response) throw await this.refusalOf(response)
      yield* eventsOf(response.chunks, WATCH_EVENT_BYTES_MAX)
    } catch (error) {
      throw failureOf(error, signal)
    }
  }

  async json<T>(response: RestResponse): Promise<T> {
    if (response.status >= 300) throw await this.refusalOf(response)
    const found = objectOf(response)
    if (found === undefined) throw new Failure('refused', "the member's response is not JSON")
    return found as T
  }

  async refusalOf(response: RestResponse): Promise<Failure> {
    const { status } = response
    const problem = problemOf(response)
    const { detail = `the member answers with status ${status}`, code, field, accepted } = problem
    const { user, lack } = status === 401 || status === 403 ? await this.login() : {}
    if (lack !== undefined) {
      const other = 'or use --login USER with --password-file FILE'
      return new Failure(lack.kind, `the members need a user: ${lack.message}; ${other}`)
    }
    // A member's own advice names commands and flags that a RaftCluster's user does not have.
    const explanation =
      code === 'NO_SPACE' ? `the quota or a volume is full: ${this.statusHint}` : detail
    const parts = [
      `${explanation}${code === undefined ? '' : ` (${code})`}`,
      ...(accepted === undefined ? [] : [`${field ?? 'it'} takes ${accepted}`]),
      ...(problem.outcome === 'unknown' ? ['the change may or may not have been made'] : []),
      ...(status !== 401
        ? []
        : [`asked ${user ? `as ${user}` : 'without a password'}; --login names a user`]),
    ]
    return new Failure(status === 404 ? 'notFound' : 'refused', parts.join('; '))
  }

  async #choose(): Promise<MemberPod> {
    const wanted = this.#context.flags.text('member')
    const all = await this.pods()
    const pods = wanted === undefined ? all : [podNamed(all, wanted, 'member')]
    const pending = pods.map(async (pod) => ({ pod, status: await orFailure(this.statusOf(pod)) }))
    // An unresponsive member must not delay the others.
    const ready = Promise.withResolvers<MemberPod>()
    const settled = pending.map(async (one) => {
      const { pod, status } = await one
      if (!isFailure(status) && status.ready) ready.resolve(pod)
      return { pod, status }
    })
    const found = await Promise.race([ready.promise, Promise.all(settled)])
    if (!Array.isArray(found)) return found
    const responded = found.flatMap(({ pod, status }) =>
      isFailure(status) ? [] : [{ pod, status }],
    )
    const best = responded.toSorted(
      (a, b) => (b.status.revision ?? -1) - (a.status.revision ?? -1),
    )[0]
    if (best !== undefined) return best.pod
    throw noMemberResponds(
      found.map(({ status }) => status).filter((one) => isFailure(one)),
      this.statusHint,
    )
  }

  /** The URL says http in any case, because the agent adds TLS inside the tunnel. */
  async #connectionTo(pod: MemberPod): Promise<Connection> {
    const { user, password } = await this.login()
    const key = `${pod.name} ${pod.tls}`
    const agent = this.#agents.get(key) ?? new TunnelAgent(() => this.#connect(pod))
    this.#agents.set(key, agent)
    const url = new URL(`http://${memberHost(this.#context.cluster, pod.name)}:${PORTS.api}`)
    return { url, agent, ...(password === undefined ? {} : { auth: `${user}:${password}` }) }
  }

  async #connect(pod: MemberPod): Promise<Duplex> {
    const { api, cluster } = this.#context
    const open = () => api.tunnel(api.pathOf(PODS, pod.name), PORTS.api)
    if (pod.tls === 'none') return open()
    const { ca, ...own } = await (this.#certificates ??= readCertificates(this.#context))
    const servername = memberHost(cluster, pod.name)
    return secured(await open(), { ca, servername, ...(pod.tls === 'mutual' ? own : {}) })
  }
}

/** Converts an error of the REST client into a Failure. Any other error is returned unchanged. */
function failureOf(error: unknown, signal: AbortSignal | undefined): unknown {
  if (signal?.aborted === true)
    return new Failure('broken', 'the connection broke (request was aborted)')
  if (!(error instanceof RequestError)) return error
  const { kind, cause, message } = error
  if (kind === 'timeout') return new Failure('broken', 'the member is silent')
  if (kind === 'tooLarge') return new Failure('refused', message)
  if (isFailure(cause)) return cause
  return new Failure('broken', `the connection broke (${messageOf(cause).trim()})`)
}

/**
 * Combines the members' failures into one. A missing permission is the same for each, so it is
 * reported once.
 */
export function noMemberResponds(failures: readonly Failure[], hint: string): Failure {
  const shared = failures.find(({ kind }) => kind !== 'unreachable' && kind !== 'broken')
  if (shared !== undefined) return shared
  const why = failures.map(({ message }) => message).join('; ') || 'there are no pods'
  return new Failure('unreachable', `no member answers (${why}): ${hint}`)
}
