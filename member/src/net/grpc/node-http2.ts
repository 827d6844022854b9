// gRPC on the HTTP/2 of Node.js, for `-client-http2=node`. A call's state is attached to its
// stream, so each call costs one object and no closure.

import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Duplex } from 'node:stream'
import { systemTimers } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Account } from '../budget/account.ts'
import { SlicedWriter } from '../budget/sliced-writer.ts'
import { FloodGuard } from '../http2/flood-guard.ts'
import { noteReload, RELOADED_HEADER } from '../tls/client-certificates.ts'
import { verifiedCommonName } from '../tls/common-name.ts'
import type {
  Accept,
  ServePlain,
  Call,
  CallHandler,
  CallMeter,
  ConnectionLimits,
} from './connection.ts'
import { GzipReader, readerFor } from './gzip-reader.ts'
import { loneMessage, type MessageReader } from './message-reader.ts'
import { prefixed, refusal, trailersOf } from './on-the-wire.ts'
import { CODES, FAILURE, OK, type Status, status, TOO_MANY_REQUESTS } from './status.ts'

interface Http2Options {
  readonly accept: Accept
  /** The meters, by the path of the method. */
  readonly meters?: ReadonlyMap<string, CallMeter> | undefined
  readonly servePlain: ServePlain
  readonly limits: ConnectionLimits
  readonly log: Pick<Logger, 'error' | 'debug'>
  /** Runs for each ping from the client. Returns true if the client has sent too many. */
  readonly onPing?: () => boolean
  readonly onClose: (connection: NodeConnection) => void
}

type CallOptions = Http2Options & {
  readonly calls: Set<Http2Call>
  readonly account: Account
  /** Runs when a call closes before its response has begun. */
  readonly onCancel: () => void
  readonly commonName: string | undefined
}

/** This estimates the memory of a stream without its headers. */
const STREAM_BYTES = 3072
const GRPC_TYPE = 'application/grpc'
/** The flow control windows for data from the client, per call and per connection. */
const CALL_WINDOW_BYTES = 256 * 1024
const CONNECTION_WINDOW_BYTES = 4 * 1024 * 1024
/** Megabytes that Node.js may hold for a connection before it refuses further calls. */
const SESSION_MEGABYTES_MAX = 64
/** The limit on pings between two requests. A client that sends more is doing no useful work. */
const IDLE_PINGS_MAX = 100
/**
 * The limit on SETTINGS frames between two requests. Node.js limits only those whose
 * acknowledgements are not read.
 */
const SETTINGS_MAX = 1000
/** Node.js counts every reset, so its bound for ten seconds must exceed the open calls. */
const SPARE_RESETS = 1000
const RESETS_MAX = 100_000

const HEADERS = {
  ':status': 200,
  'content-type': GRPC_TYPE,
  'grpc-accept-encoding': 'identity,gzip',
}
const WITH_TRAILERS = { waitForTrailers: true }
const WITHOUT_BODY = { endStream: true }
const OK_TRAILERS = { 'grpc-status': '0' }
const LATE = status('deadlineExceeded', 'grpc: the request did not arrive in time')

/** Serves one connection that begins with the HTTP/2 preface. */
export class NodeConnection {
  readonly #socket: Duplex
  readonly #session: ServerHttp2Session
  readonly #options: CallOptions
  readonly #calls = new Set<Http2Call>()
  readonly #guard = new FloodGuard()
  /** The number of open requests that are not gRPC. */
  #plainCount = 0
  #idlePings = 0
  /** The number of checks since the connection last had a call or a ping. */
  #idleChecks = 0
  /** The number of SETTINGS frames since the last request. */
  #settingsCount = 0
  /**
   * The last stream whose headers are known to be complete, and the last stream that had begun at
   * the previous check.
   */
  #wholeStream = 0
  #begunStream = 0
  #hasSentGoAway = false
  /** The number of checks since the session was destroyed. */
  #lateChecks = 0

  constructor(socket: Duplex, options: Http2Options) {
    const { limits, log } = options
    this.#socket = socket
    this.#options = {
      ...options,
      account: limits.budget.accountOf(socket),
      calls: this.#calls,
      commonName: verifiedCommonName(socket),
      onCancel: () => this.#onCancel(),
    }
    const resets = Math.min(limits.callsMax + SPARE_RESETS, RESETS_MAX)
    this.#session = http2().performServerHandshake(socket, {
      maxSessionMemory: SESSION_MEGABYTES_MAX,
      streamResetBurst: resets,
      streamResetRate: Math.ceil(resets / 10),
      settings: {
        maxConcurrentStreams: limits.callsMax,
        maxHeaderListSize: limits.headerBytesMax,
        initialWindowSize: CALL_WINDOW_BYTES,
        enablePush: false,
      },
    })
    const session = this.#session
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    session.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      this.#idlePings = 0
      this.#idleChecks = 0
      this.#settingsCount = 0
      this.#wholeStream = stream.id ?? this.#wholeStream
      this.#serve(stream, headers)
    })
    session.on('ping', () => this.#onPing())
    session.on('remoteSettings', () => {
      if (++this.#settingsCount > SETTINGS_MAX)
        this.#goAway('too many frames without useful content')
    })
    session.on('error', (err) => log.debug({ err }, 'http/2 connection failed'))
    session.once('close', () => options.onClose(this))
  }

  ping(): void {
    if (!this.#session.destroyed) this.#session.ping(ignore)
  }

  /** Destroys the connection at once, without waiting for the client to read. */
  cut(): void {
    this.#session.destroy()
    this.#socket.destroy()
  }

  get mayGetCalls(): boolean {
    return !this.#session.closed && !this.#session.destroyed
  }

  /** Node.js ignores new streams after any GOAWAY, so this can only be `close`. */
  announceClose(): void {
    this.close()
  }

  /** Accepts no more calls, and closes the connection once the open ones have ended. */
  close(): void {
    this.#session.close()
  }

  /**
   * Ends the calls whose message was already incomplete at the previous check, and closes a
   * connection that has long been idle. Node.js' own session timeout is not used, because it keeps
   * a closed session in memory until it fires.
   */
  check(): void {
    this.#guard.check()
    for (const call of this.#calls) call.endIfLate()
    this.#idleChecks = this.#isBusy ? 0 : this.#idleChecks + 1
    if (this.#idleChecks > this.#options.limits.idleChecksMax) this.#session.close()
    if (!this.#session.destroyed) this.#checkHeaders()
    else if (++this.#lateChecks > 1) this.cut()
  }

  /**
   * Node.js reports a stream only once its headers are complete, and never reports one that it has
   * refused. A ping distinguishes the two cases, because a client in the middle of a header block
   * cannot acknowledge it.
   */
  #checkHeaders(): void {
    const session = this.#session
    if (this.#begunStream > this.#wholeStream) {
      this.cut()
      return
    }
    const begun = session.state.lastProcStreamID ?? 0
    this.#begunStream = begun
    if (begun <= this.#wholeStream) return
    session.ping((error) => {
      if (error === null) this.#wholeStream = Math.max(this.#wholeStream, begun)
    })
  }

  get #isBusy(): boolean {
    return this.#calls.size > 0 || this.#plainCount > 0
  }

  #onCancel(): void {
    try {
      this.#guard.countCancel(this.#calls.size)
    } catch (flood) {
      this.#goAway((flood as Error).message)
    }
  }

  #onPing(): void {
    this.#idleChecks = 0
    const isIdle = !this.#isBusy && ++this.#idlePings > IDLE_PINGS_MAX
    if (isIdle || this.#options.onPing?.() === true) this.#goAway('too_many_pings')
  }

  #goAway(reason: string): void {
    const session = this.#session
    if (session.destroyed || this.#hasSentGoAway) return
    this.#hasSentGoAway = true
    session.goaway(http2().constants.NGHTTP2_ENHANCE_YOUR_CALM, undefined, Buffer.from(reason))
    session.close()
    // Long-lived calls would keep the session open. Node.js writes the GOAWAY first, at the end of
    // this turn.
    systemTimers.endOfTurn(() => session.destroy())
  }

  #maybeCharge(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): boolean {
    const { account, limits } = this.#options
    const bytes = streamBytes(headers)
    if (!limits.budget.maybeAddCall(bytes, account)) return false
    stream.once('close', () => limits.budget.removeCall(bytes, account))
    return true
  }

  #serve(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    // The `close` event follows and cleans up. A client that disconnects is not the member's
    // failure.
    stream.on('error', ignore)
    const isGrpc = headers['content-type']?.startsWith(GRPC_TYPE) === true
    if (!this.#maybeCharge(stream, headers)) {
      if (stream.destroyed || stream.closed) return
      if (isGrpc) stream.respond({ ...HEADERS, ...trailersOf(TOO_MANY_REQUESTS) }, WITHOUT_BODY)
      else stream.close(http2().constants.NGHTTP2_REFUSED_STREAM)
      return
    }
    if (!isGrpc) {
      this.#plainCount++
      stream.once('close', () => this.#plainCount--)
      this.#options.servePlain(stream, headers)
      return
    }
    const reloaded = headers[RELOADED_HEADER]
    if (typeof reloaded === 'string') noteReload(this.#socket, reloaded)
    const served = stream as ServedStream
    try {
      served.call = new Http2Call(served, headers, this.#options)
    } catch (err) {
      this.#options.log.error({ err }, 'call failed before it started')
      stream.destroy()
      return
    }
    stream.on('data', onData)
    stream.once('end', onEnd)
    stream.on('drain', onDrain)
    stream.once('close', onClose)
    stream.once('wantTrailers', onWantTrailers)
  }
}

type ServedStream = ServerHttp2Stream & { call: Http2Call }

function ignore(): void {}

function onData(this: ServerHttp2Stream, chunk: Uint8Array): void {
  ;(this as ServedStream).call.received(chunk)
}

function onEnd(this: ServerHttp2Stream): void {
  ;(this as ServedStream).call.halfClosed()
}

function onDrain(this: ServerHttp2Stream): void {
  ;(this as ServedStream).call.drained()
}

function onClose(this: ServerHttp2Stream): void {
  ;(this as ServedStream).call.closed()
}

function onWantTrailers(this: ServerHttp2Stream): void {
  this.sendTrailers((this as ServedStream).call.trailers)
}

function streamBytes(headers: IncomingHttpHeaders): number {
  let bytes = STREAM_BYTES
  for (const name in headers) bytes += name.length + String(headers[name]).length
  return bytes
}

class Http2Call implements Call {
  readonly #stream: ServerHttp2Stream
  readonly #headers: IncomingHttpHeaders
  readonly #options: CallOptions
  readonly #writer: SlicedWriter
  #reader: MessageReader | GzipReader | undefined
  user: string | undefined
  share: Call['share']
  readonly #meter: CallMeter | undefined
  readonly #startedMs: number
  readonly #handler: CallHandler
  trailers: Record<string, string> = OK_TRAILERS
  #hasEnded = false
  /** True if a message was outstanding at the previous check. */
  #isLate = false

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, options: CallOptions) {
    this.#stream = stream
    this.#writer = new SlicedWriter(stream, options.account)
    this.#headers = headers
    this.#options = options
    this.#meter = options.meters?.get(this.path)
    this.#startedMs = this.#meter?.started(this) ?? 0
    options.calls.add(this)
    this.#handler = options.accept(this)
  }

  get path(): string {
    return this.#headers[':path'] ?? ''
  }

  get account(): Account {
    return this.#options.account
  }

  get chargedBytes(): number {
    return streamBytes(this.#headers)
  }

  get commonName(): string | undefined {
    return this.#options.commonName
  }

  header(name: string): string | undefined {
    const value = this.#headers[name]
    return typeof value === 'string' ? value : value?.[0]
  }

  send(message: Uint8Array): boolean {
    return this.sendPiece(prefixed(message))
  }

  sendPiece(bytes: Uint8Array): boolean {
    if (this.#hasEnded || this.#stream.destroyed || this.#stream.closed) return true
    if (!this.#stream.headersSent) this.#stream.respond(HEADERS, WITH_TRAILERS)
    this.#meter?.sent(bytes.length)
    this.#writer.write(bytes)
    return !this.#writer.isBlocked
  }

  end(ending: Status, message?: Uint8Array): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#meter?.ended(ending.code, this.#startedMs, this.user)
    this.#reader?.close()
    const stream = this.#stream
    if (stream.destroyed || stream.closed) return
    if (message !== undefined) this.#meter?.sent(message.length)
    if (ending !== OK) this.trailers = trailersOf(ending)
    if (!stream.headersSent && message === undefined) {
      stream.respond({ ...HEADERS, ...this.trailers }, WITHOUT_BODY)
    } else {
      if (!stream.headersSent) stream.respond(HEADERS, WITH_TRAILERS)
      this.#writer.end(message === undefined ? undefined : prefixed(message))
    }
    // Anything that the client still sends is discarded.
    stream.resume()
  }

  received(chunk: Uint8Array): void {
    if (this.#hasEnded) return
    this.#meter?.received(chunk.length)
    const { limits } = this.#options
    try {
      const lone =
        this.#reader === undefined ? loneMessage(chunk, limits.messageBytesMax) : undefined
      if (lone !== undefined) {
        this.message(lone)
        return
      }
      this.#reader ??= readerFor(this, limits)
      const unreadable = this.#reader.push(chunk, limits.messageBytesMax)
      if (unreadable !== undefined) this.end(refusal(unreadable, limits.messageBytesMax))
    } catch (err) {
      this.fail(err)
    }
  }

  /** The reader calls this. The time limit starts again for the next message. */
  message(bytes: Uint8Array): void {
    this.#isLate = false
    this.#handler.message(bytes)
  }

  halfClosed(): void {
    if (this.#hasEnded) return
    if (this.#reader instanceof GzipReader && this.#reader.maybeDeferHalfClose()) return
    try {
      this.#handler.halfClosed()
    } catch (err) {
      this.fail(err)
    }
  }

  drained(): void {
    this.#writer.drained()
    if (this.#hasEnded || this.#writer.isBlocked) return
    try {
      this.#handler.ready()
    } catch (err) {
      this.fail(err)
    }
  }

  closed(): void {
    if (!this.#hasEnded) this.#meter?.ended(CODES.canceled, this.#startedMs, this.user)
    this.#hasEnded = true
    this.#reader?.close()
    if (!this.#stream.headersSent) this.#options.onCancel()
    this.#options.calls.delete(this)
    try {
      this.#handler.closed()
    } catch (err) {
      this.fail(err)
    }
  }

  /** Ends only this call. No caller could handle the error, so throwing would end the process. */
  fail(err: unknown): void {
    this.#options.log.error({ err, method: this.path }, 'call failed')
    this.end(FAILURE)
  }

  endIfLate(): void {
    const isWaiting = (this.#reader?.pendingBytes ?? 0) > 0 || this.#handler.needsMessage
    if (isWaiting && this.#isLate) this.end(LATE)
    this.#isLate = isWaiting
  }
}

/** Most members never use the module, so they do not load it. */
function http2() {
  return process.getBuiltinModule('node:http2')
}
