// Serves a connection without `node:http` for as long as it brings nothing but short puts (short-put.ts), one at a time: its
// parser and streams cost more than all the rest of a put (docs/decisions/network.md#0061). With the first thing that is anything
// else, `node:http` gets the connection for good. The requests go the same way as all others from their headers on.

import type { Buffer } from 'node:buffer'
import {
  STATUS_CODES,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http'
import type { Socket } from 'node:net'
import { invariant } from '../../../lib/assert.ts'
import type { Clock } from '../../../lib/clock.ts'
import type { RestLimits } from './limits.ts'
import { type ShortPut, ShortPutReader } from './short-put.ts'

/** The share of the time for headers after which a connection that has said nothing is left to `node:http` and its timeouts. */
const SILENT_SHARE = 0.05
/** As in Node.js: a client that keeps to the announced time never meets a closed connection. */
const KEEP_ALIVE_GRACE_MS = 1000

/** A method, or as much of one as has come. */
const BEGINS_REQUEST = /^[\r\n]*[A-Z_-]*(?: |$)/
const METHOD_BYTES_MAX = 16

interface PutConnectionsOptions {
  readonly limits: RestLimits
  readonly clock: Clock
  /** Gets a request and a response with no more than a put uses of them: see PutRequest and PutResponse. */
  readonly onRequest: RequestListener
}

interface Shared extends PutConnectionsOptions {
  readonly open: Set<PutConnection>
  readonly serveHttp: (socket: Socket) => void
  /** The value of the header Date. */
  readonly date: () => string
}

/** To be called before TLS is put in front of `server`. */
export function servePutConnections(server: Server, options: PutConnectionsOptions): void {
  const [serve] = server.listeners('connection') as ((socket: Socket) => void)[]
  invariant(serve?.name === 'connectionListener', 'HTTP serves connections by another name', {})
  const open = new Set<PutConnection>()
  const serveHttp = (socket: Socket): void => serve.call(server, socket)
  const shared = { ...options, open, serveHttp, date: dates(options.clock) }
  server.removeListener('connection', serve)
  // TLS looks for the first listener, and by this name.
  server.prependListener('connection', function connectionListener(socket: Socket) {
    open.add(new PutConnection(socket, shared))
  })
  const closeIdle = server.closeIdleConnections.bind(server)
  const closeAll = server.closeAllConnections.bind(server)
  server.closeIdleConnections = () => {
    for (const connection of open) connection.endIfIdle()
    closeIdle()
  }
  server.closeAllConnections = () => {
    for (const { socket } of open) socket.destroy()
    closeAll()
  }
}

function dates(clock: Clock): () => string {
  let second = Number.NaN
  let text = ''
  return () => {
    const now = Math.floor(clock.wallMs() / 1000)
    if (now !== second) text = new Date(now * 1000).toUTCString()
    second = now
    return text
  }
}

class PutConnection {
  readonly socket: Socket
  readonly #shared: Shared
  readonly #reader: ShortPutReader
  #hasServed = false
  /** Of the put that is under way. */
  #response: PutResponse | undefined
  readonly #listeners = Object.entries({
    data: (chunk: Buffer) => this.#read(chunk),
    timeout: () => this.endIfIdle(),
    end: () => void this.socket.end(),
    // `close` follows, and says it all.
    error: () => void this.socket.destroy(),
    close: () => {
      this.#shared.open.delete(this)
      this.#response?.onClose?.()
    },
  })

  constructor(socket: Socket, shared: Shared) {
    const { headerBytesMax, headersTimeoutMs } = shared.limits
    this.socket = socket
    this.#shared = shared
    this.#reader = new ShortPutReader(headerBytesMax / 2)
    for (const [event, listener] of this.#listeners) socket.on(event, listener)
    socket.setTimeout(Math.ceil(SILENT_SHARE * headersTimeoutMs))
  }

  /** One that has brought nothing so far may be about to: it is not idle to `node:http` either. */
  endIfIdle(): void {
    if (!this.#hasServed) this.#handOver()
    else if (this.#response === undefined) this.socket.destroy()
  }

  /** `head` lacks the headers of the connection, and the empty line. */
  answer(head: string, body: string, isLast: boolean): void {
    const { socket } = this
    const response = this.#response
    if (response === undefined || !socket.writable) return
    const { date, limits } = this.#shared
    const seconds = Math.floor(limits.keepAliveTimeoutMs / 1000)
    const rest = isLast ? '' : `connection: keep-alive\r\nkeep-alive: timeout=${seconds}\r\n`
    const isFlowing = socket.write(`${head}date: ${date()}\r\n${rest}\r\n${body}`)
    this.#response = undefined
    response.onFinish?.()
    if (isLast) socket.destroySoon()
    // The client has sent more meanwhile, or does not read its answers.
    else if (socket.isPaused() || !isFlowing) this.#handOver()
  }

  #read(chunk: Buffer): void {
    const { socket } = this
    if (!socket.writable) return
    const put = this.#response === undefined ? this.#reader.read(chunk) : undefined
    if (put === undefined) {
      socket.pause()
      socket.unshift(chunk)
      if (this.#response === undefined) this.#handOver()
      // No word: it would be taken for the answer to the put.
      else if (!BEGINS_REQUEST.test(chunk.toString('latin1', 0, METHOD_BYTES_MAX))) socket.destroy()
      return
    }
    const { limits, onRequest } = this.#shared
    if (!this.#hasServed) socket.setTimeout(limits.keepAliveTimeoutMs + KEEP_ALIVE_GRACE_MS)
    this.#hasServed = true
    this.#response = new PutResponse(this)
    const request = new PutRequest(socket, put)
    onRequest(request as unknown as IncomingMessage, this.#response as unknown as ServerResponse)
  }

  #handOver(): void {
    const { socket } = this
    if (socket.destroyed) return
    this.#shared.open.delete(this)
    for (const [event, listener] of this.#listeners) socket.off(event, listener)
    socket.setTimeout(0)
    this.#shared.serveHttp(socket)
    socket.resume()
  }
}

/** What ledger, gate, access and `arrivedBody` use of a request. */
class PutRequest {
  readonly method = 'PUT'
  readonly httpVersionMinor = 1
  readonly complete = true
  readonly socket: Socket
  readonly url: string
  readonly headers: ShortPut['headers']
  readonly #body: Buffer

  constructor(socket: Socket, { target, headers, body }: ShortPut) {
    this.socket = socket
    this.url = target
    this.headers = headers
    this.#body = body
  }

  get readableLength(): number {
    return this.#body.length
  }

  read(): Buffer {
    return this.#body
  }
}

/** What they use of a response. Its headers are constants and numbers of ours, with a length among them. */
class PutResponse {
  readonly #connection: PutConnection
  #head = ''
  #isLast = false
  statusCode = 0
  headersSent = false
  onFinish: (() => void) | undefined
  onClose: (() => void) | undefined

  constructor(connection: PutConnection) {
    this.#connection = connection
  }

  on(event: 'finish' | 'close', listener: () => void): void {
    if (event === 'finish') this.onFinish = listener
    else this.onClose = listener
  }

  setHeader(name: string, value: string | number): void {
    this.#head += `${name}: ${value}\r\n`
    if (name === 'connection') this.#isLast = true
  }

  writeHead(status: number, headers: Readonly<Record<string, string | number>>): void {
    for (const name in headers) this.setHeader(name, headers[name]!)
    this.#head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${this.#head}`
    this.statusCode = status
    this.headersSent = true
  }

  end(body: string): void {
    this.#connection.answer(this.#head, body, this.#isLast)
  }

  destroy(): void {
    this.#connection.socket.destroy()
  }
}
