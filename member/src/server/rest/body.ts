// The content-type parsers. Unlike Fastify's own, they charge a body to the budget that all
// requests share. A declared length above the limit is refused before anything is read, and memory
// follows what has arrived, never what was declared.

import { Buffer } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { parseJson } from '../../../../lib/config/json-text.ts'
import { decodeText } from '../../../../lib/config/text-file.ts'
import type { Gate } from './gate.ts'
import type { OpenRequests, RequestScope } from './open-requests.ts'
import type { Services } from './plugin.ts'

const FIRST_BYTES = 16_384

interface ReadBodyOptions {
  readonly scope: RequestScope
  readonly openRequests: OpenRequests
  /** The longest body that is accepted. */
  readonly bodyBytesMax: number
  /** The limit as the client knows it, for the error. */
  readonly limitBytes: number
}

/** Makes `parse` the parser of all bodies in a plugin, whatever type they declare. */
export function parseBodies(
  app: FastifyInstance,
  parse: (request: FastifyRequest) => Promise<unknown>,
): void {
  app.addContentTypeParser('*', (request, _payload, done) => {
    parse(request).then(
      // oxlint-disable-next-line promise/no-callback-in-promise -- A failure must not reach `done`.
      (body) => done(null, body),
      // Fastify closes the connection after a parser's error, and a client that is still sending
      // would miss the response. So the error goes straight to the error handler.
      (error: unknown) => void request.scope.reply.send(error),
    )
  })
}

/** Parses all bodies in a plugin as JSON. An empty body counts as an empty object. */
export function parseJsonBodies(
  app: FastifyInstance,
  { limits, openRequests, gate }: Services,
): void {
  const limitBytes = limits.jsonBytesMax
  parseBodies(app, async ({ scope }) => {
    const bytes = await receiveBody(gate, {
      scope,
      openRequests,
      limitBytes,
      bodyBytesMax: limitBytes,
    })
    if (bytes.length === 0) return {}
    const decoded = decodeText(bytes)
    const parsed = decoded.ok ? parseJson(decoded.text) : decoded
    if (parsed.ok) return parsed.value
    throw new RaftbaseError('INVALID_ARGUMENT', `the body of the request ${parsed.reason}`, {
      details: { field: 'body', accepted: 'a JSON object in UTF-8, like {"name":"value"}' },
    })
  })
}

/** Returns the whole body. Rejects as `readBody` and `Gate.receive` do. */
export async function receiveBody(gate: Gate, options: ReadBodyOptions): Promise<Uint8Array> {
  const arrived = mayHaveArrived(options) ? await arrivedBody(options) : undefined
  return arrived ?? gate.receive(options.scope, () => readBody(options))
}

/** True if the body has an acceptable length and may have arrived with the headers. */
function mayHaveArrived({ scope: { request }, bodyBytesMax }: ReadBodyOptions): boolean {
  const bytes = Number(request.headers['content-length'] ?? 0)
  return bytes > 0 && bytes <= bodyBytesMax && !awaitsContinue(request)
}

/**
 * Returns the body if all of it arrived with the headers, as a short one does. That needs no
 * listener or timer. Otherwise it reads nothing and returns undefined. Rejects as `readBody` does.
 */
async function arrivedBody(options: ReadBodyOptions): Promise<Uint8Array | undefined> {
  const { scope, openRequests } = options
  const { request } = scope
  const bytes = Number(request.headers['content-length'])
  scope.isReading = true
  // Node.js emits a request before it has parsed the bytes after the headers.
  await Promise.resolve()
  scope.isReading = false
  if (isDisconnected(request)) throw truncated()
  if (request.readableLength !== bytes) return undefined
  // Without a size, Node.js 26 gives only the first chunk.
  const body = request.read(bytes) as Uint8Array
  if (!openRequests.maybeHold(scope, bytes)) throw tooManyBodies()
  return body
}

/**
 * Returns the whole body, which the caller owns. Rejects with REQUEST_TOO_LARGE, with OVERLOADED if
 * too many bodies are held, or with INVALID_ARGUMENT if the body is truncated. The rest of a
 * refused body is read and discarded, so that the client receives the response. The request timeout
 * limits how long that takes.
 */
async function readBody(options: ReadBodyOptions): Promise<Uint8Array> {
  const { request } = options.scope
  const declared = request.headers['content-length']
  const declaredBytes = declared === undefined ? undefined : Number(declared)
  if (declaredBytes !== undefined && declaredBytes > options.bodyBytesMax) throw tooLarge(options)
  if (declaredBytes === 0) return EMPTY_BYTES
  if (declaredBytes === undefined && request.headers['transfer-encoding'] === undefined) {
    return EMPTY_BYTES
  }
  if (awaitsContinue(request)) options.scope.response.writeContinue()
  const body = new GrowingBody(options, declaredBytes)
  options.scope.isReading = true
  try {
    const bytes = await collect(options, body)
    if (isDisconnected(request)) throw truncated()
    return bytes
  } finally {
    options.scope.isReading = false
  }
}

/** True if the client waits for 100 Continue, so a refused request never sends its body. */
function awaitsContinue(request: IncomingMessage): boolean {
  const { expect } = request.headers
  return expect?.toLowerCase() === '100-continue' && request.httpVersionMinor >= 1
}

function collect(options: ReadBodyOptions, body: GrowingBody): Promise<Uint8Array> {
  const { request } = options.scope
  return new Promise((resolve, reject) => {
    const finish = (settle: () => void) => {
      request.off('data', onData)
      request.off('end', onEnd)
      request.off('close', onClose)
      settle()
    }
    const onData = (chunk: Uint8Array) => {
      const refusal = body.append(chunk)
      if (refusal === undefined) return
      finish(() => reject(refusal))
      request.resume()
    }
    const onEnd = () => finish(() => resolve(body.bytes()))
    const onClose = () => finish(() => reject(truncated()))
    request.on('data', onData)
    request.on('end', onEnd)
    request.on('close', onClose)
    // The `close` event follows and rejects. Without a listener, the error would end the process.
    request.on('error', () => undefined)
  })
}

/**
 * One buffer that doubles in size, so a body that arrives byte by byte costs no more memory than
 * any other.
 */
class GrowingBody {
  readonly #options: ReadBodyOptions
  readonly #capacityMax: number
  #buffer: Uint8Array = EMPTY_BYTES
  #length = 0

  constructor(options: ReadBodyOptions, declaredBytes: number | undefined) {
    this.#options = options
    this.#capacityMax = declaredBytes ?? options.bodyBytesMax
  }

  /** Copies `chunk`, or returns why it cannot. */
  append(chunk: Uint8Array): RaftbaseError | undefined {
    const length = this.#length + chunk.length
    if (length > this.#capacityMax) return tooLarge(this.#options)
    if (length > this.#buffer.length) {
      const capacity = Math.max(length, FIRST_BYTES, this.#buffer.length * 2)
      const refusal = this.#grow(Math.min(capacity, this.#capacityMax))
      if (refusal !== undefined) return refusal
    }
    this.#buffer.set(chunk, this.#length)
    this.#length = length
    return undefined
  }

  bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length)
  }

  #grow(capacity: number): RaftbaseError | undefined {
    const { openRequests, scope } = this.#options
    if (!openRequests.maybeHold(scope, capacity - this.#buffer.length)) return tooManyBodies()
    const grown = Buffer.allocUnsafe(capacity)
    grown.set(this.#buffer.subarray(0, this.#length))
    this.#buffer = grown
    return undefined
  }
}

/**
 * After malformed bytes behind the body, the client may already have received an error saying that
 * nothing was applied (app.ts). Such a request must not run.
 */
function isDisconnected({ socket }: IncomingMessage): boolean {
  return socket.destroyed
}

function truncated(): RaftbaseError {
  return new RaftbaseError('INVALID_ARGUMENT', 'request body is truncated')
}

function tooManyBodies(): RaftbaseError {
  return new RaftbaseError('OVERLOADED', 'too many request bodies are held')
}

function tooLarge({ limitBytes, bodyBytesMax }: ReadBodyOptions): RaftbaseError {
  const message =
    bodyBytesMax < limitBytes
      ? 'key and value together exceed what one request may hold (-max-request-bytes)'
      : 'the JSON of the request is too long'
  return new RaftbaseError('REQUEST_TOO_LARGE', message, {
    details: { limitBytes },
  })
}
