// The REST API: admits each request, and hands it to Fastify (framework.ts), which calls the handler of its route.
// Every answer is written here, and every refusal is a problem document, also those of the HTTP parser. Listening is the caller's.

import { Buffer } from 'node:buffer'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { asBuffer } from '../../../lib/bytes.ts'
import { invariant } from '../../../lib/assert.ts'
import { type Clock, systemClock, systemTimers, type Timers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { refuseForeignPage } from '../../../lib/foreign-page.ts'
import type { Logger } from '../../../lib/logger.ts'
import type { Registry } from '../../../lib/metrics.ts'
import { parseTarget } from '../../../lib/request-target.ts'
import type { ClusterView } from '../console/cluster-view.ts'
import type { Admission } from '../node/requests/admission.ts'
import { RequestAccess } from './access.ts'
import { arrivedBody, mayHaveArrived, readBody } from './body.ts'
import { clientErrorText } from './client-error.ts'
import { consoleRoutes, redirectToConsole, withoutBasicChallenge } from './console.ts'
import { methodsAt, routerPath } from './endpoints.ts'
import { type Answer, isFault, problemAnswer } from './errors.ts'
import { type FastifyReply, type FastifyRequest, openFramework } from './framework.ts'
import { Gate, timeoutMsOf } from './gate.ts'
import { putKey } from './kv.ts'
import { KeyStreams } from './key-streams.ts'
import { RequestLedger, type RequestScope } from './ledger.ts'
import { checkRestLimits, REST_LIMITS, type RestLimits } from './limits.ts'
import { type RestMetrics, registerRestMetrics } from './metrics.ts'
import { servePutConnections } from './put-connections.ts'
import { RestServer } from './rest-server.ts'
import type { Call, RestNode, Route, Services, StreamedAnswer } from './route.ts'
import { ROUTES } from './routes.ts'
import { StatusStreams } from './status-stream.ts'
import { parseDuration, parseQuery } from './target.ts'
import { noSuchPath } from './wrong-path.ts'

interface RestAppOptions {
  readonly node: RestNode
  readonly admission: Admission
  readonly log: Pick<Logger, 'debug' | 'info' | 'warn' | 'error'>
  readonly metrics: Registry
  /** What the console shows; there is none without it. */
  readonly view?: ClusterView
  readonly limits?: RestLimits
  readonly clock?: Clock
  readonly timers?: Timers
}

export type { RestServer }

/** Of a request whose user is judged again, because the users changed while it was under way. */
const ATTEMPTS_MAX = 3
/** Of a read or a write that was carried out, whatever it found. */
const CARRIED_OUT: ReadonlySet<number | undefined> = new Set([200, 304, 404, 412])

/**
 * The application, not yet listening: call `listen({ host, port })`, and `close()` at the end. After `close()` requests
 * that wait for the cluster are refused with SHUTTING_DOWN, those in flight have `closeGraceMs`, then connections are cut.
 */
export function createRestApp(options: RestAppOptions): RestServer {
  return new RestApp(options).app
}

class RestApp {
  readonly app: RestServer
  readonly #log: RestAppOptions['log']
  readonly #limits: RestLimits
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #services: Services
  readonly #view: ClusterView | undefined
  readonly #routesAt: ReadonlyMap<string, readonly Route[]>
  readonly #gate: Gate
  readonly #streams: StatusStreams
  readonly #keyStreams: KeyStreams
  readonly #metrics: RestMetrics
  readonly #ledger: RequestLedger
  /** Of Fastify, which is ready before the server listens. */
  #routing: RequestListener | undefined
  #connectionCount = 0
  #isClosing = false

  constructor(options: RestAppOptions) {
    const limits = options.limits ?? REST_LIMITS
    checkRestLimits(limits)
    this.#log = options.log
    this.#limits = limits
    this.#clock = options.clock ?? systemClock
    this.#timers = options.timers ?? systemTimers
    const { node, admission, metrics, view } = options
    this.#view = view
    const routes = view === undefined ? ROUTES : [...ROUTES, ...consoleRoutes(view)]
    this.#routesAt = Map.groupBy(routes, ({ path }) => path)
    const timers = this.#timers
    this.#streams = new StatusStreams({ node, timers, streamsMax: limits.statusStreamsMax })
    this.#keyStreams = new KeyStreams({ keys: node.keys, timers, streamsMax: limits.keyStreamsMax })
    this.#services = {
      node,
      metrics,
      limits,
      timers,
      streams: this.#streams,
      keyStreams: this.#keyStreams,
      uptimeSeconds: () => process.uptime(),
    }
    this.#ledger = new RequestLedger({
      bodyBytesMax: limits.bodyBytesInFlightMax,
      pipelinedMax: limits.pipelinedMax,
      onLeave: (scope, status) => {
        this.#gate.leave(scope)
        this.#count(scope, status)
      },
    })
    this.#gate = new Gate({
      admission,
      ledger: this.#ledger,
      limits,
      timers,
      isClosing: () => this.#isClosing,
    })
    this.#metrics = registerRestMetrics(metrics, {
      inFlight: () => this.#ledger.inFlightCount,
      heldBodyBytes: () => this.#ledger.heldBytes,
      openConnections: () => this.#connectionCount,
    })
    this.app = new RestServer(limits, {
      prepare: () => this.#openFramework(),
      onClosing: (closed) => this.#beginClosing(closed),
    })
    this.#prepareServer()
  }

  #prepareServer(): void {
    const { server } = this.app
    server.on('drop', () => this.#metrics.droppedConnections.increment())
    server.on('clientError', (error, socket) => this.#onClientError(error, socket as Socket))
    const onRequest = (request: IncomingMessage, response: ServerResponse): void => {
      this.#guard(response, () => {
        const scope = this.#enter(request, response)
        // Nobody waits for an answer, and its connection is about to end.
        if (scope.standing === 'ignored') return
        this.#gate.pass(scope, () => this.#guard(response, () => this.#serve(scope)))
      })
    }
    server.on('request', onRequest)
    servePutConnections(server, { limits: this.#limits, clock: this.#clock, onRequest })
    // Told to go on by readBody, once nothing speaks against the body.
    server.on('checkContinue', onRequest)
    // Whatever else a client expects, it gets an answer.
    server.on('checkExpectation', onRequest)
    server.on('connection', (socket: Socket) => {
      this.#connectionCount++
      socket.once('close', () => this.#connectionCount--)
    })
  }

  #beginClosing(closed: Promise<unknown>): void {
    this.#isClosing = true
    this.#streams.close()
    this.#keyStreams.close()
    const grace = this.#timers.after(this.#limits.closeGraceMs, () => {
      this.#log.warn({ requests: this.#ledger.inFlightCount }, 'rest connections cut at stop')
      this.app.server.closeAllConnections()
    })
    void closed.then(() => grace.cancel())
  }

  /** What is thrown here would end the process: it ends the request. */
  #guard(response: ServerResponse, act: () => void): void {
    try {
      act()
    } catch (error) {
      this.#fail(response, error)
    }
  }

  #fail(response: ServerResponse, err: unknown): void {
    this.#log.error({ err }, 'request failed outside of its handler')
    if (response.headersSent) {
      response.destroy()
      return
    }
    const { status, headers, body } = problemAnswer(err)
    response.writeHead(status, {
      ...headers,
      'content-length': Buffer.byteLength(body),
      connection: 'close',
    })
    response.end(body)
  }

  #enter(request: IncomingMessage, response: ServerResponse): RequestScope {
    const template = routerPath(parseTarget(request.url ?? '/').path)
    const route = this.#routesAt
      .get(template)
      ?.find(({ methods }) => methods.some((method) => method === request.method))
    return this.#ledger.enter({ request, response, route, nowMs: this.#clock.monotonicMs() })
  }

  #serve(scope: RequestScope): void {
    const { request, response, route } = scope
    invariant(this.#routing !== undefined, 'a request came before the server listened')
    if (route?.handle === putKey) void this.#handlePut(scope)
    else this.#routing(request, response)
  }

  async #openFramework(): Promise<void> {
    this.#routing = await openFramework({
      server: this.app.server,
      routes: [...this.#routesAt.values()].flat(),
      handler: (request, reply) => this.#handle(request, reply),
      onError: (err, reply) => {
        this.#log.error({ err }, 'request failed in the framework')
        this.#send(reply, problemAnswer(err))
      },
    })
  }

  async #handle(request: FastifyRequest, reply: FastifyReply): Promise<void> {
    const scope = this.#ledger.scopeOf(request.raw)!
    let answer: Answer | StreamedAnswer
    try {
      answer = await this.#answer(scope)
    } catch (error) {
      answer = this.#problem(scope, error)
    }
    this.#gate.leave(scope)
    if ('stream' in answer) {
      reply.hijack()
      await this.#stream(answer, reply.raw, scope)
    } else {
      this.#send(reply, answer)
    }
  }

  /** Puts go past Fastify, which has nothing to add to them. Never rejects. */
  async #handlePut(scope: RequestScope): Promise<void> {
    let answer: Answer
    try {
      answer = (await this.#answer(scope)) as Answer
    } catch (error) {
      answer = this.#problem(scope, error)
    }
    this.#guard(scope.response, () => {
      this.#gate.leave(scope)
      const { status, headers, body } = answer
      const fields: Record<string, string | number> = {
        'cache-control': 'no-store',
        'x-content-type-options': 'nosniff',
        'content-length': Buffer.byteLength(body),
      }
      for (const name in headers) fields[name] = headers[name]!
      if (this.#isClosing) fields['connection'] = 'close'
      scope.response.writeHead(status, fields)
      scope.response.end(body)
    })
  }

  #problem({ request, route }: RequestScope, error: unknown): Answer {
    const fields = { method: request.method, route: route?.path }
    if (isFault(error)) this.#log.error({ ...fields, err: error }, 'request failed')
    return withoutBasicChallenge(problemAnswer(error), request.headers)
  }

  async #stream(answer: StreamedAnswer, response: ServerResponse, scope: RequestScope) {
    try {
      await answer.stream(response)
    } catch (err) {
      this.#log.warn({ err, route: scope.route?.path }, 'answer cut off')
    }
  }

  async #answer(scope: RequestScope): Promise<Answer | StreamedAnswer> {
    const { route, request } = scope
    const { path, query } = parseTarget(scope.target)
    this.#refuse(request, route)
    if (scope.standing === 'last') return pipelinedAnswer()
    if (route === undefined) {
      const isRead = request.method === 'GET' || request.method === 'HEAD'
      return (
        (isRead ? redirectToConsole(path, request.headers) : undefined) ?? unmatchedAnswer(path)
      )
    }
    let parsed: ReadonlyMap<string, string> | undefined
    const parameters = (): ReadonlyMap<string, string> =>
      (parsed ??= route.parameters === undefined ? new Map() : parseQuery(query, route.parameters))
    const asked = { rule: route.rule, request, path, query: parameters }
    const access = new RequestAccess(this.#services.node, asked)
    let call: Call | undefined
    for (let attempt = 1; ; attempt++) {
      let isAdmitted = false
      try {
        if (access.isJudged) await this.#admit(scope, access)
        isAdmitted = true
        call ??= this.#call(scope, { path, query: parameters(), access })
        return await route.handle(call)
      } catch (error) {
        const isOver = !isAdmitted || attempt === ATTEMPTS_MAX || !access.isOutdated(error)
        if (isOver) throw access.explained(error)
      }
    }
  }

  /** The time that it takes counts towards the deadline of the request. */
  async #admit(scope: RequestScope, access: RequestAccess): Promise<void> {
    const options = { timeoutMs: timeoutMsOf(scope, this.#limits), signal: scope.signal }
    await this.#gate.identify(scope, () => access.admit(options))
    scope.waitedMs = Math.floor(this.#clock.monotonicMs() - scope.startedAtMs)
  }

  /** Throws what is the same for every route. */
  #refuse(request: IncomingMessage, route: Route | undefined): void {
    const { headers } = request
    if (headers.host === undefined && request.httpVersionMinor === 1) {
      throw new RaftbaseError('INVALID_ARGUMENT', 'request has no host', {
        details: { field: 'host', accepted: 'the header, once' },
      })
    }
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      refuseForeignPage(headers, () => this.#advertisedUrls())
    }
    if (route?.isProbe === true) return
    if (this.#isClosing) throw new RaftbaseError('SHUTTING_DOWN', 'member is stopping')
  }

  #advertisedUrls(): readonly string[] {
    const nodes = this.#services.node.nodes()
    return nodes.flatMap(({ apiUrls, clientUrls, peerUrls }) => [
      ...apiUrls,
      ...clientUrls,
      ...peerUrls,
    ])
  }

  #call(
    scope: RequestScope,
    { path, query, access }: Pick<Call, 'path' | 'query' | 'access'>,
  ): Call {
    let body: Uint8Array | undefined
    const limits = this.#limits
    const timeout = query.get('timeout')
    return {
      services: this.#services,
      path,
      query,
      headers: scope.request.headers,
      access,
      body: async ({ limitBytes, overheadBytes }) => {
        const bodyBytesMax = limitBytes - overheadBytes
        const options = { scope, ledger: this.#ledger, bodyBytesMax, limitBytes }
        if (mayHaveArrived(options)) body ??= await arrivedBody(options)
        body ??= await this.#gate.receive(scope, () => readBody(options))
        // A body may take a minute, and the right to send it may be gone by then.
        const refusal = access.refusal()
        if (refusal !== undefined) throw refusal
        return body
      },
      options: () => {
        const range = { minMs: limits.deadlineMsMin, maxMs: limits.deadlineMsMax }
        const timeoutMs =
          timeout === undefined
            ? limits.deadlineMsDefault
            : parseDuration(timeout, { field: 'timeout', ...range })
        // From its arrival: what it has waited is gone.
        return {
          timeoutMs: Math.max(1, timeoutMs - scope.waitedMs),
          signal: scope.signal,
          caller: access.caller,
        }
      },
    }
  }

  #send(reply: FastifyReply, answer: Answer): void {
    // Always bytes: to a text Fastify would add a character set, which JSON types do not have.
    const body = typeof answer.body === 'string' ? Buffer.from(answer.body) : answer.body
    reply.code(answer.status)
    reply.headers(answer.headers)
    reply.header('cache-control', 'no-store')
    reply.header('x-content-type-options', 'nosniff')
    if (this.#isClosing) reply.header('connection', 'close')
    if (answer.status === 304) reply.send()
    else reply.send(asBuffer(body))
  }

  #count(scope: RequestScope, status: number | undefined): void {
    const { route } = scope
    const method = scope.request.method ?? ''
    const durationMs = this.#clock.monotonicMs() - scope.startedAtMs
    this.#metrics.count({ route, method, status, durationMs })
    if (route !== undefined && CARRIED_OUT.has(status)) {
      this.#view?.traffic.of(route.id)?.observe(durationMs)
    }
    this.#log.debug({ method, route: route?.path, status, durationMs }, 'request ended')
  }

  #onClientError(error: NodeJS.ErrnoException, socket: Socket): void {
    if (error.code === 'ECONNRESET') {
      socket.destroy()
      return
    }
    this.#metrics.malformedRequests.increment()
    if (socket.writable && this.#ledger.maySpeakFor(socket)) {
      socket.write(clientErrorText(error.code))
    }
    socket.destroy()
  }
}

/** To the first request too many; nothing behind it is carried out, and its connection ends. */
function pipelinedAnswer(): Answer {
  const error = new RaftbaseError('OVERLOADED', 'too many requests on one connection')
  return problemAnswer(error, { headers: { connection: 'close' } })
}

function unmatchedAnswer(path: string): Answer {
  const methods = methodsAt(path)
  if (methods.length === 0) {
    return problemAnswer(noSuchPath(path))
  }
  const allow = methods.join(', ')
  const error = new RaftbaseError(
    'METHOD_NOT_ALLOWED',
    'this path does not take the method of the request',
    {
      details: { accepted: allow },
    },
  )
  return problemAnswer(error, { headers: { allow } })
}
