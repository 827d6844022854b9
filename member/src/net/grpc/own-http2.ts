// gRPC on raftbase's own HTTP/2 (../http2/), with or without TLS. It is used unless
// `-client-http2=node` is set. Requests that are not gRPC are passed on as Node.js streams.

import type { Duplex } from 'node:stream'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Account } from '../budget/account.ts'
import { noteReload, RELOADED_HEADER } from '../tls/client-certificates.ts'
import { verifiedCommonName } from '../tls/common-name.ts'
import { ServerConnection } from '../http2/connection.ts'
import {
  type Field,
  encodeLiterals,
  encodeWithIndexing,
  FIRST_DYNAMIC_INDEX,
  STATUS_200,
} from '../http2/hpack.ts'
import { headersOf, PlainStream } from '../http2/plain-stream.ts'
import type { Http2Stream, StreamUser } from '../http2/stream.ts'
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

interface OwnOptions {
  readonly accept: Accept
  /** The meters, by the path of the method. */
  readonly meters?: ReadonlyMap<string, CallMeter> | undefined
  readonly servePlain: ServePlain
  readonly limits: ConnectionLimits
  readonly log: Pick<Logger, 'error'>
  /** Runs for each ping from the client. Returns true if the client has sent too many. */
  readonly onPing?: () => boolean
  readonly onClose: (connection: OwnConnection) => void
}

const STREAM_WINDOW_BYTES = 256 * 1024
const WINDOW_BYTES = 4 * 1024 * 1024
/** The limit on pings between two requests. A client that sends more is doing no useful work. */
const IDLE_PINGS_MAX = 100
/** These estimate the memory of a call, of a request that is not gRPC, and of a header field. */
const CALL_BYTES = 768
const PLAIN_BYTES = 4096
const FIELD_BYTES = 32
const GRPC_TYPE = 'application/grpc'

const COMMON: readonly Field[] = [
  ['content-type', GRPC_TYPE],
  ['grpc-accept-encoding', 'identity,gzip'],
]
const FIRST_HEADERS = Buffer.concat([Buffer.of(STATUS_200), encodeWithIndexing(COMMON)])
const NEXT_HEADERS = Buffer.of(STATUS_200, FIRST_DYNAMIC_INDEX + 1, FIRST_DYNAMIC_INDEX)
/** The headers for clients that have shrunk their HPACK dynamic table. */
const PLAIN_HEADERS = Buffer.concat([Buffer.of(STATUS_200), encodeLiterals(COMMON)])
const OK_TRAILERS = encodeLiterals([['grpc-status', '0']])
const LATE = status('deadlineExceeded', 'grpc: the request did not arrive in time')

export class OwnConnection {
  readonly #socket: Duplex
  readonly #connection: ServerConnection
  readonly limits: ConnectionLimits
  readonly #accept: Accept
  readonly account: Account
  readonly log: OwnOptions['log']
  readonly meters: OwnOptions['meters']
  readonly #servePlain: ServePlain
  readonly commonName: string | undefined
  #hasIndexedHeaders = false
  /** The last trailers-only response. Under overload, most responses are the same refusal. */
  #trailersOnly:
    | { readonly ending: Status; readonly headers: Buffer; readonly block: Buffer }
    | undefined
  #idlePings = 0
  #idleChecks = 0

  constructor(socket: Duplex, options: OwnOptions) {
    const { accept, limits, log, meters, onPing, onClose } = options
    this.#socket = socket
    this.#accept = accept
    this.#servePlain = options.servePlain
    this.commonName = verifiedCommonName(socket)
    this.meters = meters
    this.log = log
    this.limits = limits
    this.account = limits.budget.accountOf(socket)
    this.account.bufferedBytes = () => this.#bufferedBytes()
    this.#connection = new ServerConnection(socket, {
      limits: {
        streamsMax: limits.callsMax,
        headerBytesMax: limits.headerBytesMax,
        streamWindowBytes: STREAM_WINDOW_BYTES,
        windowBytes: WINDOW_BYTES,
      },
      accept: (stream, fields) => this.#begin(stream, fields),
      onPing: () => {
        this.#idleChecks = 0
        if (onPing?.() === true) return true
        return !this.#connection.isBusy && ++this.#idlePings > IDLE_PINGS_MAX
      },
      onClose: () => onClose(this),
    })
    let chargedBytes = 0
    socket.on('data', () => {
      const bytes = this.#connection.unfinishedBytes
      if (bytes !== chargedBytes) this.account.chargeConnection(bytes - chargedBytes)
      chargedBytes = bytes
    })
  }

  ping(): void {
    this.#connection.ping()
  }

  /** Destroys the connection at once, without waiting for the client to read. */
  cut(): void {
    this.#socket.destroy()
  }

  get mayGetCalls(): boolean {
    return this.#connection.mayGetRequests
  }

  /** Like `close`, but the calls that the client has already sent are served. */
  announceClose(): void {
    this.#connection.announceClose()
  }

  /** Accepts no more calls, and closes the connection once the open ones have ended. */
  close(): void {
    this.#connection.close()
  }

  /**
   * Ends the calls whose message was already incomplete at the previous check, and closes a
   * connection that has long been idle.
   */
  check(): void {
    this.#connection.check()
    for (const user of this.#connection.users()) if (user instanceof OwnCall) user.endIfLate()
    this.#idleChecks = this.#connection.isBusy ? 0 : this.#idleChecks + 1
    if (this.#idleChecks > this.limits.idleChecksMax) this.#connection.close()
  }

  /**
   * Returns the header block of a response. It must be sent at once, because later blocks refer to
   * the table entries that earlier ones add.
   */
  nextHeaders(): Buffer {
    if (!this.#connection.mayIndex) return PLAIN_HEADERS
    if (this.#hasIndexedHeaders) return NEXT_HEADERS
    this.#hasIndexedHeaders = true
    return FIRST_HEADERS
  }

  /** Like `nextHeaders`, with the trailers appended, for a response without a message. */
  nextHeadersWith(ending: Status): Buffer {
    const headers = this.nextHeaders()
    if (this.#trailersOnly?.ending !== ending || this.#trailersOnly.headers !== headers) {
      this.#trailersOnly = {
        ending,
        headers,
        block: Buffer.concat([headers, packedTrailers(ending)]),
      }
    }
    return this.#trailersOnly.block
  }

  /** Plain requests are Node.js streams, which the account measures itself. */
  #bufferedBytes(): number {
    let bytes = this.#connection.waitingBytes
    for (const user of this.#connection.users())
      if (user instanceof OwnCall) bytes += user.heldBytes
    return bytes
  }

  #begin(stream: Http2Stream, fields: readonly Field[]): StreamUser {
    this.#idlePings = 0
    this.#idleChecks = 0
    if (fieldOf(fields, 'content-type')?.startsWith(GRPC_TYPE) !== true) {
      return this.#beginPlain(stream, fields)
    }
    const reloaded = fieldOf(fields, RELOADED_HEADER)
    if (reloaded !== undefined) noteReload(this.#socket, reloaded)
    const call = new OwnCall(this, stream, fields)
    call.serve(this.#accept)
    return call
  }

  #beginPlain(stream: Http2Stream, fields: readonly Field[]): StreamUser {
    const headers = headersOf(fields)
    const plain = new PlainStream(stream, headers[':method'])
    // The `close` event follows and cleans up. A client that disconnects is not the member's
    // failure.
    plain.on('error', () => undefined)
    const { budget } = this.limits
    const bytes = PLAIN_BYTES + fieldsBytes(fields)
    if (budget.maybeAddCall(bytes, this.account)) {
      plain.once('close', () => budget.removeCall(bytes, this.account))
      this.#servePlain(plain, headers)
    } else plain.refuse()
    return plain.user
  }
}

function packedTrailers(ending: Status): Buffer {
  return ending === OK ? OK_TRAILERS : encodeLiterals(Object.entries(trailersOf(ending)))
}

function fieldsBytes(fields: readonly Field[]): number {
  let bytes = 0
  for (const field of fields) bytes += FIELD_BYTES + field[0].length + field[1].length
  return bytes
}

function fieldOf(fields: readonly Field[], name: string): string | undefined {
  for (const field of fields) if (field[0] === name) return field[1]
  return undefined
}

class OwnCall implements Call, StreamUser {
  readonly #connection: OwnConnection
  readonly #stream: Http2Stream
  readonly #fields: readonly Field[]
  readonly path: string
  #reader: MessageReader | GzipReader | undefined
  user: string | undefined
  share: Call['share']
  readonly #meter: CallMeter | undefined
  readonly #startedMs: number
  #handler: CallHandler | undefined
  #chargedBytes = 0
  #hasEnded = false
  /** True if a message was outstanding at the previous check. */
  #isLate = false

  constructor(connection: OwnConnection, stream: Http2Stream, fields: readonly Field[]) {
    this.#connection = connection
    this.#stream = stream
    this.#fields = fields
    this.path = fieldOf(fields, ':path') ?? ''
    this.#meter = connection.meters?.get(this.path)
    this.#startedMs = this.#meter?.started(this) ?? 0
  }

  serve(accept: Accept): void {
    const bytes = CALL_BYTES + fieldsBytes(this.#fields)
    if (!this.#connection.limits.budget.maybeAddCall(bytes, this.account)) {
      this.end(TOO_MANY_REQUESTS)
      return
    }
    this.#chargedBytes = bytes
    try {
      this.#handler = accept(this)
    } catch (err) {
      this.fail(err)
    }
  }

  get heldBytes(): number {
    return this.#stream.heldBytes
  }

  // Call

  get account(): Account {
    return this.#connection.account
  }

  get chargedBytes(): number {
    return this.#chargedBytes
  }

  get commonName(): string | undefined {
    return this.#connection.commonName
  }

  header(name: string): string | undefined {
    return fieldOf(this.#fields, name)
  }

  send(message: Uint8Array): boolean {
    return this.sendPiece(prefixed(message))
  }

  sendPiece(bytes: Uint8Array): boolean {
    const stream = this.#stream
    if (this.#hasEnded || stream.isClosed) return true
    if (!stream.hasHeaders) stream.headers(this.#connection.nextHeaders(), false)
    this.#meter?.sent(bytes.length)
    const keepsUp = stream.send(bytes)
    this.account.wrote(bytes.length)
    return keepsUp
  }

  end(ending: Status, message?: Uint8Array): void {
    if (this.#hasEnded) return
    if (message !== undefined) this.send(message)
    this.#hasEnded = true
    this.#meter?.ended(ending.code, this.#startedMs, this.user)
    this.#reader?.close()
    const stream = this.#stream
    // Headers that are never sent must not count as entries of the client's dynamic table.
    if (stream.isClosed) return
    if (stream.hasHeaders) stream.end(packedTrailers(ending))
    else {
      const block = this.#connection.nextHeadersWith(ending)
      stream.headers(block, true)
      this.account.wrote(block.length)
    }
  }

  // StreamUser

  data(bytes: Uint8Array): void {
    if (this.#hasEnded) return
    this.#meter?.received(bytes.length)
    const { messageBytesMax } = this.#connection.limits
    try {
      const lone = this.#reader === undefined ? loneMessage(bytes, messageBytesMax) : undefined
      if (lone !== undefined) {
        this.message(lone)
        return
      }
      this.#reader ??= readerFor(this, this.#connection.limits)
      const unreadable = this.#reader.push(bytes, messageBytesMax)
      if (unreadable !== undefined) this.end(refusal(unreadable, messageBytesMax))
    } catch (err) {
      this.fail(err)
    }
  }

  /** The reader calls this. The time limit starts again for the next message. */
  message(bytes: Uint8Array): void {
    this.#isLate = false
    this.#handler!.message(bytes)
  }

  halfClosed(): void {
    if (this.#hasEnded) return
    if (this.#reader instanceof GzipReader && this.#reader.maybeDeferHalfClose()) return
    try {
      this.#handler?.halfClosed()
    } catch (err) {
      this.fail(err)
    }
  }

  drained(): void {
    if (this.#hasEnded) return
    try {
      this.#handler?.ready()
    } catch (err) {
      this.fail(err)
    }
  }

  closed(): void {
    this.#connection.limits.budget.removeCall(this.#chargedBytes, this.account)
    this.#chargedBytes = 0
    if (!this.#hasEnded) this.#meter?.ended(CODES.canceled, this.#startedMs, this.user)
    this.#hasEnded = true
    this.#reader?.close()
    try {
      this.#handler?.closed()
    } catch (err) {
      this.fail(err)
    }
  }

  /** Ends only this call. No caller could handle the error, so throwing would end the process. */
  fail(err: unknown): void {
    this.#connection.log.error({ err, method: this.path }, 'call failed')
    this.end(FAILURE)
  }

  endIfLate(): void {
    const isWaiting = (this.#reader?.pendingBytes ?? 0) > 0 || this.#handler?.needsMessage === true
    if (isWaiting && this.#isLate) this.end(LATE)
    this.#isLate = isWaiting
  }
}
