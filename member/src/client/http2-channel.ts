// Carries calls over the network to one member at a time, and fails over to the next when that
// member is down, hangs or has no leader. It is our only client that uses Node.js's HTTP/2.

import { Buffer } from 'node:buffer'
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2'
import { systemClock, type TimerHandle, type Timers } from '../../../lib/clock.ts'
import { ADDRESS_TIMEOUT_MS } from '../../../lib/net/far-hosts.ts'
import { INADEQUATE_SECURITY } from '../tls/http2-refusal.ts'
import { MessageReader, PREFIX_BYTES } from '../grpc/message-reader.ts'
import { CODES, type Code, OK, status, type Status, type StatusDetails } from '../grpc/status.ts'
import type { Channel, StreamingCall, Listener, Reply, SendOptions } from './channel.ts'
import type { Credentials } from './credentials.ts'
import { diagnoseEndpoint } from './endpoint-problem.ts'
import { LEADERLESS, reportsNoLeader } from './failures.ts'

/** If a ping gets no response for this long, the member or its network is considered hung. */
const PING_MS = 2000
/** The response gets this much longer to arrive than the timeout that the member was given. */
const GRACE_MS = 500
const MESSAGE_BYTES_MAX = 1024 * 1024 * 1024
const WINDOW_BYTES = 4 * 1024 * 1024
const GRPC = 'application/grpc'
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
  readonly #session: ClientHttp2Session
  readonly #pings: TimerHandle
  readonly endpoint: string
  readonly #options: ChannelOptions
  #isResponsive = true
  error: Error | undefined
  /** The reason that the member gave in its GOAWAY frame. */
  #goawayReason = ''
  /** True once the member has sent its SETTINGS frame. Until then, requests count as unsent. */
  wasOpen = false
  /**
   * Each function writes the message of a call that began before that frame. A message that left
   * earlier could be applied while it counts as unsent, and then again when it is retried.
   */
  readonly #unsent = new Set<() => void>()

  constructor(endpoint: string, channel: ChannelOptions) {
    const { credentials, timers } = channel
    this.endpoint = endpoint
    this.#options = channel
    const options = {
      ...credentials,
      // As in Go, a given CA is trusted even if it is an intermediate.
      allowPartialTrustChain: true,
      autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
      // Node.js resets calls once unsent requests exceed this many megabytes, 10 by default.
      maxSessionMemory: Math.ceil(MESSAGE_BYTES_MAX / 1e6),
      settings: { initialWindowSize: WINDOW_BYTES, enablePush: false },
    }
    this.#session = connect(endpoint, options)
    this.#session.once('remoteSettings', () => {
      this.wasOpen = true
      this.#session.setLocalWindowSize(4 * WINDOW_BYTES)
      for (const send of this.#unsent) send()
      this.#unsent.clear()
    })
    this.#session.once('goaway', (code, _lastStream, debugData) => {
      if (code !== INADEQUATE_SECURITY) return
      this.wasOpen = false
      this.#goawayReason = Buffer.from(debugData ?? []).toString()
    })
    // Each call learns of the error when its own stream closes.
    this.#session.on('error', (error) => {
      this.error = error
    })
    this.#session.once('close', () => this.#pings.cancel())
    this.#pings = timers.every(PING_MS, () => this.#ping())
  }

  get isUsable(): boolean {
    return !this.#session.closed && !this.#session.destroyed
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
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': GRPC,
      te: 'trailers',
      hasleader: String(requiresLeader && isLocal !== true),
      ...(token === undefined ? {} : { token }),
      ...(timeoutMs === undefined ? {} : { 'grpc-timeout': `${Math.ceil(timeoutMs)}m` }),
    })
    // The stream gets a connection's error before the session does. Its own `close` follows.
    stream.on('error', (error) => {
      const cause = error.cause instanceof Error ? error.cause : error
      // A local cancellation does not explain why the connection failed.
      if (!('code' in cause) || cause.code !== 'ERR_HTTP2_STREAM_CANCEL') this.error ??= cause
    })
    const send = (): void => {
      if (!stream.writable) return
      if (opened === undefined) stream.end(framed(request))
      else {
        stream.write(framed(request))
        // A stream closes only when both sides have ended, and not every server resets it.
        stream.once('end', () => stream.end())
        opened((next) => {
          if (stream.writable) stream.write(framed(next))
        })
      }
    }
    if (this.wasOpen) send()
    else this.#unsent.add(send)
    return new Http2Call(stream, messageBytesMax)
  }

  onClose(listener: () => void): void {
    this.#session.once('close', listener)
  }

  /** Calls `listener` if the member sends its clients away because it is about to stop serving. */
  onGoAway(listener: () => void): void {
    this.#session.once('goaway', (code) => {
      if (code === constants.NGHTTP2_NO_ERROR) listener()
    })
  }

  /** Accepts no more calls, and closes the connection when the last one ends. */
  finish(): void {
    if (this.isUsable) this.#session.close()
  }

  close(): void {
    this.#pings.cancel()
    this.#session.destroy()
  }

  #ping(): void {
    // A destroyed session throws on a ping, and emits `close` only when its socket has closed.
    if (!this.#isResponsive || !this.wasOpen || this.#session.destroyed) {
      this.close()
      return
    }
    this.#isResponsive = false
    this.#session.ping((error) => {
      this.#isResponsive = error === null
    })
  }
}

function framed(message: Uint8Array): Uint8Array {
  const head = Buffer.alloc(PREFIX_BYTES)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

class Http2Call implements StreamingCall {
  readonly #stream: ClientHttp2Stream
  readonly #messageBytesMax: number
  #ending: Status | undefined

  constructor(stream: ClientHttp2Stream, messageBytesMax: number) {
    this.#stream = stream
    this.#messageBytesMax = messageBytesMax
  }

  listen(listener: Listener): void {
    const stream = this.#stream
    const reader = new MessageReader(listener)
    const onHeaders = (headers: IncomingHttpHeaders): void => {
      this.#ending ??= statusOf(headers)
    }
    stream.on('response', onHeaders)
    stream.on('trailers', onHeaders)
    stream.on('data', (chunk: Uint8Array) => {
      if (reader.push(chunk, this.#messageBytesMax) === undefined) return
      this.#ending = UNREADABLE
      reader.close()
      stream.close(constants.NGHTTP2_CANCEL)
    })
    stream.once('close', () => {
      const isRefused = stream.rstCode === constants.NGHTTP2_REFUSED_STREAM
      listener.ended(this.#ending ?? (isRefused ? REFUSED : LOST))
    })
  }

  flow(isWanted: boolean): void {
    if (isWanted) this.#stream.resume()
    else this.#stream.pause()
  }

  cancel(): void {
    this.#stream.removeAllListeners('close')
    if (!this.#stream.closed) this.#stream.close(constants.NGHTTP2_CANCEL)
  }
}

/** Returns undefined for headers that do not end the call. */
function statusOf(headers: IncomingHttpHeaders): Status | undefined {
  const code = headers['grpc-status']
  if (code === undefined) {
    const http = Number(headers[':status'] ?? 200)
    if (http === 200) return undefined
    return status('unavailable', `the endpoint is not a member's client URL (HTTP ${http})`)
  }
  if (code === '0') return OK
  const hint = headers['raftbase-hint']
  const details = detailsOf(headers['raftbase-details'])
  return {
    code: Number(code) as Code,
    message: decoded(String(headers['grpc-message'] ?? '')),
    ...(headers['raftbase-undone'] === undefined ? {} : { isUndone: true }),
    ...(hint === undefined ? {} : { hint: decoded(String(hint)) }),
    ...(details === undefined ? {} : { details }),
  }
}

/** Returns undefined if the header is missing or malformed. */
function detailsOf(text: string | readonly string[] | undefined): StatusDetails | undefined {
  if (typeof text !== 'string') return undefined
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
