// Sends one request to a member's REST API, within a timeout and a limit on the response's size.
// The command line, the backup tools, the operator and the plugin all send through this file. Each
// of them supplies the connection, decides whether to retry, and words failures for its own users.

import http, { type IncomingHttpHeaders, type IncomingMessage } from 'node:http'
import https from 'node:https'
import { systemTimers, type Timers } from '../../../../lib/clock.ts'
import { readBody, type RestResponse, untilStalled } from './body.ts'
import { RequestError, type RequestPhase } from './request-error.ts'

/** Says where a member is and how to reach it: the agent, the TLS options and `auth`. */
export interface Connection extends https.RequestOptions {
  readonly url: URL
  readonly headers?: IncomingHttpHeaders
  /** Bounds the TCP and TLS handshakes more tightly than the request's timeout does. */
  readonly connectTimeoutMs?: number
}

export interface RestRequest {
  readonly method?: string
  /** The path and query are sent as they are, without normalisation. */
  readonly path: string
  readonly headers?: IncomingHttpHeaders
  readonly body?: Uint8Array | undefined
  /** This is sent as JSON, in place of `body`. */
  readonly json?: object | undefined
  readonly timeoutMs: number
  /** The size limit of a response that is read whole. */
  readonly bytesMax: number
  readonly signal?: AbortSignal | undefined
  readonly timers?: Timers
}

/** A response that is still arriving. The caller either iterates over it or aborts it. */
export interface Download {
  readonly headers: IncomingHttpHeaders
  readonly chunks: AsyncIterable<Uint8Array>
  /** Closes the connection. */
  abort(): void
}

/**
 * Resolves with the whole response, whatever its status. Rejects with a RequestError, or with the
 * signal's reason.
 */
export function request(connection: Connection, options: RestRequest): Promise<RestResponse> {
  return exchange(connection, options, (response) => readResponse(response, options))
}

/**
 * Works like `request`, but streams a response with status 200. The timeout then ends with the
 * headers, and `stallTimeoutMs` bounds the wait for each chunk.
 */
export function download(
  connection: Connection,
  options: RestRequest & { readonly stallTimeoutMs: number },
): Promise<Download | RestResponse> {
  return exchange<Download | RestResponse>(connection, options, (response) => {
    if (response.statusCode !== 200) return readResponse(response, options)
    const chunks = withRequestErrors(untilStalled(response, options), options)
    return { headers: response.headers, chunks, abort: () => void response.destroy() }
  })
}

/** The timeout lasts until `read` has finished. The signal lasts until the response has ended. */
async function exchange<T>(
  connection: Connection,
  options: RestRequest,
  read: (response: IncomingMessage) => T | Promise<T>,
): Promise<T> {
  const { timeoutMs, signal, timers = systemTimers } = options
  signal?.throwIfAborted()
  const sent = send(connection, options)
  const head = Promise.withResolvers<IncomingMessage>()
  let phase: RequestPhase = 'connecting'
  let response: IncomingMessage | undefined
  const fail = (error: Error): void => {
    // A request that still waits for its agent's socket emits no error until it has one.
    head.reject(error)
    const stream = response ?? sent
    stream.destroy(error)
  }
  const failAfter = (delayMs: number, message: string) =>
    timers.after(delayMs, () => fail(new RequestError('timeout', message, { phase })))
  const onAbort = (): void => fail(signal!.reason as Error)
  signal?.addEventListener('abort', onAbort, { once: true })
  sent.once('close', () => signal?.removeEventListener('abort', onAbort))
  sent.on('error', (error) => head.reject(RequestError.from(error, phase)))
  sent.once('response', head.resolve)
  sent.once('socket', (socket) => {
    if (!socket.connecting) {
      phase = 'waiting'
      return
    }
    const { url, connectTimeoutMs = timeoutMs } = connection
    const timer = failAfter(connectTimeoutMs, 'no connection in time')
    socket.once('close', () => timer.cancel())
    socket.once(url.protocol === 'https:' ? 'secureConnect' : 'connect', () => {
      phase = 'waiting'
      timer.cancel()
    })
  })
  const timeout = failAfter(timeoutMs, 'no answer in time')
  try {
    response = await head.promise
    phase = 'reading'
    return await read(response)
  } finally {
    timeout.cancel()
  }
}

function send({ url, ...connection }: Connection, options: RestRequest): http.ClientRequest {
  const { method = 'GET', path, json } = options
  const body = json === undefined ? options.body : Buffer.from(JSON.stringify(json))
  const headers = { ...connection.headers, ...options.headers }
  if (json !== undefined) headers['content-type'] = 'application/json'
  if (body !== undefined) headers['content-length'] = String(body.length)
  const client = url.protocol === 'https:' ? https : http
  return client.request(url, { ...connection, method, path, headers }).end(body)
}

async function readResponse(
  response: IncomingMessage,
  options: RestRequest,
): Promise<RestResponse> {
  const body = await readBody(withRequestErrors(response, options), options.bytesMax)
  return { status: response.statusCode!, headers: response.headers, body }
}

async function* withRequestErrors(chunks: AsyncIterable<Uint8Array>, { signal }: RestRequest) {
  try {
    yield* chunks
  } catch (error) {
    signal?.throwIfAborted()
    throw RequestError.from(error, 'reading')
  }
}
