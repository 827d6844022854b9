// One of the two clusters of a migration, either etcd or raftbase. It retries a request until the
// cluster responds, logs in if a user is given, and checks that every response comes from the same
// cluster. Its errors name the side and the remedy.

import { X509Certificate } from 'node:crypto'
import { backoffMs } from '../../../../lib/backoff.ts'
import { type Clock, pause, systemClock, systemTimers } from '../../../../lib/clock.ts'
import { type ErrorCode, RaftbaseError } from '../../../../lib/errors.ts'
import { systemPrng } from '../../../../lib/prng.ts'
import { type EtcdReason, mentions } from '../../client/etcd-messages.ts'
import { SYSTEM_DEPENDENCIES } from '../../client/rpc-client.ts'
import type { Channel, StreamingCall, Listener } from '../../client/channel.ts'
import type { Credentials } from '../../client/credentials.ts'
import { Http2Channel } from '../../client/http2-channel.ts'
import { type Account, withLogin } from '../../client/login.ts'
import { CODES, type Status } from '../../net/grpc/status.ts'
import type { ResponseHeader } from '../../wire/kv.gen.ts'
import type { Rpc } from './methods.ts'
import type { Report } from './progress.ts'

export interface SideAddress {
  readonly endpoints: readonly string[]
  readonly credentials: Credentials
  readonly account: Account | undefined
}

export interface SideOptions extends SideAddress {
  readonly name: 'source' | 'target'
  /** How long the cluster may be unreachable. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
  readonly report: Report
}

interface WithHeader {
  readonly header: ResponseHeader | undefined
}

const ATTEMPT = { timeoutMs: 20_000 }
/** An address that has never responded is probably wrong, so it gets a shorter timeout. */
const FIRST_CONTACT_MS = 5000
const BACKOFF = { baseMs: 50, maxMs: 1000 }

const TRANSIENT: readonly EtcdReason[] = ['tooManyRequests', 'deadlineExceeded', 'canceled']

/** In a remedy, FLAG stands for `--from` or `--to`. */
const REFUSALS: readonly (readonly [readonly EtcdReason[], ErrorCode, remedy?: string])[] = [
  [['compacted'], 'REVISION_COMPACTED'],
  [['tooManyOps', 'tooLarge', 'messageTooLarge'], 'REQUEST_TOO_LARGE'],
  [['anyLeaseNotFound'], 'NOT_FOUND'],
  [['leaseExists'], 'CONDITION_FAILED'],
  [['noSpace'], 'NO_SPACE', 'raise its --quota-backend-bytes, and disarm its alarm'],
  [['corrupt'], 'CLUSTER_CORRUPT'],
  [['learner'], 'NOT_READY', 'give FLAG the client URLs of voters'],
  [['notCapable'], 'LEVEL_UNSUPPORTED'],
  [['unknownService', 'unknownMethod'], 'ROUTE_NOT_FOUND'],
  [['userEmpty'], 'UNAUTHENTICATED', 'give FLAG-user and FLAG-password-file'],
  [['wrongPassword', 'noPassword'], 'UNAUTHENTICATED', 'check FLAG-user and its password'],
  [
    ['permissionDenied', 'userNotFound'],
    'PERMISSION_DENIED',
    'give FLAG-user one with the role root',
  ],
]

export class Side {
  readonly name: SideOptions['name']
  readonly timeoutMs: number
  readonly clock: Clock = systemClock
  readonly #options: SideOptions
  readonly #channel: Channel
  #clusterId: bigint | undefined
  #revision = 0
  #isAway = false
  #firstContactMs = FIRST_CONTACT_MS

  constructor(options: SideOptions) {
    const { name, timeoutMs, endpoints, credentials, account } = options
    this.name = name
    this.timeoutMs = timeoutMs
    this.#options = options
    const channel = new Http2Channel({ endpoints, credentials, timers: systemTimers, first: 0 })
    this.#channel = withLogin(channel, account, SYSTEM_DEPENDENCIES)
  }

  /** The cluster ID as etcdctl shows it. It is empty before the first response. */
  get clusterId(): string {
    return this.#clusterId?.toString(16) ?? ''
  }

  /** The highest revision in any response so far. */
  get revision(): number {
    return this.#revision
  }

  /** The user that makes the calls, if authentication is on. */
  get user(): string | undefined {
    const { account, credentials } = this.#options
    if (account !== undefined || credentials.cert === undefined) return account?.name
    return /^CN=(.*)$/m.exec(new X509Certificate(credentials.cert).subject)?.[1]
  }

  get #flag(): string {
    return this.name === 'source' ? '--from' : '--to'
  }

  /**
   * If `request` is a function, it builds the request for each attempt, counted from 0. Rejects
   * with a RaftbaseError or the signal's reason.
   */
  async call<Request extends object, Response extends WithHeader>(
    method: Rpc<Request, Response>,
    request: Request | ((attempt: number) => Request),
  ): Promise<Response> {
    const { signal, report } = this.#options
    const retryForMs =
      this.#clusterId === undefined
        ? Math.min(this.#firstContactMs, this.timeoutMs)
        : this.timeoutMs
    let deadlineMs: number | undefined
    for (let attempt = 0; ; attempt++) {
      signal.throwIfAborted()
      const bytes = method.encode(typeof request === 'function' ? request(attempt) : request)
      const { status, message } = await this.#channel.call(method.path, bytes, ATTEMPT)
      signal.throwIfAborted()
      if (status.code === CODES.ok) return this.#accept(method.decode(message ?? new Uint8Array(0)))
      if (!isTransient(status)) throw this.#refusal(status)
      const reason = status.message.replaceAll('tls.ca', `${this.#flag}-cacert`)
      deadlineMs ??= this.clock.monotonicMs() + retryForMs
      if (status.isLasting === true || this.clock.monotonicMs() >= deadlineMs) {
        const sentence = `the ${this.name} (${this.#flag}) does not answer: ${reason}`
        throw new RaftbaseError('PEER_UNREACHABLE', sentence)
      }
      if (this.#clusterId !== undefined && !this.#isAway) {
        this.#isAway = true
        report({ type: 'away', side: this.name, reason })
      }
      await this.pause(backoffMs(attempt + 1, { ...BACKOFF, prng: systemPrng() }))
    }
  }

  /** Gives the first response the whole timeout too. */
  bePatient(): void {
    this.#firstContactMs = this.timeoutMs
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    return this.#channel.listen(path, request, listener)
  }

  /** Throws CLUSTER_MISMATCH if the response comes from a different cluster than earlier ones. */
  checkCluster({ header }: WithHeader): void {
    if (header === undefined) return
    this.#clusterId ??= header.clusterId
    if (header.clusterId === this.#clusterId) return
    const ids = `${this.clusterId} and ${header.clusterId.toString(16)}`
    throw new RaftbaseError(
      'CLUSTER_MISMATCH',
      `two clusters have answered as the ${this.name}, ${ids}: give ${this.#flag} the members of one`,
    )
  }

  async pause(delayMs: number): Promise<void> {
    await pause(systemTimers, delayMs)
    this.#options.signal.throwIfAborted()
  }

  close(): void {
    this.#channel.close()
  }

  #accept<Response extends WithHeader>(response: Response): Response {
    this.checkCluster(response)
    this.#revision = Math.max(this.#revision, response.header?.revision ?? 0)
    if (this.#isAway) this.#options.report({ type: 'back', side: this.name })
    this.#isAway = false
    return response
  }

  #refusal({ message }: Status): RaftbaseError {
    const [, code = 'INVALID_ARGUMENT', remedy] =
      REFUSALS.find(([reasons]) => mentions(message, reasons)) ?? []
    const advice = remedy === undefined ? '' : `; ${remedy.replaceAll('FLAG', this.#flag)}`
    const sentence = `the ${this.name} says "${message}"${advice}`
    return new RaftbaseError(code, sentence)
  }
}

function isTransient({ code, message }: Status): boolean {
  const codes: readonly number[] = [CODES.unavailable, CODES.deadlineExceeded, CODES.canceled]
  return codes.includes(code) || mentions(message, TRANSIENT)
}
