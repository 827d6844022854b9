// An HTTP server for short answers that need no body of a request: health, probes, metrics. Requests that need more can be
// taken over. Whatever goes wrong while an answer is made ends that request alone, with a 500 and a line in the log. Connections, their time and the requests on each
// are bounded. Listening and closing are the caller's.

import { Buffer } from 'node:buffer'
import {
  createServer,
  STATUS_CODES,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http'
import type { Socket } from 'node:net'
import type { Logger } from '../telemetry/logger.ts'
import { parseTarget, type Target } from './request-target.ts'

/** Header names are lower-case. */
export interface ShortAnswer {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array
}

interface AnsweringOptions {
  /** May throw or reject: then `failure` is the answer. */
  readonly answer: (request: Question) => ShortAnswer | Promise<ShortAnswer>
  /** Whether it serves a request by itself, body and all. May throw as long as it has not begun to. */
  readonly takeOver?: (request: IncomingMessage, response: ServerResponse) => boolean
  /** An offer to change the protocol that is not accepted here is an ordinary request. */
  readonly upgrades?: {
    accepts(request: IncomingMessage): boolean
    /** Takes the request's socket over. `head` is what has been read after the request. */
    serve(request: IncomingMessage, head: Buffer): void
  }
  /** This is called once the result of `answer` is written. The client may not have read it. */
  readonly onAnswered?: (response: ServerResponse) => void
  readonly failure: ShortAnswer
  /** Somebody begins to speak HTTP/2, which is refused. */
  readonly onHttp2?: (remoteAddress: string | undefined) => void
  readonly log: Pick<Logger, 'error'>
  /** It may be left out where the caller accepts the connections and limits them. */
  readonly connectionsMax?: number
  readonly headerBytesMax: number
  /** From the first byte to the end of a request, its body included. */
  readonly requestTimeoutMs: number
  /** Without a byte in either direction, also while an answer waits to be read. */
  readonly idleTimeoutMs: number
}

export interface Question extends Target {
  readonly method: string
}

/** How often the timeout of requests is looked at. */
const TIMEOUT_CHECK_MS = 1_000
/** Requests of one connection without an answer; one that sends more is cut. */
const PIPELINED_MAX = 64

export function answeringServer(options: AnsweringOptions): Server {
  const { requestTimeoutMs, idleTimeoutMs, headerBytesMax, connectionsMax, upgrades } = options
  const waiting = new WeakMap<Socket, number>()
  const server = createServer(
    {
      requestTimeout: requestTimeoutMs,
      headersTimeout: requestTimeoutMs,
      connectionsCheckingInterval: TIMEOUT_CHECK_MS,
      keepAliveTimeout: idleTimeoutMs,
      maxHeaderSize: headerBytesMax,
      shouldUpgradeCallback: (request) => upgrades?.accepts(request) === true,
    },
    (request, response) => {
      const { socket } = request
      const count = (waiting.get(socket) ?? 0) + 1
      waiting.set(socket, count)
      response.once('close', () => waiting.set(socket, (waiting.get(socket) ?? 1) - 1))
      if (count > PIPELINED_MAX) socket.destroy()
      else void respond(request, response, options)
    },
  )
  server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
    if (error.code === 'HPE_PAUSED_H2_UPGRADE') options.onHttp2?.(socket.remoteAddress)
    const isNext = (waiting.get(socket) ?? 0) === 0
    if (isNext && socket.writable && error.code !== 'ECONNRESET') socket.write(refusal(error.code))
    socket.destroy()
  })
  // Before 24.9, Node.js ignores the callback and would send offers of HTTP/2 here too.
  if (upgrades !== undefined && 'shouldUpgradeCallback' in server) {
    server.on('upgrade', (request, socket, head) => {
      socket.on('error', () => socket.destroy())
      try {
        // An unfinished answer would be written into the new protocol.
        if ((waiting.get(request.socket) ?? 0) > 0) socket.destroy()
        else upgrades.serve(request, head)
      } catch (err) {
        options.log.error({ err, method: request.method }, 'request failed')
        socket.destroy()
      }
    })
  }
  if (connectionsMax !== undefined) server.maxConnections = connectionsMax
  server.timeout = idleTimeoutMs
  return server
}

/** Of what the parser gives up on. */
function refusal(code: string | undefined): string {
  const timedOut = code === 'ERR_HTTP_REQUEST_TIMEOUT'
  const status = timedOut ? 408 : code === 'HPE_HEADER_OVERFLOW' ? 431 : 400
  const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}`
  return `${head}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`
}

/** Never rejects: nobody above could answer the request, and the process would end. */
async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  { answer, takeOver, onAnswered, failure, log }: AnsweringOptions,
): Promise<void> {
  const { method = '', url = '/' } = request
  // A pipelined request waits for its turn. Its answer could not leave, and would take the memory
  // that the answer before it may be waiting for.
  if (response.socket === null) await new Promise((resolve) => response.once('socket', resolve))
  try {
    if (takeOver?.(request, response) === true) return
    request.resume()
    write(response, method, await answer({ method, ...parseTarget(url) }))
    onAnswered?.(response)
  } catch (err) {
    log.error({ err, method }, 'request failed')
    if (response.headersSent) response.destroy()
    else write(response, method, failure)
  }
}

function write(response: ServerResponse, method: string, answer: ShortAnswer): void {
  const { status, headers, body } = answer
  response.writeHead(status, {
    ...headers,
    'cache-control': 'no-store',
    'content-length': Buffer.byteLength(body),
  })
  response.end(method === 'HEAD' ? undefined : body)
}
