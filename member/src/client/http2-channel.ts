// Calls over the network, to one member at a time: to the next as soon as this one is gone, hangs or has no leader. The only
// client of ours that knows Node.js' HTTP/2.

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
import { NOT_LET_IN } from '../../../lib/net/http2-farewell.ts'
import { MessageReader, PREFIX_BYTES } from '../grpc/message-reader.ts'
import { CODES, type Code, OK, status, type Status, type StatusDetails } from '../grpc/status.ts'
import type { Channel, StreamingCall, Listener, Reply, SendOptions } from './channel.ts'
import type { Credentials } from './credentials.ts'
import { diagnoseEndpoint } from './endpoint-trouble.ts'

/** A member that does not answer a ping for so long hangs, or its network does. */
const PING_MS = 2000
/** Beyond the time that the member was given, for its answer to arrive. */
const GRACE_MS = 500
const MESSAGE_BYTES_MAX = 1024 * 1024 * 1024
const WINDOW_BYTES = 4 * 1024 * 1024
const GRPC = 'application/grpc'
const CLOSED = status('unavailable', 'the client has been closed')
const LOST = status('unavailable', 'the connection was lost before an answer came')
const LATE = status('unavailable', 'no answer came in time')
const UNREADABLE = status('unavailable', 'the answer is too large, or compressed')

interface ChannelOptions {
  readonly endpoints: readonly string[]
  readonly credentials: Credentials
  readonly timers: Timers
  /** The endpoint that is asked first. */
  readonly first: number
  /** Unless this is false, a member without a leader refuses a call at once. */
  readonly requiresLeader?: boolean
  readonly messageBytesMax?: number
}

export class Http2Channel implements Channel {
  readonly #options: ChannelOptions
  #next: number
  #connection: Connection | undefined
  /** Endpoints that cannot be used as they are. */
  readonly #unusable = new Set<string>()
  /** Any of them has: what is wrong with a member then may be over soon. */
  #hasWorked = false
  isClosed = false

  constructor(options: ChannelOptions) {
    this.#options = options
    this.#next = options.first
  }

  call(
    path: string,
    request: Uint8Array,
    { timeoutMs, signal, token }: SendOptions,
  ): Promise<Reply> {
    if (this.isClosed) return Promise.resolve({ status: CLOSED, isUnsent: true })
    const connection = this.#connected()
    return new Promise((resolve) => {
      let message: Uint8Array | undefined
      const call = connection.begin(path, request, { timeoutMs, token })
      const limit =
        timeoutMs === undefined
          ? undefined
          : this.#options.timers.after(timeoutMs + GRACE_MS, () => finish(LATE))
      const onAbort = (): void => finish(LOST)
      const finish = (ending: Status): void => {
        limit?.cancel()
        signal?.removeEventListener('abort', onAbort)
        call.cancel()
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
        if (shouldFailOver(ending)) this.#leave(connection)
        listener.ended(this.#connectFailureOf(connection) ?? ending)
      },
    })
    return call
  }

  close(): void {
    this.isClosed = true
    this.#connection?.close()
  }

  #connected(): Connection {
    if (this.#connection?.isUsable !== true) {
      const { endpoints } = this.#options
      const endpoint = endpoints[this.#next % endpoints.length]!
      this.#connection = new Connection(endpoint, this.#options)
    }
    return this.#connection
  }

  /** Why nothing was sent over it; undefined when it was open. */
  #connectFailureOf(connection: Connection): Status | undefined {
    if (connection.wasOpen) {
      this.#hasWorked = true
      this.#unusable.clear()
      return undefined
    }
    const { text, isPermanent, isOurs } = connection.problem
    const { endpoint } = connection
    if (isOurs || (isPermanent && !this.#hasWorked)) this.#unusable.add(endpoint)
    else this.#unusable.delete(endpoint)
    const ending = status('unavailable', text)
    return this.#unusable.size === this.#options.endpoints.length
      ? { ...ending, isLasting: true }
      : ending
  }

  /** What comes next goes to another member; calls under way stay where they are. */
  #leave(connection: Connection): void {
    if (connection !== this.#connection) return
    this.#next++
    this.#connection = undefined
    connection.finish()
  }
}

/** Any other code is the member's verdict on the request: the others would say the same. */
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
  /** What the member said as it hung up. */
  #goawayReason = ''
  /** Whether the member has said its first word: before it, no request counts. */
  wasOpen = false

  constructor(endpoint: string, channel: ChannelOptions) {
    const { credentials, timers } = channel
    this.endpoint = endpoint
    this.#options = channel
    const options = {
      ...credentials,
      // As Go's programs do: an authority that is given counts, also when another one signed it.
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
    })
    this.#session.once('goaway', (code, _lastStream, debugData) => {
      if (code !== NOT_LET_IN) return
      this.wasOpen = false
      this.#goawayReason = Buffer.from(debugData ?? []).toString()
    })
    // Each call hears of it by its own end.
    this.#session.on('error', (error) => {
      this.error = error
    })
    this.#session.once('close', () => this.#pings.cancel())
    this.#pings = timers.every(PING_MS, () => this.#ping())
  }

  get isUsable(): boolean {
    return !this.#session.closed && !this.#session.destroyed
  }

  /** Why nobody answers there. */
  get problem(): ReturnType<typeof diagnoseEndpoint> {
    return diagnoseEndpoint({
      endpoint: this.endpoint,
      credentials: this.#options.credentials,
      error: this.error,
      goawayReason: this.#goawayReason,
      nowMs: systemClock.wallMs(),
    })
  }

  begin(
    path: string,
    request: Uint8Array,
    { timeoutMs, token, opened }: SendOptions & Pick<Listener, 'opened'>,
  ): Http2Call {
    const { requiresLeader = true, messageBytesMax = MESSAGE_BYTES_MAX } = this.#options
    const stream = this.#session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': GRPC,
      te: 'trailers',
      hasleader: String(requiresLeader),
      ...(token === undefined ? {} : { token }),
      ...(timeoutMs === undefined ? {} : { 'grpc-timeout': `${Math.ceil(timeoutMs)}m` }),
    })
    // It hears of what ends the connection before the connection says so; its own `close` follows.
    stream.on('error', (error) => {
      const cause = error.cause instanceof Error ? error.cause : error
      // It was given up here, and that is no reason.
      if (!('code' in cause) || cause.code !== 'ERR_HTTP2_STREAM_CANCEL') this.error ??= cause
    })
    if (opened === undefined) stream.end(framed(request))
    else {
      stream.write(framed(request))
      opened((next) => {
        if (stream.writable) stream.write(framed(next))
      })
    }
    return new Http2Call(stream, messageBytesMax)
  }

  /** No more calls; ends with the last of them. */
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
    stream.once('close', () => listener.ended(this.#ending ?? LOST))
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

/** Undefined while the call goes on. */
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

/** Undefined where a member says nothing that can be read. */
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
