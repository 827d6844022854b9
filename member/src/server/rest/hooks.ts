// The hooks that every request passes: accounting, the checks that all routes share, admission
// control and the common response headers. They take callbacks, which spares each put a promise.

import { Readable } from 'node:stream'
import type { FastifyInstance, FastifyRequest } from 'fastify'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { chargeResponse } from '../../net/budget/responses.ts'
import { refuseForeignPage } from '../../net/listener/foreign-page.ts'
import { requestedTimeoutMs } from './gate.ts'
import type { Services } from './plugin.ts'

export function addRequestHooks(app: FastifyInstance, services: Services): void {
  const { openRequests, gate, clock, limits, budget } = services
  let isClosing = false
  app.addHook('preClose', async () => {
    isClosing = true
  })

  app.decorateRequest('scope')
  app.decorateRequest('callOptions', function () {
    const { scope, access } = this
    const timeoutMs = Math.max(1, requestedTimeoutMs(scope, limits) - scope.waitedMs)
    return { timeoutMs, signal: scope.signal, caller: access.caller }
  })

  app.addHook('onRequest', (request, reply, done) => {
    const scope = openRequests.enter(reply, clock.monotonicMs())
    request.scope = scope
    if (scope.disposition === 'ignored') {
      // The connection closes before this request's turn for a response.
      reply.hijack()
    } else if (scope.disposition === 'last') {
      reply.header('connection', 'close')
      throw new RaftbaseError('OVERLOADED', 'too many requests on one connection')
    } else if (scope.route.config.isQueued === true) {
      const refusal = gate.refusalOfCount()
      if (refusal !== undefined) return done(refusal)
      // With authentication on, a request is queued once its user is known (auth-hooks.ts).
      if (services.node.access?.isEnabled !== true) return gate.pass(scope, done)
    }
    done()
  })

  app.addHook('onRequest', (request, _reply, done) => {
    checkHeaders(request, services)
    if (isClosing && request.scope.route.config.isProbe !== true) {
      throw new RaftbaseError('SHUTTING_DOWN', 'member is stopping')
    }
    // The route alone decides how a body is parsed: a value may have any type, and `curl -d`
    // labels JSON as a form. Fastify would refuse a malformed type before it calls a parser.
    request.headers['content-type'] = 'application/octet-stream'
    done()
  })

  app.addHook('onSend', (request, reply, payload, done) => {
    gate.leave(request.scope)
    reply.header('cache-control', 'no-store')
    reply.header('x-content-type-options', 'nosniff')
    // JSON has no charset parameter (RFC 8259 §11), and clients may compare the whole header.
    if (reply.getHeader('content-type') === 'application/json; charset=utf-8') {
      reply.type('application/json')
    }
    if (isClosing) reply.header('connection', 'close')
    done()
    // No later hook is asynchronous, so Fastify has written or piped the payload by now. A stream
    // keeps its reservation until the request ends.
    if (payload instanceof Readable) payload.on('data', () => chargeResponse(budget, reply.raw))
    else openRequests.reserve(request.scope, 0)
    chargeResponse(budget, reply.raw)
  })
}

function checkHeaders({ headers, method, raw }: FastifyRequest, { node }: Services): void {
  if (headers.host === undefined && raw.httpVersionMinor === 1) {
    throw new RaftbaseError('INVALID_ARGUMENT', 'request has no host', {
      details: { field: 'host', accepted: 'the header, once' },
    })
  }
  if (method === 'GET' || method === 'HEAD') return
  refuseForeignPage(headers, () =>
    node.nodes().flatMap((one) => [...one.apiUrls, ...one.clientUrls, ...one.peerUrls]),
  )
}
