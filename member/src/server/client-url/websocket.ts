// Carries one call of the JSON gateway over a WebSocket: each message is one request or response.
// The `ws` library implements the protocol, without compression. This file charges what the library
// buffers to the memory budget, and json-gateway.ts decides who may connect.

import { type IncomingHttpHeaders, type IncomingMessage, STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { Writable } from 'node:stream'
import { type WebSocket, WebSocketServer } from 'ws'
import { systemTimers, type TimerHandle } from '../../../../lib/clock.ts'
import { parseTarget } from '../../../../lib/net/request-target.ts'
import type { ByteBudget } from '../../net/budget/byte-budget.ts'
import { TOO_MANY_REQUESTS } from '../../net/grpc/status.ts'
import { verifiedCommonName } from '../../net/tls/common-name.ts'
import { type Exchange, JsonCall } from './json-call.ts'
import {
  admittedRoute,
  callOptions,
  type JsonGatewayOptions,
  usableCommonName,
} from './json-gateway.ts'

/** A browser cannot set headers, so it offers the subprotocols `Bearer` and its token. */
const BEARER = 'Bearer'
const BEARER_TOKEN = /^Bearer\s*,\s*([^\s,]+)/
const BROWSER_LOGIN = /^(basic|digest|negotiate|ntlm) /i
const NEWLINE = 0x0a
const FRAGMENTS_MAX = 1024
/** This is the header of a control frame, and the shortest header of any frame of a client. */
const FRAME_HEAD_BYTES = 6
/** These estimate the objects behind a WebSocket, and behind a buffered read or fragment. */
const WEBSOCKET_BYTES = 4096
const PART_BYTES = 192
const CLOSE = { normal: 1000, policyViolation: 1008, tryAgainLater: 1013 }

interface WebSocketOptions extends JsonGatewayOptions {
  /** A message may take this long to arrive. */
  readonly requestTimeoutMs: number
}

export function requestsWebSocket({ method, headers }: IncomingMessage): boolean {
  const hasBody = 'transfer-encoding' in headers || Number(headers['content-length'] ?? 0) > 0
  return method === 'GET' && !hasBody && headers.upgrade?.toLowerCase() === 'websocket'
}

/** Takes the connection over. `head` is what the client has sent after its request. */
export function serveWebSocket(
  request: IncomingMessage,
  head: Buffer,
  options: WebSocketOptions,
): void {
  const { socket, headers, url = '/' } = request
  const { budget, messageBytesMax } = options.grpc
  const opening = handshake(request)
  const route = admittedRoute({ method: 'POST', ...parseTarget(url) }, opening, options)
  if (route === undefined) {
    socket.destroySoon()
    const deadline = systemTimers.after(options.requestTimeoutMs, () => socket.destroy())
    socket.once('close', () => deadline.cancel())
    return
  }
  // The request limit can change while the member runs, so each connection has its own settings.
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: 2 * messageBytesMax,
    maxFragments: FRAGMENTS_MAX,
    handleProtocols: (offered) => offered.has(BEARER) && BEARER,
  })
  server.handleUpgrade(request, socket, head, (webSocket) => {
    const account = budget.accountOf(socket)
    const response = linesTo(webSocket)
    // The library has closed the WebSocket, with a code that tells the client its mistake.
    webSocket.on('error', () => response.destroy())
    socket.once('close', () => response.destroy())
    const commonName = usableCommonName(opening, options)
    const exchange = { headers: withToken(headers), commonName, account, response, begin() {} }
    const call = new JsonCall(exchange, route, callOptions(options))
    response.on('drain', () => call.drained()).once('close', () => call.closed())
    webSocket.on('message', (message: Buffer) => call.receivedWhole(message.toString()))
    const timeoutMs = options.requestTimeoutMs
    boundInput(webSocket, { socket, budget, call, timeoutMs, needsMessage: !route.takesMany })
    account.chargeConnection(WEBSOCKET_BYTES)
  })
}

/** Returns the handshake as a request that can be refused over HTTP. */
function handshake({ socket, headers }: IncomingMessage): Exchange {
  const hasCertificate = 'authorized' in socket && socket.authorized === true
  return {
    headers,
    commonName: verifiedCommonName(socket),
    exposesCredentials:
      hasCertificate || 'cookie' in headers || BROWSER_LOGIN.test(headers.authorization ?? ''),
    body: socket,
    response: socket,
    begin(status, fields) {
      const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`)
      const first = `HTTP/1.1 ${status} ${STATUS_CODES[status]}`
      socket.write(`${first}\r\nconnection: close\r\n${lines.join('')}\r\n`)
    },
  }
}

function withToken(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const token = BEARER_TOKEN.exec(headers['sec-websocket-protocol'] ?? '')?.[1]
  return token === undefined ? headers : { ...headers, authorization: token }
}

/** Sends each line as one message. A write may end a line, but never holds parts of two. */
function linesTo(webSocket: WebSocket): Writable {
  let isWithinLine = false
  return new Writable({
    write(chunk: Buffer, _encoding, done) {
      const fin = chunk.at(-1) === NEWLINE
      isWithinLine = !fin
      webSocket.send(fin ? chunk.subarray(0, -1) : chunk, { binary: false, fin }, (error) => {
        // A send fails only when the client has left.
        if (error) this.destroy()
        else done()
      })
    },
    final(done) {
      if (isWithinLine) webSocket.send('')
      webSocket.close(CLOSE.normal)
      done()
    },
    destroy(error, done) {
      if (webSocket.readyState === webSocket.OPEN) webSocket.terminate()
      done(error)
    },
  })
}

interface InputOptions {
  readonly socket: Socket
  readonly budget: ByteBudget
  readonly call: Pick<JsonCall, 'share'>
  readonly timeoutMs: number
  /** True if the time limit for the first message starts now. */
  readonly needsMessage: boolean
}

/**
 * Bounds the memory and time of an unfinished message. The library does not report what it buffers,
 * so this compares each read with the messages, pings and pongs that the library has parsed from
 * it.
 */
function boundInput(webSocket: WebSocket, options: InputOptions): void {
  const { socket, budget, call, timeoutMs } = options
  let { needsMessage } = options
  let hasEndedMessage = false
  let unparsedBytes = 0
  let readBytes = 0
  let heldBytes = 0
  let restBytes = 0
  const cut = (code: number, reason: string): void => {
    webSocket.close(code, reason)
    // The library would keep its buffers while it waits for the client's reply.
    webSocket.terminate()
  }
  const onLate = () => cut(CLOSE.policyViolation, 'the request did not arrive in time')
  let deadline: TimerHandle | undefined
  if (needsMessage) deadline = systemTimers.after(timeoutMs, onLate)
  const onParsed = ({ length }: Buffer) => void (unparsedBytes -= FRAME_HEAD_BYTES + length)
  webSocket.on('ping', onParsed).on('pong', onParsed).on('message', onParsed)
  webSocket.on('message', () => (hasEndedMessage = true))
  // The library's listener was added first, so it has parsed this read already.
  socket.on('data', ({ length }: Buffer) => {
    // The library discards what follows an error or a close frame.
    if (socket.destroyed || socket.writableEnded) return
    unparsedBytes += length
    readBytes += length + PART_BYTES
    if (hasEndedMessage) {
      // The rest is either longer frame headers or the start of a message, so it has no deadline.
      const bytes = unparsedBytes > 0 ? length + fragmentBytes(unparsedBytes) : 0
      budget.accountOf(socket).chargeConnection(bytes - restBytes)
      restBytes = bytes
      unparsedBytes = 0
      hasEndedMessage = needsMessage = false
    }
    if (unparsedBytes <= 0) unparsedBytes = readBytes = 0
    if (readBytes > 0 || needsMessage) deadline ??= systemTimers.after(timeoutMs, onLate)
    else {
      deadline?.cancel()
      deadline = undefined
    }
    const before = heldBytes
    heldBytes = readBytes + fragmentBytes(unparsedBytes)
    // The budget never refuses its only request, and pings could pad that one without end.
    const isPadded = readBytes - unparsedBytes > budget.bufferedBytesMax(call.share)
    if (!budget.hold(before, heldBytes, call.share) || isPadded) {
      cut(CLOSE.tryAgainLater, TOO_MANY_REQUESTS.message)
    }
  })
  socket.once('close', () => {
    deadline?.cancel()
    budget.hold(heldBytes, 0, call.share)
  })
}

/** Returns the overhead of as many fragments as can fit into these bytes. */
function fragmentBytes(bytes: number): number {
  return PART_BYTES * Math.min(Math.floor(bytes / FRAME_HEAD_BYTES), FRAGMENTS_MAX)
}
