// Asks members over their REST API. On node:http, because the built-in fetch costs a command more to load than everything
// else it does.

import {
  Agent,
  request,
  type Agent as HttpAgent,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from 'node:http'
import { reasonOf } from '../../../lib/connection-reason.ts'
import { systemClock, systemTimers, type TimerHandle } from '../../../lib/clock.ts'
import type { Nodes, Problem, Status } from '../rest/contract.ts'
import { authorizationOf, type ClientLogin, withLoginFlags } from '../cli/client-login.ts'
import { type ClientTls, explainTls, withFlags } from '../cli/client-tls.ts'
import { isCut, speaksTls } from './connection-errors.ts'

const ANSWER_BYTES_MAX = 1024 * 1024
/** A host that is gone answers nothing at all, not even a refusal: the next one is asked sooner than the answer is due. */
const CONNECT_TIMEOUT_MS = 2000
/** Of an answer that has begun, between two pieces of it. */
const STALL_TIMEOUT_MS = 30_000

export interface MemberRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly apiUrl: string
  /** With its query. */
  readonly path: string
  /** Sent as JSON. */
  readonly body?: object
  /** Sent as it is. */
  readonly value?: Uint8Array | undefined
  /** Instead of the client's own. */
  readonly timeoutMs?: number
}

/** An answer that is too large to be held. */
export interface Download {
  readonly headers: IncomingHttpHeaders
  readonly chunks: AsyncIterable<Uint8Array>
  /** Closes the connection. */
  abort(): void
}

/** A member's answer that is a refusal: the problem document of docs/errors.md. */
export class ProblemError extends Error {
  readonly problem: Problem

  constructor(problem: Problem) {
    const said = withLoginFlags(withFlags(problem))
    super(said.detail)
    this.name = 'ProblemError'
    this.problem = said
  }
}

/** Whether the user is refused: every member has the same users, so asking another one is no use. */
export function isOfUser(error: unknown): error is ProblemError {
  if (!(error instanceof ProblemError)) return false
  return error.problem.code === 'UNAUTHENTICATED' || error.problem.code === 'PERMISSION_DENIED'
}

/** No member took the request: nothing was sent, or what answered is no member. */
export class UnreachableError extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, { cause })
    this.name = 'UnreachableError'
  }
}

export class MemberClient {
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 4 })
  /** Made when the first https URL is asked. */
  #secureAgent: HttpAgent | undefined
  readonly #timeoutMs: number
  readonly #tls: ClientTls | undefined
  readonly #login: ClientLogin | undefined

  constructor(options: {
    readonly timeoutMs: number
    readonly tls?: ClientTls
    readonly login?: ClientLogin | undefined
  }) {
    this.#login = options.login
    this.#timeoutMs = options.timeoutMs
    this.#tls = options.tls
  }

  /** What this member says about itself. Rejects when it does not answer in time or not as a member does. */
  async status(apiUrl: string): Promise<Status> {
    const answer = await this.request({ method: 'GET', apiUrl, path: '/v1/status' })
    // One that is parked may not know its id.
    if (typeof answer['dataDirectory'] !== 'object') throw notAMember()
    return answer as unknown as Status
  }

  /** Every member as this one sees it. Rejects as {@link status}. */
  async nodes(apiUrl: string): Promise<Nodes['nodes']> {
    const answer = await this.request({ method: 'GET', apiUrl, path: '/cluster/nodes' })
    if (!Array.isArray(answer['nodes'])) throw notAMember()
    return answer['nodes'] as Nodes['nodes']
  }

  /**
   * The JSON object of a successful answer. Rejects with ProblemError for a refusal, with UnreachableError when the request
   * certainly did not reach a member, and with any other error when it may have.
   */
  async request(options: MemberRequest): Promise<Readonly<Record<string, unknown>>> {
    const { timeoutMs = this.#timeoutMs } = options
    const response = await this.#ask(options, AbortSignal.timeout(Math.max(1, timeoutMs)))
    const answer = parseObject(await readText(response))
    const { statusCode = 0 } = response
    if (statusCode === 200 && answer !== undefined) return answer
    throw refusalIn(answer, statusCode)
  }

  /**
   * The body of a successful answer, as it arrives. Rejects as `request` until the answer has begun, within `timeoutMs`;
   * afterwards `chunks` throws when the connection breaks, when nothing comes for STALL_TIMEOUT_MS or when `signal` aborts.
   */
  async download(
    options: Omit<MemberRequest, 'method' | 'body'> & { readonly signal: AbortSignal },
  ): Promise<Download> {
    const { apiUrl, path, timeoutMs = this.#timeoutMs } = options
    const abort = new AbortController()
    const signal = AbortSignal.any([options.signal, abort.signal])
    const timer = systemTimers.after(timeoutMs, () => abort.abort(new Error('no answer in time')))
    try {
      const response = await this.#ask({ method: 'GET', apiUrl, path }, signal)
      const { statusCode = 0, headers } = response
      if (statusCode === 200) {
        return { headers, chunks: arriving(response, abort), abort: () => abort.abort() }
      }
      throw refusalIn(parseObject(await readText(response)), statusCode)
    } catch (error) {
      throw signal.aborted && !(error instanceof ProblemError) ? signal.reason : error
    } finally {
      timer.cancel()
    }
  }

  close(): void {
    this.#agent.destroy()
    this.#secureAgent?.destroy()
  }

  #secure(): HttpAgent {
    const { ca, cert, key } = this.#tls ?? {}
    // Loaded only now: most commands never need it.
    const { Agent: SecureAgent } = process.getBuiltinModule('node:https')
    this.#secureAgent ??= new SecureAgent({
      keepAlive: true,
      maxSockets: 4,
      ca,
      cert,
      key,
      // As Go's programs do: an authority that is given counts, also when another one signed it.
      allowPartialTrustChain: true,
    })
    return this.#secureAgent
  }

  /** A server with TLS closes a connection that speaks none, without a word. */
  async #ask(options: MemberRequest, signal: AbortSignal): Promise<IncomingMessage> {
    try {
      return await this.#send(options, signal)
    } catch (error) {
      const url = new URL(options.apiUrl)
      if (!isCut(error) || url.protocol === 'https:' || !(await speaksTls(url))) throw error
      throw new UnreachableError(`it speaks https, not http: try https://${url.host}`, error)
    }
  }

  #send(
    { method, apiUrl, path, body, value }: MemberRequest,
    signal: AbortSignal,
  ): Promise<IncomingMessage> {
    const sentBytes = body === undefined ? value : Buffer.from(JSON.stringify(body))
    const type = body === undefined ? 'application/octet-stream' : 'application/json'
    const headers = {
      ...(sentBytes === undefined
        ? {}
        : { 'content-type': type, 'content-length': sentBytes.length }),
      ...(this.#login === undefined ? {} : { authorization: authorizationOf(this.#login) }),
    }
    return new Promise((resolve, reject) => {
      let isConnected = false
      const url = new URL(path, apiUrl)
      const isSecure = url.protocol === 'https:'
      const sent = (isSecure ? process.getBuiltinModule('node:https') : { request }).request(url, {
        agent: isSecure ? this.#secure() : this.#agent,
        method,
        headers,
        signal,
      })
      sent.once('response', resolve)
      sent.once('error', (error) => {
        const why = explainTls(error, { url, tls: this.#tls, nowMs: systemClock.wallMs() })
        if (!isConnected) reject(new UnreachableError(why ?? reasonOf(error), error))
        else reject(why === undefined ? error : new Error(why, { cause: error }))
      })
      sent.once('socket', (socket) => {
        if (!socket.connecting) {
          isConnected = true
          return
        }
        const timer = systemTimers.after(CONNECT_TIMEOUT_MS, () => {
          sent.destroy(new Error('no connection in time'))
        })
        socket.once(isSecure ? 'secureConnect' : 'connect', () => {
          isConnected = true
          timer.cancel()
        })
        socket.once('close', () => timer.cancel())
      })
      sent.end(sentBytes)
    })
  }
}

async function* arriving(
  response: IncomingMessage,
  abort: AbortController,
): AsyncGenerator<Uint8Array, void, undefined> {
  const watch = (): TimerHandle =>
    systemTimers.after(STALL_TIMEOUT_MS, () => abort.abort(new Error('nothing more came')))
  let timer = watch()
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      timer.cancel()
      yield chunk
      timer = watch()
    }
  } catch (error) {
    throw abort.signal.aborted ? abort.signal.reason : error
  } finally {
    timer.cancel()
  }
}

async function readText(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length
    if (bytes > ANSWER_BYTES_MAX) throw new Error('the answer is too large')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString('utf8')
}

function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text)
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value)
    return isObject ? { ...value } : undefined
  } catch {
    // No JSON: not a member's answer, which is what the caller is told.
    return undefined
  }
}

function isProblem(answer: Readonly<Record<string, unknown>>): answer is Problem {
  return typeof answer['code'] === 'string' && typeof answer['detail'] === 'string'
}

/** Other ports of a member answer as well, and know nothing of what is asked here. */
function refusalIn(
  answer: Readonly<Record<string, unknown>> | undefined,
  statusCode: number,
): Error {
  const detail = answer?.['detail']
  if (answer === undefined || statusCode < 400 || typeof detail !== 'string') {
    // A proxy may have passed the request on and lost the answer.
    if (statusCode >= 500)
      return new Error(`what answers is no member, and failed (HTTP ${statusCode})`)
    return notAMember()
  }
  if (!isProblem(answer)) return new UnreachableError(detail)
  const isPeerPort = answer.code === 'NOT_FOUND' && answer.reason === 'malformed'
  return isPeerPort ? new UnreachableError(`${detail}; ${GIVE_API}`) : new ProblemError(answer)
}

const GIVE_API = 'give the address of the REST API (-api-addr, port 8080 by default)'

function notAMember(): UnreachableError {
  return new UnreachableError(`does not answer as a member does; ${GIVE_API}`)
}
