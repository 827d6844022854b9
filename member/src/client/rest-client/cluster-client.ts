// A client for a running cluster, through any member that responds. It tries the endpoints in order
// and finds the leader from any of them. It retries a change until it gets a response or the
// timeout passes. That is safe after a lost response, because changes are idempotent.

import { defined } from '../../../../lib/defined.ts'
import { pause, systemClock, systemTimers } from '../../../../lib/clock.ts'
import { reasonOf } from '../../../../lib/net/connection-reason.ts'
import type { Membership, Nodes, Problem } from '../../wire/rest-contract.ts'
import { isRefused } from './connection-errors.ts'
import type { ClientLogin, ClientTls } from './credentials.ts'
import {
  isAuthRefusal,
  MemberClient,
  type MemberRequest,
  ProblemError,
  UnreachableError,
} from './member-client.ts'
import { describeRefusal, type KnownNodes } from './refusals.ts'

/** The timeout of one attempt. A hung leader has been replaced by then. */
const ATTEMPT_MS = 3000
/** The time that a response has to arrive after the timeout that the member was given. */
export const RESPONSE_GRACE_MS = 500
const PAUSE_MS = 100
/** The timeout of a local read, which waits for nothing. */
const READ_MS = 2000

export interface ClusterAccess {
  readonly endpoints: readonly string[]
  /**
   * With discovery, `endpoints` is empty, and this finds the current ones, of which there is at
   * least one. It rejects with a RaftbaseError.
   */
  readonly locate?: (() => Promise<readonly string[]>) | undefined
  readonly timeoutMs: number
  readonly tls: ClientTls
  readonly login?: ClientLogin | undefined
  /**
   * Reads the TLS and login files again. Returns undefined while they are unusable, as during a
   * rotation.
   */
  readonly rereadCredentials?: () => Pick<ClusterAccess, 'tls' | 'login'> | undefined
}

export type Change = Pick<MemberRequest, 'method' | 'path' | 'body'> & {
  readonly expectedEpoch?: number | undefined
  /**
   * If true, TIMEOUT is final: the change was attempted, and the caller decides whether to retry.
   */
  readonly isTriedOnce?: boolean
}

type Json = Readonly<Record<string, unknown>>

/** The client stopped retrying without a final response. */
export class GaveUpError extends Error {
  /** True if the change may have been applied, or may still be. */
  readonly isInDoubt: boolean

  constructor(message: string, options: { readonly isInDoubt: boolean }) {
    super(message)
    this.name = 'GaveUpError'
    this.isInDoubt = options.isInDoubt
  }
}

export class ClusterClient {
  readonly #client: MemberClient
  readonly #endpoints: readonly string[]
  /** The URLs that members advertise, which are tried after the given endpoints. */
  readonly #learnt = new Set<string>()
  readonly #timeoutAtMs: number
  #knownNodes: KnownNodes = []

  constructor({ endpoints, timeoutMs, tls, login }: ClusterAccess) {
    this.#client = new MemberClient({ timeoutMs: Math.min(timeoutMs, READ_MS), tls, login })
    this.#endpoints = endpoints
    this.#timeoutAtMs = systemClock.monotonicMs() + timeoutMs
  }

  get endpoints(): readonly string[] {
    return this.#endpoints
  }

  /** The members according to the last response of `nodes`. It is empty before that. */
  get knownNodes(): KnownNodes {
    return this.#knownNodes
  }

  get members(): MemberClient {
    return this.#client
  }

  get leftMs(): number {
    return this.#timeoutAtMs - systemClock.monotonicMs()
  }

  /** True once the timeout has passed. */
  get isOver(): boolean {
    return this.leftMs < 1
  }

  /** True if there is time for another attempt after a pause. */
  get hasTime(): boolean {
    return this.leftMs > 2 * PAUSE_MS
  }

  /** Returns the first endpoint that knows the members, with its list of them. */
  async nodes(): Promise<{ readonly apiUrl: string; readonly nodes: Nodes['nodes'] }> {
    const found = await this.#first(async (apiUrl) => {
      const nodes = await this.#client.nodes(apiUrl)
      if (nodes.length === 0)
        throw new UnreachableError('is not currently participating in a cluster')
      return { apiUrl, nodes }
    })
    this.#knownNodes = found.nodes
    for (const { apiUrls } of found.nodes) for (const url of apiUrls) this.#learnt.add(url)
    return found
  }

  /** Returns the leader's membership, or another member's if no leader is reachable. */
  async membership(): Promise<Membership> {
    const { apiUrl, nodes } = await this.nodes()
    const leader = nodes.find(({ status }) => status === 'leader')
    const urls = [...(leader?.apiUrls ?? []), apiUrl]
    return this.#first(async (url) => {
      const answer = await this.#client.request({
        method: 'GET',
        apiUrl: url,
        path: '/cluster/members',
      })
      if (!Array.isArray(answer['members']))
        throw new UnreachableError('the response is not from a member')
      return answer as unknown as Membership
    }, urls)
  }

  /**
   * Sends a change to the leader. Rejects with ProblemError if it is refused, and with GaveUpError
   * if there is no final response.
   */
  async change(change: Change): Promise<Json> {
    let isInDoubt = false
    let last: unknown
    for (;;) {
      const round = await this.#round(change, isInDoubt)
      if ('answer' in round) return round.answer
      isInDoubt = round.isInDoubt
      // The error of a round that the timeout interrupted is less informative than the previous
      // one.
      if (last === undefined || !this.isOver || !isUndelivered(round.last)) last = round.last
      const isHopeless = !round.isReached && !isInDoubt
      if (isHopeless || !this.hasTime) {
        if (last instanceof ProblemError && !isInDoubt) throw last
        const why = reasonOf(last)
        if (!isInDoubt) throw new GaveUpError(why, { isInDoubt })
        const message = `the request may or may not have been applied; it is idempotent, so retry it (${why})`
        throw new GaveUpError(message, { isInDoubt })
      }
      await this.pause()
    }
  }

  async pause(): Promise<void> {
    await pause(systemTimers, PAUSE_MS)
  }

  close(): void {
    this.#client.close()
  }

  /**
   * Tries each URL once, and tries a URL next if a member names it as the leader's. Throws a
   * refusal that no retry can resolve.
   */
  async #round(change: Change, wasInDoubt: boolean): Promise<Round> {
    const queue = [...this.#endpoints, ...this.#learnt]
    const tried = new Set<string>()
    const failed: Failed[] = []
    let isReached = false
    let isInDoubt = wasInDoubt
    let last: unknown = new UnreachableError('the timeout expired before any endpoint was tried')
    for (let apiUrl = queue.shift(); apiUrl !== undefined; apiUrl = queue.shift()) {
      if (tried.has(apiUrl) || this.isOver) continue
      tried.add(apiUrl)
      try {
        return { answer: await this.#attempt(apiUrl, change) }
      } catch (error) {
        if (error instanceof ProblemError) {
          const isOver = change.isTriedOnce === true && error.problem.code === 'TIMEOUT'
          // A new leader does not know a learner's progress yet, and may still commit the change
          // whose response was lost.
          const isTooEarly = isInDoubt && error.problem.code === 'NOT_READY'
          if (isOver || !(isTooEarly || isTransient(error.problem))) throw error
          isReached = true
          isInDoubt ||= error.problem.outcome === 'unknown'
          const leaderUrls = error.problem.leaderApiUrls ?? []
          for (const url of leaderUrls) this.#learnt.add(url)
          queue.unshift(...leaderUrls)
          // The leader has responded, and the other members could only redirect to it.
          if (isFromLeader(error.problem)) return { isReached, isInDoubt, last: error }
          // A member's refusal is more informative than the failure to reach another member.
          if (isMoreInformative(error, last)) last = error
        } else {
          isInDoubt ||= !(error instanceof UnreachableError)
          failed.push({ url: apiUrl, error })
        }
      }
    }
    const isSaid = last instanceof ProblemError || failed.length === 0
    return {
      isReached,
      isInDoubt,
      last: isSaid ? last : new UnreachableError(describeFailed(failed)),
    }
  }

  #attempt(apiUrl: string, { method, path, body, expectedEpoch }: Change): Promise<Json> {
    const timeoutMs = Math.max(1, Math.min(ATTEMPT_MS, Math.floor(this.leftMs)))
    const query = new URLSearchParams({ timeout: `${timeoutMs}ms` })
    if (expectedEpoch !== undefined) query.set('expectedEpoch', String(expectedEpoch))
    return this.#client.request({
      method,
      apiUrl,
      path: `${path}?${query.toString()}`,
      ...defined({ body }),
      timeoutMs: timeoutMs + RESPONSE_GRACE_MS,
    })
  }

  /**
   * Returns the result from the first URL that responds. Rejects with the error of each URL if none
   * does.
   */
  async #first<T>(
    send: (apiUrl: string) => Promise<T>,
    urls: readonly string[] = this.#endpoints,
  ): Promise<T> {
    const failed: Failed[] = []
    for (const url of new Set(urls)) {
      try {
        return await send(url)
      } catch (error) {
        if (isAuthRefusal(error)) throw error
        failed.push({ url, error })
      }
    }
    throw new UnreachableError(describeFailed(failed))
  }
}

export interface Failed {
  readonly url: string
  readonly error: unknown
}

/** Lists each URL with its error. If every connection was refused, it adds what to check first. */
export function describeFailed(failed: readonly Failed[]): string {
  const reasons = failed
    .map(({ url, error }) => {
      const isRefusal = error instanceof ProblemError
      return `${url}: ${isRefusal ? describeRefusal(error.problem) : reasonOf(error)}`
    })
    .join('; ')
  if (!failed.every(({ error }) => isRefused(error))) return reasons
  return `${reasons}; is the member running, and is this its -api-addr?`
}

/** True if the change did not reach the leader. */
export function isUndelivered(error: unknown): boolean {
  if (error instanceof GaveUpError) return !error.isInDoubt
  if (error instanceof ProblemError) return error.problem.code === 'NOT_LEADER'
  return error instanceof UnreachableError
}

/** A refusal with a real reason is preferred over NOT_LEADER. */
function isMoreInformative(error: ProblemError, before: unknown): boolean {
  return (
    !(before instanceof ProblemError) ||
    error.problem.code !== 'NOT_LEADER' ||
    before.problem.code === 'NOT_LEADER'
  )
}

type Round =
  | { readonly answer: Json }
  /**
   * `isReached` means that a member responded, and `isInDoubt` that the change may have been
   * applied.
   */
  | { readonly isReached: boolean; readonly isInDoubt: boolean; readonly last: unknown }

const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'NOT_LEADER',
  'NO_LEADER',
  'OVERLOADED',
  'TIMEOUT',
  'OUTCOME_UNKNOWN',
  'SHUTTING_DOWN',
])

const LEADERS_REASONS: ReadonlySet<string> = new Set([
  'silent',
  'transferring',
  'notReady',
  'confChangePending',
])

function isFromLeader({ reason }: Problem): boolean {
  return reason !== undefined && LEADERS_REASONS.has(reason)
}

/** True if a retry may succeed without an administrator's intervention. */
function isTransient({ code, reason, match }: Problem & { readonly match?: unknown }): boolean {
  // The caller waits for a learner that is behind. A leader that was just elected is retried here.
  if (code === 'NOT_READY') return match === undefined
  if (code === 'MEMBERSHIP_CONFLICT') return reason === 'confChangePending'
  return TRANSIENT_CODES.has(code)
}
