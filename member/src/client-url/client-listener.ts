// The client URL: gRPC, its JSON gateway, health, probes and versions, as etcd has them. Everything else is told at once where it
// is served, rather than left to hang.

import { STATUS_CODES, type IncomingMessage, type ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { TLSSocket } from 'node:tls'
import { DOCS_URL } from '../../../lib/addresses.ts'
import {
  answeringServer,
  type Question,
  type ShortAnswer,
} from '../../../lib/net/answering-server.ts'
import { systemClock, systemTimers } from '../../../lib/clock.ts'
import type { ErrorCode } from '../../../lib/errors.ts'
import { parseTarget } from '../../../lib/net/request-target.ts'
import type { Account } from '../budget/account.ts'
import { chargeResponse } from '../budget/responses.ts'
import { verifiedCommonName } from '../tls/common-name.ts'
import type { AnswerPlainly, PlainHeaders, PlainRequest } from '../grpc/connection.ts'
import type { GrpcServer } from '../etcd-api/server.ts'
import type { Service } from '../listener/listener.ts'
import { answerEndpoint, type EndpointOptions } from './endpoints.ts'
import type { Exchange } from './json-call.ts'
import { type JsonGatewayOptions, serveAsJson } from './json-gateway.ts'
import { isJsonPath, routeOf } from './json-routes.ts'
import { isUntidy, redirectToTidy } from './paths.ts'
import { asksForWebSocket, serveWebSocket } from './websocket.ts'

/** From the first byte of a request, or of a connection that is still silent, to the end of its body. */
const REQUEST_TIMEOUT_MS = 10_000
const IDLE_TIMEOUT_MS = 60_000
const HEADER_BYTES_MAX = 32 * 1024

/** How long a connection may be silent under a call that lasts before the system asks whether the client is still there. */
const KEEP_ALIVE_MS = 60_000

interface ClientServerOptions extends JsonGatewayOptions, EndpointOptions {
  readonly grpc: Pick<
    GrpcServer,
    'serve' | 'accept' | 'messageBytesMax' | 'budget' | 'isAuthEnabled'
  >
  /** Where the REST API of this member is. */
  readonly apiUrls: readonly string[]
  readonly requestTimeoutMs?: number
  /** Absent: both. */
  readonly only?: 'grpc' | 'http'
  /** Absent: it has. */
  readonly hasGateway?: boolean
}

/** Of HTTP/2. */
const INTERNAL_ERROR = 2
const CANCEL = 8

const FAILURE = problem(500, 'INTERNAL', 'internal error in the member; see its log')
const ONLY_GRPC = problem(
  404,
  'ROUTE_NOT_FOUND',
  'this port serves only gRPC; HTTP is served at -listen-client-http-urls',
)

/** Returns the servers of one client URL, for a `Listener`. */
export function createClientServer(given: ClientServerOptions): Service {
  const options: ClientServerOptions = { ...given, lines: new WeakMap() }
  const { log, healthTimeoutMs, grpc } = options
  const { requestTimeoutMs = REQUEST_TIMEOUT_MS } = options
  const http = answeringServer({
    answer: (question) => answer(question, options),
    takeOver: (request, response) => serveHttp1(request, response, options),
    upgrades: {
      accepts: (request) => isGatewayWebSocket(request, options),
      serve(request, head) {
        request.socket.setKeepAlive(true, KEEP_ALIVE_MS)
        serveWebSocket(request, head, { ...options, requestTimeoutMs })
      },
    },
    onAnswered: (response) => chargeResponse(grpc.budget, response),
    failure: FAILURE,
    log,
    headerBytesMax: HEADER_BYTES_MAX,
    requestTimeoutMs,
    idleTimeoutMs: Math.max(IDLE_TIMEOUT_MS, 2 * healthTimeoutMs),
  })
  return {
    http,
    serveHttp2: (socket) => {
      if (options.only === 'http') {
        socket.destroy()
        return
      }
      socket.setKeepAlive(true, KEEP_ALIVE_MS)
      // HTTP/2 forbids it (RFC 9113 §9.2.1), and each handshake is dear.
      if (isSecure(socket)) socket.disableRenegotiation()
      const commonName = verifiedCommonName(socket)
      const account = grpc.budget.accountOf(socket)
      const answerPlainly: AnswerPlainly = (stream, headers) => {
        cutIfLate(stream, requestTimeoutMs)
        if (isSecure(socket)) void answerHttp2(stream, { headers, account, commonName }, options)
        else refuseHttp2(stream, headers)
      }
      grpc.serve(socket, answerPlainly)
    },
    handshakeTimeoutMs: requestTimeoutMs,
  }
}

/** Node.js bounds the time of a request over HTTP/1.1 only. Its answer may take as long as it likes. */
function cutIfLate(stream: PlainRequest, timeoutMs: number): void {
  if (stream.endAfterHeaders) return
  const timer = systemTimers.after(timeoutMs, () => {
    stream.close(CANCEL)
    // Else it waits for a client that does not read either.
    stream.destroy()
  })
  stream.once('end', () => timer.cancel())
  stream.once('close', () => timer.cancel())
}

/** Without TLS only gRPC begins with HTTP/2. */
function refuseHttp2(stream: PlainRequest, headers: PlainHeaders): void {
  if (stream.destroyed || stream.closed) return
  const type = (headers['content-type'] ?? '').replaceAll(/[^ -$&-~]/g, '?')
  const ending = {
    'grpc-status': '3',
    'grpc-message': `invalid gRPC request content-type "${type}"`,
  }
  stream.respond(
    { ':status': 415, 'content-type': 'application/grpc', ...ending },
    { endStream: true },
  )
  stream.resume()
}

/** What `serveHttp1` and `answer` do, over HTTP/2: clients choose it by themselves where there is TLS. Never rejects. */
async function answerHttp2(
  stream: PlainRequest,
  {
    headers,
    account,
    commonName,
  }: { headers: PlainHeaders; account: Account; commonName: string | undefined },
  options: ClientServerOptions,
): Promise<void> {
  const method = headers[':method'] ?? ''
  const send = ({ status, headers: fields, body }: ShortAnswer, common: object): void => {
    if (stream.destroyed || stream.closed) return
    stream.respond({ ':status': status, ...common, ...fields, 'cache-control': 'no-store' })
    stream.end(method === 'HEAD' ? undefined : body)
    account.wrote(body.length, stream)
  }
  try {
    const target = parseTarget(headers[':path'] ?? '/')
    const date = new Date(systemClock.wallMs()).toUTCString()
    const common = { date, ...options.pages.fieldsFor(headers) }
    const begin: Exchange['begin'] = (status, fields) => {
      // Node.js tells of the end of a body that was broken off before it tells that the client has gone.
      if (stream.destroyed || stream.closed) return
      stream.respond({ ':status': status, ...common, ...fields })
    }
    const exchange = { headers, account, commonName, body: stream, answer: stream, begin }
    if (mayBeJson(method, options) && serveAsJson({ method, ...target }, exchange, options)) return
    stream.resume()
    send(await answer({ method, ...target }, options), common)
  } catch (err) {
    options.log.error({ err, method }, 'request failed')
    if (stream.headersSent) stream.close(INTERNAL_ERROR)
    else send(FAILURE, {})
  }
}

/** Whether the request was served by itself; if not, `answer` has to. */
function serveHttp1(
  request: IncomingMessage,
  response: ServerResponse,
  options: ClientServerOptions,
): boolean {
  const { headers, method = '', url = '/', socket } = request
  const refusal = isSecure(socket) ? undefined : options.pages.refusalOfHost(headers)
  if (refusal !== undefined) {
    request.resume()
    response.writeHead(refusal.status, {
      ...refusal.headers,
      'content-length': Buffer.byteLength(refusal.body),
    })
    response.end(method === 'HEAD' ? undefined : refusal.body)
    return true
  }
  // Whoever begins the answer sends them with it.
  for (const [name, value] of Object.entries(options.pages.fieldsFor(headers))) {
    response.setHeader(name, value)
  }
  if (!mayBeJson(method, options)) return false
  const target = { method, ...parseTarget(url) }
  let isWhole = false
  const begin: Exchange['begin'] = (status, fields) => {
    // A single answer has to be read, however long it is; a stream waits for its reader without taking memory.
    isWhole = fields['content-length'] !== undefined || routeOf(target)?.givesMany === false
    if (isWhole) socket.setTimeout(IDLE_TIMEOUT_MS)
    response.writeHead(status, fields)
  }
  const commonName = verifiedCommonName(socket)
  const account = options.grpc.budget.accountOf(socket)
  const exchange = { headers, account, commonName, body: request, answer: response, begin }
  if (!serveAsJson(target, exchange, options)) return false
  // A watch may have nothing to say for hours, and a lock be held as long.
  if (!isWhole) socket.setTimeout(0)
  socket.setKeepAlive(true, KEEP_ALIVE_MS)
  return true
}

/** `serveHttp1` answers all other offers to upgrade, and refuses a host that is not allowed. */
function isGatewayWebSocket(request: IncomingMessage, options: ClientServerOptions): boolean {
  const { headers, url = '/', socket } = request
  if (!asksForWebSocket(request) || !mayBeJson('POST', options)) return false
  if (!isSecure(socket) && options.pages.refusalOfHost(headers) !== undefined) return false
  return isJsonPath(parseTarget(url).path)
}

function mayBeJson(method: string, { only, hasGateway = true }: ClientServerOptions): boolean {
  return hasGateway && only !== 'grpc' && method !== 'OPTIONS'
}

function isSecure(socket: Duplex): socket is TLSSocket {
  return 'encrypted' in socket && socket.encrypted === true
}

async function answer(question: Question, options: ClientServerOptions): Promise<ShortAnswer> {
  if (options.only === 'grpc') return ONLY_GRPC
  // A browser asks in advance whether a page may ask; the headers say so.
  if (question.method === 'OPTIONS') return { status: 200, headers: {}, body: '' }
  if (isUntidy(question.path)) return redirectToTidy(question)
  const found = await answerEndpoint(question, options)
  if (found !== undefined) return found
  const apiUrl = options.apiUrls[0] ?? 'the address of -api-addr'
  const ways = [
    ...(options.only === 'http' ? [] : ['by gRPC']),
    ...(options.hasGateway === false ? [] : ['as JSON under /v3']),
  ]
  const served = ways.length === 0 ? 'probes' : `API, ${ways.join(' and ')}, and its probes`
  const detail = `this port serves etcd's ${served}; the REST API is at ${apiUrl}`
  return problem(404, 'ROUTE_NOT_FOUND', detail)
}

/** As the REST API has them: a command that asks here by mistake prints what it says. */
function problem(status: number, code: ErrorCode, detail: string): ShortAnswer {
  const headers = { 'content-type': 'application/problem+json' }
  const type = `urn:raftbase:error:${code}`
  const see = `${DOCS_URL}/errors.md#${code.toLowerCase()}`
  const title = STATUS_CODES[status]
  return {
    status,
    headers,
    body: `${JSON.stringify({ type, title, status, detail, code, see })}\n`,
  }
}
