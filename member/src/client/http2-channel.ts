// Carries calls over the network to one member at a time, and fails over to the next when that
// member is down, hangs or has no leader.

import { Buffer } from 'node:buffer'
import { X509Certificate } from 'node:crypto'
import { systemClock, type TimerHandle, type Timers } from '../../../lib/clock.ts'
import { RELOADED_HEADER } from '../net/tls/client-certificates.ts'
import { INADEQUATE_SECURITY } from '../net/tls/http2-refusal.ts'
import { MessageReader, PREFIX_BYTES } from '../net/grpc/message-reader.ts'
import { CODES, type Code, OK, status, type Status } from '../net/grpc/status.ts'
import type { ClientConnection } from '../net/http2/client-connection.ts'
import type { ClientStream, ResponseReader } from '../net/http2/client-stream.ts'
import { NO_ERROR } from '../net/http2/frames.ts'
import type { Field } from '../net/http2/hpack.ts'
import { SerialTable } from '../../../lib/serial-table.ts'
import { AddressOrder } from './address-order.ts'
import type { Channel, StreamingCall, Listener, Reply, SendOptions } from './channel.ts'
import type { Credentials } from './credentials.ts'
import { diagnoseEndpoint } from './endpoint-problem.ts'
import { detailsOf, LEADERLESS, reportsNoLeader } from './failures.ts'
import { MEMBER_LIST } from './methods.ts'
import { openHttp2 } from './open-http2.ts'
import { SilenceFailover } from './silence-failover.ts'
import { Watchdog } from './watchdog.ts'

/** Pings keep an idle connection open, and find a hung member before a call needs it. */
const PING_MS = 2000
/** Servers limit how often a client may ping, so a probe is a call of gRPC's health service. */
const PROBE_PATH = '/grpc.health.v1.Health/Check'
/** A write waits for a probe only if that costs no more than this. */
const NEAR_MS = 5
/** The response gets this much longer to arrive than the timeout that the member was given. */
const GRACE_MS = 500
const MESSAGE_BYTES_MAX = 1024 * 1024 * 1024
const CLOSED = status('unavailable', 'the client has been closed')
const LOST = status('unavailable', 'the connection was lost before an answer came')
/** HTTP/2 guarantees that a refused stream was not processed (RFC 9113 §8.7). */
const REFUSED: Status = {
  ...status('unavailable', 'the member takes no more calls on this connection'),
  isUndone: true,
}
const SILENT: Status = {
  ...status('unavailable', 'the member has stopped responding'),
  details: { reason: 'memberSilent' },
}
const LATE = status('unavailable', 'no answer came in time')
const UNREADABLE = status('unavailable', 'the answer is too large, or compressed')
const TOO_LARGE_FOR_PROXY: Status = {
  ...status(
    'resourceExhausted',
    'a proxy answered with HTTP 413: send less, or raise its size limit',
  ),
  details: { httpStatus: 413 },
}
const HTTP_REFUSALS: Readonly<Record<number, keyof typeof CODES>> = {
  401: 'unauthenticated',
  403: 'permissionDenied',
}

interface ChannelOptions {
  readonly endpoints: readonly string[]
  readonly credentials: Credentials
  /** A program's client passes the timers of its running time. */
  readonly timers: Timers
  /** The index of the endpoint to try first. */
  readonly first: number
  /** Unless this is false, a member without a leader refuses a call at once. */
  readonly requiresLeader?: boolean
  readonly messageBytesMax?: number
  /** If true, rejected credentials are an outage, because `redirect` will bring new ones. */
  readonly areCredentialsRenewed?: boolean
}

export class Http2Channel implements Channel {
  #options: ChannelOptions
  #next: number
  #connection: Connection | undefined
  /** This includes earlier connections, which stay open for their calls in flight. */
  readonly #open = new Set<Connection>()
  /** The endpoints that have a permanent problem. */
  readonly #unusable = new Set<string>()
  /** True once any endpoint has worked. From then on, a member's problem may be temporary. */
  #hasWorked = false
  readonly #addresses = new AddressOrder()
  readonly #failover = new SilenceFailover<Connection>({
    isCurrent: (connection) => connection === this.#connection,
    dial: (silent, distance, onOpen) => this.#dialStandby(silent, distance, onOpen),
    adopt: (standby) => {
      this.#next = standby.position
      this.#connection = standby
    },
    isServedWithout: async ({ token }) => {
      const request = MEMBER_LIST.encode({ linearizable: true })
      // The read waits through an election, which is what `isLocal` permits.
      const options = { timeoutMs: PING_MS, token, isLocal: true, isRepeatable: true }
      return (await this.call(MEMBER_LIST.path, request, options)).status.code === CODES.ok
    },
  })
  isClosed = false
  isLeaderless = false

  constructor(options: ChannelOptions) {
    this.#options = options
    this.#next = options.first
  }

  get connectionId(): number {
    return this.#next
  }

  call(
    path: string,
    request: Uint8Array,
    { timeoutMs, signal, token, isLocal, isRepeatable, isLastOfTurn }: SendOptions,
  ): Promise<Reply> {
    if (this.isClosed) return Promise.resolve({ status: CLOSED, isUnsent: true })
    const connection = this.#connected()
    if (isLastOfTurn === true) connection.sendSoon()
    return new Promise((resolve) => {
      let message: Uint8Array | undefined
      const call = connection.begin(path, request, { timeoutMs, token, isLocal, isRepeatable })
      const limit =
        timeoutMs === undefined
          ? undefined
          : this.#options.timers.after(timeoutMs + GRACE_MS, () => finish(LATE))
      const onAbort = (): void => finish(LOST)
      const finish = (ending: Status): void => {
        limit?.cancel()
        signal?.removeEventListener('abort', onAbort)
        call.cancel()
        if (isLocal !== true) this.#noteLeader(ending)
        if (shouldFailOver(ending)) this.#leave(connection)
        const failure = this.#connectFailureOf(connection)
        if (failure === undefined) {
          resolve({ status: ending, ...(message === undefined ? {} : { message }) })
        } else resolve({ status: failure, isUnsent: true, cause: connection.error })
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      call.listen({
        message: (bytes) => {
          message = bytes
        },
        ended: finish,
      })
    })
  }

  listen(path: string, request: Uint8Array, listener: Listener, token?: string): StreamingCall {
    if (this.isClosed) {
      queueMicrotask(() => listener.ended(CLOSED))
      return { flow: () => undefined, cancel: () => undefined }
    }
    const connection = this.#connected()
    const { opened, isLocal, isResumable: isRepeatable } = listener
    const call = connection.begin(path, request, {
      token,
      opened,
      isLocal,
      isRepeatable,
      isStream: true,
    })
    call.listen({
      message: (bytes) => listener.message(bytes),
      ended: (ending) => {
        this.#noteLeader(ending)
        if (shouldFailOver(ending)) this.#leave(connection)
        listener.ended(this.#connectFailureOf(connection) ?? ending)
      },
    })
    return call
  }

  /** The changes apply to later connections. The current one stays in use. */
  redirect(changes: Partial<Pick<ChannelOptions, 'endpoints' | 'credentials'>>): void {
    const cert = changes.credentials?.cert
    if (cert !== undefined && cert !== this.#options.credentials.cert) {
      const certificate = new X509Certificate(cert)
      for (const connection of this.#open) connection.reportReload(certificate)
    }
    this.#options = { ...this.#options, ...changes }
    this.#unusable.clear()
  }

  /** Sends later calls over a new connection. Calls in flight stay on theirs. */
  reconnect(): void {
    if (this.#connection !== undefined) this.#leave(this.#connection)
  }

  close(): void {
    this.isClosed = true
    for (const connection of this.#open) connection.close()
  }

  #noteLeader(ending: Status): void {
    if (ending.code === CODES.ok) this.isLeaderless = false
    else this.isLeaderless ||= reportsNoLeader(ending)
  }

  #connected(): Connection {
    if (this.#connection?.isUsable !== true) {
      const silent = this.#failover.suspects.map(({ endpoint }) => endpoint)
      for (let left = silent.length; left > 0; left--) {
        if (silent.includes(this.#endpointAt(this.#next))) this.#next++
      }
      this.#connection = this.#dial(this.#next)
    }
    return this.#connection
  }

  #endpointAt(position: number): string {
    const { endpoints } = this.#options
    return endpoints[position % endpoints.length]!
  }

  #dial(position: number): Connection {
    const connection = new Connection(this.#endpointAt(position), this.#options, {
      position,
      addresses: this.#addresses,
      onTick: () => this.#failover.check(connection),
      onPing: () => this.#failover.relax(),
    })
    this.#open.add(connection)
    connection.onClose(() => {
      this.#open.delete(connection)
      this.#failover.forget(connection)
    })
    connection.onGoAway(() => this.#leave(connection))
    return connection
  }

  #dialStandby(silent: Connection, distance: number, onOpen: (standby: Connection) => void) {
    const position = silent.position + distance
    // A sole endpoint may be a load balancer or have several addresses, and lead to another member.
    const count = this.#options.endpoints.length
    if (count === 1 ? !silent.wasOpen : distance >= count) return undefined
    const standby = this.#dial(position)
    standby.onOpen(() => onOpen(standby))
    return standby
  }

  /** Returns why nothing could be sent on the connection, or undefined if it was open. */
  #connectFailureOf(connection: Connection): Status | undefined {
    if (connection.wasOpen) {
      this.#hasWorked = true
      this.#unusable.clear()
      return undefined
    }
    const { text, isPermanent, isClientRejected } = connection.problem(this.#hasWorked)
    const { endpoint } = connection
    if (isClientRejected || (isPermanent && !this.#hasWorked)) this.#unusable.add(endpoint)
    else this.#unusable.delete(endpoint)
    // Another member has named the cause, of which one unreachable member is only a part.
    const ending =
      this.isLeaderless && !isPermanent
        ? { ...status('unavailable', `${LEADERLESS} (${text})`), details: { reason: 'noLeader' } }
        : status('unavailable', text)
    const { endpoints, areCredentialsRenewed = false } = this.#options
    const isLasting = this.#unusable.size === endpoints.length && !areCredentialsRenewed
    return isLasting ? { ...ending, isLasting } : ending
  }

  /** Sends later calls to the next member. Calls in flight stay on their connection. */
  #leave(connection: Connection): void {
    if (connection !== this.#connection) return
    this.#next++
    this.#connection = undefined
    connection.finish()
  }
}

/** Any other code is the member's decision on the request, and the others would decide alike. */
function shouldFailOver({ code, details }: Status): boolean {
  return code === CODES.unavailable || details?.['httpStatus'] !== undefined
}

interface ConnectionOwner {
  /** The index of the endpoint, which keeps counting beyond the end of the list. */
  readonly position: number
  readonly addresses: AddressOrder
  readonly onTick: () => void
  readonly onPing: () => void
}

interface BeginOptions extends SendOptions, Pick<Listener, 'opened'> {
  readonly isStream?: true
}

class Connection {
  readonly #session: ClientConnection
  readonly #origin: readonly [scheme: Field, authority: Field]
  readonly #pings: TimerHandle
  readonly endpoint: string
  readonly #options: ChannelOptions
  readonly position: number
  readonly watchdog: Watchdog
  readonly #calls = new SerialTable<Http2Call>()
  #isProbing = false
  #isLeft = false
  #roundTripMs: number | undefined
  /** The auth token of the latest call. */
  token: string | undefined
  #onOpen: (() => void) | undefined
  #onGoAway: (() => void) | undefined
  #onClose: (() => void) | undefined
  /** The reason that the member gave in its GOAWAY frame. */
  #goawayReason = ''
  /** True once the member has sent its SETTINGS frame. Until then, requests count as unsent. */
  wasOpen = false
  /**
   * Each function writes the message of a call that began before that frame, or that waits for a
   * probe. A message that left earlier could be applied while it counts as unsent, and then again
   * when it is retried.
   */
  readonly #unsent = new Set<() => void>()

  constructor(endpoint: string, channel: ChannelOptions, owner: ConnectionOwner) {
    const { credentials, timers } = channel
    this.endpoint = endpoint
    this.position = owner.position
    this.#options = channel
    const { protocol, host } = new URL(endpoint)
    this.#origin = [
      [':scheme', protocol.slice(0, -1)],
      [':authority', host],
    ]
    const route = { credentials, addresses: owner.addresses }
    this.#session = openHttp2(endpoint, route, {
      onOpen: () => {
        this.wasOpen = true
        this.watchdog.pingAnswered()
        this.#sendUnsent()
        this.#onOpen?.()
      },
      onGoAway: (code, reason) => {
        if (code === NO_ERROR) this.#onGoAway?.()
        if (code !== INADEQUATE_SECURITY) return
        this.wasOpen = false
        this.#goawayReason = reason
      },
      onClose: () => {
        this.#stopTimers()
        this.#onClose?.()
      },
    })
    this.#pings = timers.every(PING_MS, () => {
      owner.onPing()
      this.#ping()
    })
    this.watchdog = new Watchdog(this, timers, () => {
      owner.onTick()
      if (!this.wasOpen || !this.watchdog.isHeard) return
      this.#sendUnsent()
      if (this.#isLeft && !this.isBusy) this.close()
    })
    this.watchdog.pingSent()
  }

  get receivedBytes(): number {
    return this.#session.receivedBytes
  }

  get requestBytes(): number {
    return [...this.#calls.values()].reduce((sum, call) => sum + call.sentBytes, 0)
  }

  get roundTripMs(): number {
    return this.#roundTripMs ?? 0
  }

  get isBusy(): boolean {
    return this.#calls.size > 0
  }

  get isUsable(): boolean {
    return this.#session.isUsable
  }

  get error(): Error | undefined {
    return this.#session.error
  }

  /** Explains why the endpoint does not respond. */
  problem(hasWorked: boolean): ReturnType<typeof diagnoseEndpoint> {
    return diagnoseEndpoint({
      endpoint: this.endpoint,
      credentials: this.#options.credentials,
      error: this.error,
      goawayReason: this.#goawayReason,
      nowMs: systemClock.wallMs(),
      hasWorked,
    })
  }

  begin(
    path: string,
    request: Uint8Array,
    { timeoutMs, token, isLocal, opened, isRepeatable = false, isStream }: BeginOptions,
  ): Http2Call {
    const { requiresLeader = true, messageBytesMax = MESSAGE_BYTES_MAX } = this.#options
    // A write that never left can go to another member, so a quiet member must respond first.
    const mustWait =
      !this.wasOpen ||
      this.#unsent.size > 0 ||
      (!isRepeatable &&
        this.watchdog.isQuiet &&
        this.roundTripMs <= NEAR_MS &&
        this.watchdog.probe())
    const fields = this.#fieldsOf(path)
    fields.push(['hasleader', String(requiresLeader && isLocal !== true)])
    if (token !== undefined) fields.push(['token', token])
    if (timeoutMs !== undefined) fields.push(['grpc-timeout', `${Math.ceil(timeoutMs)}m`])
    const kind = isRepeatable ? 'repeatable' : isStream ? 'stream' : 'write'
    const call = new Http2Call(this.#session, fields, { messageBytesMax, kind, calls: this.#calls })
    const send = (): void => {
      if (call.maybeSend(request, opened === undefined))
        opened?.((next) => call.maybeSend(next, false))
    }
    if (!mustWait) send()
    else if (!this.wasOpen || timeoutMs === undefined) this.#unsent.add(send)
    else {
      // The member's timeout runs from the headers on. If a pause of the program has used it up, the
      // message stays here, so that the call is certainly not applied and can be retried.
      const lateAtMs = systemClock.monotonicMs() + timeoutMs
      this.#unsent.add(() => (systemClock.monotonicMs() < lateAtMs ? send() : call.end(LATE)))
    }
    this.token = token
    this.watchdog.wake()
    return call
  }

  sendSoon(): void {
    this.#session.sendSoon()
  }

  probe(): boolean {
    if (this.#isProbing) return true
    if (!this.wasOpen || !this.isUsable) return false
    // At the limit the probe would wait here, however well the member is.
    if (this.#calls.size >= this.#session.streamsMax) return false
    this.#isProbing = true
    const stream = this.#session.request(this.#fieldsOf(PROBE_PATH), {
      headers() {},
      data() {},
      // A refusal proves as well as a response that the member runs.
      closed: () => {
        this.#isProbing = false
        if (!this.#session.isDestroyed) this.#sendUnsent()
      },
    })
    stream.write(framed(new Uint8Array(0)), true)
    return true
  }

  /**
   * Tells the member which certificate the next connection will have. Otherwise it would report this
   * program as one that must restart, and reconnecting would interrupt its streams.
   */
  reportReload({ validFromDate, validToDate }: X509Certificate): void {
    if (!this.isUsable) return
    const fields = this.#fieldsOf(PROBE_PATH)
    fields.push([RELOADED_HEADER, `${validFromDate.getTime()}-${validToDate.getTime()}`])
    const stream = this.#session.request(fields, { headers() {}, data() {}, closed() {} })
    stream.write(framed(new Uint8Array(0)), true)
  }

  evacuate(): void {
    this.#isLeft = true
    this.#unsent.clear()
    for (const call of this.#calls.values())
      if (call.sentBytes === 0 || call.kind === 'repeatable') call.end(SILENT)
  }

  abandon(): void {
    for (const call of this.#calls.values()) if (call.kind === 'write') call.end(SILENT)
    if (!this.isBusy) this.close()
  }

  onOpen(listener: () => void): void {
    this.#onOpen = listener
  }

  onClose(listener: () => void): void {
    this.#onClose = listener
  }

  /** Calls `listener` if the member sends its clients away because it is about to stop serving. */
  onGoAway(listener: () => void): void {
    this.#onGoAway = listener
  }

  /** Closes the connection after its last call. Until then, its member is still probed. */
  finish(): void {
    this.#isLeft = true
    if (!this.isBusy) this.close()
  }

  close(): void {
    this.#stopTimers()
    this.#session.destroy()
  }

  #fieldsOf(path: string): Field[] {
    return [
      [':method', 'POST'],
      this.#origin[0],
      this.#origin[1],
      [':path', path],
      ['content-type', 'application/grpc'],
      ['te', 'trailers'],
    ]
  }

  #stopTimers(): void {
    this.#pings.cancel()
    this.watchdog.stop()
  }

  #sendUnsent(): void {
    for (const send of this.#unsent) send()
    this.#unsent.clear()
  }

  #ping(): void {
    if (this.watchdog.isPingOutstanding) return
    this.watchdog.pingSent()
    // etcd disconnects a client that sends three pings without a response to a call between them.
    if (!this.isBusy) this.probe()
    const sentMs = systemClock.monotonicMs()
    this.#session.ping(() => {
      const durationMs = systemClock.monotonicMs() - sentMs
      this.watchdog.pingAnswered()
      this.#roundTripMs = Math.min(this.#roundTripMs ?? Infinity, durationMs)
    })
  }
}

function framed(message: Uint8Array): Uint8Array {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + message.length)
  bytes[0] = 0
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, PREFIX_BYTES)
  return bytes
}

interface CallParts {
  readonly messageBytesMax: number
  /** Only a repeatable call or stream may be ended early once it has been sent. */
  readonly kind: 'repeatable' | 'write' | 'stream'
  /** The call is in this table until it ends. */
  readonly calls: SerialTable<Http2Call>
}

class Http2Call implements StreamingCall, ResponseReader {
  static #count = 0
  readonly kind: CallParts['kind']
  /** This is 0 until the first message has left. */
  sentBytes = 0
  readonly #number = ++Http2Call.#count
  readonly #calls: SerialTable<Http2Call>
  #listener: Listener | undefined
  #reader: MessageReader | undefined
  readonly #stream: ClientStream
  readonly #messageBytesMax: number
  #ending: Status | undefined

  constructor(
    session: ClientConnection,
    fields: readonly Field[],
    { messageBytesMax, kind, calls }: CallParts,
  ) {
    this.kind = kind
    this.#calls = calls
    calls.add(this.#number, this)
    this.#stream = session.request(fields, this)
    this.#messageBytesMax = messageBytesMax
  }

  /** This must be called in the turn in which the call began. */
  listen(listener: Listener): void {
    this.#listener = listener
    this.#reader = new MessageReader(listener)
  }

  /** Returns false if the call has ended. */
  maybeSend(message: Uint8Array, isLast: boolean): boolean {
    if (this.#stream.isClosed) return false
    this.sentBytes ||= PREFIX_BYTES + message.length
    this.#stream.write(framed(message), isLast)
    return true
  }

  /** A call whose message never left has certainly not been applied. */
  end(ending: Status): void {
    this.cancel()
    const isUnsent = this.sentBytes === 0 && this.#ending === undefined
    this.#listener?.ended(isUnsent ? { ...ending, isUndone: true } : ending)
  }

  flow(isWanted: boolean): void {
    if (isWanted) this.#stream.resume()
    else this.#stream.pause()
  }

  cancel(): void {
    this.#calls.delete(this.#number)
    this.#reader?.close()
    this.#stream.cancel()
  }

  // ResponseReader

  headers(fields: readonly Field[]): void {
    this.#ending ??= statusOf(fields)
  }

  data(bytes: Uint8Array): void {
    // The body of an error page holds no messages.
    if (this.#ending?.details?.['httpStatus'] !== undefined) this.end(this.#ending)
    else if (this.#reader!.push(bytes, this.#messageBytesMax) !== undefined) this.end(UNREADABLE)
  }

  closed(isRefused: boolean): void {
    this.end(this.#ending ?? (isRefused ? REFUSED : LOST))
  }
}

function fieldOf(fields: readonly Field[], name: string): string | undefined {
  for (const field of fields) if (field[0] === name) return field[1]
  return undefined
}

/** Returns undefined for headers that do not end the call. */
function statusOf(fields: readonly Field[]): Status | undefined {
  const code = fieldOf(fields, 'grpc-status')
  if (code === undefined) return httpStatusOf(fields)
  if (code === '0') return OK
  const hint = fieldOf(fields, 'raftbase-hint')
  const details = detailsOf(decoded(fieldOf(fields, 'raftbase-details') ?? ''))
  return {
    code: Number(code) as Code,
    message: decoded(fieldOf(fields, 'grpc-message') ?? ''),
    ...(fieldOf(fields, 'raftbase-undone') === undefined ? {} : { isUndone: true }),
    ...(hint === undefined ? {} : { hint: decoded(hint) }),
    ...(details === undefined ? {} : { details }),
  }
}

/**
 * Returns undefined unless the response comes from something other than a gRPC server. gRPC would
 * also make 400 and 404 final, but a proxy sends those while its routes change.
 */
function httpStatusOf(fields: readonly Field[]): Status | undefined {
  const httpStatus = Number(fieldOf(fields, ':status') ?? 200)
  const isGrpc = fieldOf(fields, 'content-type')?.startsWith('application/grpc') ?? true
  if (httpStatus < 200 || (httpStatus === 200 && isGrpc)) return undefined
  if (httpStatus === 413) return TOO_LARGE_FOR_PROXY
  const message = `the endpoint answered with HTTP ${httpStatus} instead of gRPC: check that it is a member's client URL, or a proxy that admits this client and reaches a member`
  return { ...status(HTTP_REFUSALS[httpStatus] ?? 'unavailable', message), details: { httpStatus } }
}

function decoded(message: string): string {
  try {
    return decodeURIComponent(message)
  } catch {
    return message
  }
}
