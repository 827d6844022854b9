// Carries calls over the network to one member at a time, and fails over to the next when that
// member is down, hangs or has no leader.

import { Buffer } from 'node:buffer'
import { systemClock, type TimerHandle, type Timers } from '../../../lib/clock.ts'
import { INADEQUATE_SECURITY } from '../tls/http2-refusal.ts'
import { MessageReader, PREFIX_BYTES } from '../grpc/message-reader.ts'
import { CODES, type Code, OK, status, type Status, type StatusDetails } from '../grpc/status.ts'
import type { ClientConnection } from '../http2/client-connection.ts'
import type { ClientStream, ResponseReader } from '../http2/client-stream.ts'
import { NO_ERROR } from '../http2/frames.ts'
import type { Field } from '../http2/hpack.ts'
import type { Channel, StreamingCall, Listener, Reply, SendOptions } from './channel.ts'
import type { Credentials } from './credentials.ts'
import { diagnoseEndpoint } from './endpoint-problem.ts'
import { LEADERLESS, reportsNoLeader } from './failures.ts'
import { openHttp2 } from './open-http2.ts'

/** If a ping gets no response for this long, the member or its network is considered hung. */
const PING_MS = 2000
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
const LATE = status('unavailable', 'no answer came in time')
const UNREADABLE = status('unavailable', 'the answer is too large, or compressed')

interface ChannelOptions {
  readonly endpoints: readonly string[]
  readonly credentials: Credentials
  readonly timers: Timers
  /** The index of the endpoint to try first. */
  readonly first: number
  /** Unless this is false, a member without a leader refuses a call at once. */
  readonly requiresLeader?: boolean
  readonly messageBytesMax?: number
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
  isClosed = false
  isLeaderless = false

  constructor(options: ChannelOptions) {
    this.#options = options
    this.#next = options.first
  }

  call(
    path: string,
    request: Uint8Array,
    { timeoutMs, signal, token, isLocal }: SendOptions,
  ): Promise<Reply> {
    if (this.isClosed) return Promise.resolve({ status: CLOSED, isUnsent: true })
    const connection = this.#connected()
    return new Promise((resolve) => {
      let message: Uint8Array | undefined
      const call = connection.begin(path, request, { timeoutMs, token, isLocal })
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
    const call = connection.begin(path, request, { token, opened: listener.opened })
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
    this.#options = { ...this.#options, ...changes }
    this.#unusable.clear()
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
      const { endpoints } = this.#options
      const endpoint = endpoints[this.#next % endpoints.length]!
      const connection = new Connection(endpoint, this.#options)
      this.#open.add(connection)
      connection.onClose(() => this.#open.delete(connection))
      connection.onGoAway(() => this.#leave(connection))
      this.#connection = connection
    }
    return this.#connection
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
    return this.#unusable.size === this.#options.endpoints.length
      ? { ...ending, isLasting: true }
      : ending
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
function shouldFailOver({ code }: Status): boolean {
  return code === CODES.unavailable
}

class Connection {
  readonly #session: ClientConnection
  /** These fields are the same in every request. */
  readonly #origin: readonly [scheme: Field, authority: Field]
  readonly #pings: TimerHandle
  readonly endpoint: string
  readonly #options: ChannelOptions
  #isResponsive = true
  #onClose: (() => void) | undefined
  #onGoAway: (() => void) | undefined
  /** The reason that the member gave in its GOAWAY frame. */
  #goawayReason = ''
  /** True once the member has sent its SETTINGS frame. Until then, requests count as unsent. */
  wasOpen = false

  constructor(endpoint: string, channel: ChannelOptions) {
    const { credentials, timers } = channel
    this.endpoint = endpoint
    this.#options = channel
    const { protocol, host } = new URL(endpoint)
    this.#origin = [
      [':scheme', protocol.slice(0, -1)],
      [':authority', host],
    ]
    this.#session = openHttp2(endpoint, credentials, {
      onOpen: () => {
        this.wasOpen = true
      },
      onGoAway: (code, reason) => {
        if (code === NO_ERROR) this.#onGoAway?.()
        if (code !== INADEQUATE_SECURITY) return
        this.wasOpen = false
        this.#goawayReason = reason
      },
      onClose: () => {
        this.#pings.cancel()
        this.#onClose?.()
      },
    })
    this.#pings = timers.every(PING_MS, () => this.#ping())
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
    { timeoutMs, token, isLocal, opened }: SendOptions & Pick<Listener, 'opened'>,
  ): Http2Call {
    const { requiresLeader = true, messageBytesMax = MESSAGE_BYTES_MAX } = this.#options
    const fields: Field[] = [
      [':method', 'POST'],
      this.#origin[0],
      this.#origin[1],
      [':path', path],
      ['content-type', 'application/grpc'],
      ['te', 'trailers'],
      ['hasleader', String(requiresLeader && isLocal !== true)],
    ]
    if (token !== undefined) fields.push(['token', token])
    if (timeoutMs !== undefined) fields.push(['grpc-timeout', `${Math.ceil(timeoutMs)}m`])
    const call = new Http2Call(this.#session, fields, messageBytesMax)
    call.send(request, opened === undefined)
    opened?.((next) => call.send(next, false))
    return call
  }

  onClose(listener: () => void): void {
    this.#onClose = listener
  }

  /** Calls `listener` if the member sends its clients away because it is about to stop serving. */
  onGoAway(listener: () => void): void {
    this.#onGoAway = listener
  }

  /** Accepts no more calls, and closes the connection when the last one ends. */
  finish(): void {
    this.#session.close()
  }

  close(): void {
    this.#pings.cancel()
    this.#session.destroy()
  }

  #ping(): void {
    if (!this.#isResponsive || !this.wasOpen) {
      this.close()
      return
    }
    this.#isResponsive = false
    this.#session.ping(() => {
      this.#isResponsive = true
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

class Http2Call implements StreamingCall, ResponseReader {
  readonly #stream: ClientStream
  readonly #messageBytesMax: number
  #listener: Listener | undefined
  #reader: MessageReader | undefined
  #ending: Status | undefined

  constructor(session: ClientConnection, fields: readonly Field[], messageBytesMax: number) {
    this.#stream = session.request(fields, this)
    this.#messageBytesMax = messageBytesMax
  }

  send(message: Uint8Array, isLast: boolean): void {
    this.#stream.write(framed(message), isLast)
  }

  /** This must be called in the turn in which the call began. */
  listen(listener: Listener): void {
    this.#listener = listener
    this.#reader = new MessageReader(listener)
  }

  flow(isWanted: boolean): void {
    if (isWanted) this.#stream.resume()
    else this.#stream.pause()
  }

  cancel(): void {
    this.#reader?.close()
    this.#stream.cancel()
  }

  // ResponseReader

  headers(fields: readonly Field[]): void {
    this.#ending ??= statusOf(fields)
  }

  data(bytes: Uint8Array): void {
    if (this.#reader!.push(bytes, this.#messageBytesMax) === undefined) return
    this.cancel()
    this.#listener!.ended(UNREADABLE)
  }

  closed(isRefused: boolean): void {
    this.#listener!.ended(this.#ending ?? (isRefused ? REFUSED : LOST))
  }
}

function fieldOf(fields: readonly Field[], name: string): string | undefined {
  for (const field of fields) if (field[0] === name) return field[1]
  return undefined
}

/** Returns undefined for headers that do not end the call. */
function statusOf(fields: readonly Field[]): Status | undefined {
  const code = fieldOf(fields, 'grpc-status')
  if (code === undefined) {
    const http = Number(fieldOf(fields, ':status') ?? 200)
    if (http <= 200) return undefined
    return status('unavailable', `the endpoint is not a member's client URL (HTTP ${http})`)
  }
  if (code === '0') return OK
  const hint = fieldOf(fields, 'raftbase-hint')
  const details = detailsOf(fieldOf(fields, 'raftbase-details'))
  return {
    code: Number(code) as Code,
    message: decoded(fieldOf(fields, 'grpc-message') ?? ''),
    ...(fieldOf(fields, 'raftbase-undone') === undefined ? {} : { isUndone: true }),
    ...(hint === undefined ? {} : { hint: decoded(hint) }),
    ...(details === undefined ? {} : { details }),
  }
}

/** Returns undefined if the header is missing or malformed. */
function detailsOf(text: string | undefined): StatusDetails | undefined {
  if (text === undefined) return undefined
  try {
    const details: unknown = JSON.parse(decoded(text))
    return isDetails(details) ? details : undefined
  } catch {
    return undefined
  }
}

function isDetails(value: unknown): value is StatusDetails {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.values(value).every((one) => ['string', 'number'].includes(typeof one))
}

function decoded(message: string): string {
  try {
    return decodeURIComponent(message)
  } catch {
    return message
  }
}
