// Applies the permission table to every route. A request is authenticated before its body is read,
// and a route that has no rule stops the application from starting.

import type { FastifyInstance, FastifyRequest, RouteHandlerMethod } from 'fastify'
import { invariant } from '../../../../lib/assert.ts'
import type { AccessRule } from '../../store/auth/permission-table.ts'
import { REST_RULES } from '../../store/auth/permission-table.ts'
import { RequestAccess } from './access.ts'
import { timeoutMsOf } from './gate.ts'
import type { Services } from './plugin.ts'
import { validatedQuery } from './validation.ts'

/** A handler runs at most this often when users or roles keep changing under its request. */
const ATTEMPTS_MAX = 3

export function addAuthHooks(app: FastifyInstance, services: Services): void {
  const rules: Readonly<Record<string, AccessRule>> = REST_RULES
  app.decorateRequest('access')

  app.addHook('onRoute', (route) => {
    const rule = route.config?.rule ?? rules[route.schema?.operationId ?? '']
    invariant(rule !== undefined, 'route has no access rule', { url: route.url })
    route.config = { ...route.config, rule }
    route.handler = withReauthentication(route.handler, services)
  })

  app.addHook('onRequest', (request, _reply, done) => {
    if (request.is404) return done()
    request.access = new RequestAccess(services.node, {
      rule: request.scope.route.config.rule!,
      request: request.raw,
      encodedKey: (request.params as { '*'?: string })['*'] ?? '',
      query: () => validatedQuery(request),
    })
    if (!request.access.needsAuthorization) return done()
    // oxlint-disable-next-line promise/no-callback-in-promise -- Most requests need no promise.
    authenticate(request, services).then(() => admitUser(request, services, done), done)
  })
}

/** Charges an authenticated request to its user's share, and adds it to that user's queue. */
function admitUser(
  { scope, access }: FastifyRequest,
  { gate, node }: Services,
  done: (refusal?: Error) => void,
): void {
  const refusal = gate.assign(scope, node.access?.confinedUser(access.caller))
  if (refusal !== undefined) done(refusal)
  else if (scope.route.config.isQueued === true && !scope.hasSlot) gate.pass(scope, done)
  else done()
}

/** Throws if the user has lost the permission since the request was authenticated. */
export function mustBeAllowed({ access }: FastifyRequest): void {
  const refusal = access.refusal()
  if (refusal !== undefined) throw refusal
}

/** The time that this takes counts towards the deadline of the request. */
async function authenticate({ scope, access }: FastifyRequest, services: Services): Promise<void> {
  const options = { timeoutMs: timeoutMsOf(scope, services.limits), signal: scope.signal }
  await services.gate.identify(scope, () => access.admit(options))
  scope.waitedMs = Math.floor(services.clock.monotonicMs() - scope.startedAtMs)
}

/**
 * The member refuses a caller who was identified before the users changed. Such a request is
 * authenticated again and retried.
 */
function withReauthentication(handler: RouteHandlerMethod, services: Services): RouteHandlerMethod {
  return async function (request, reply) {
    for (let attempt = 1; ; attempt++) {
      try {
        // A body may take a minute to arrive.
        if (request.body !== undefined) mustBeAllowed(request)
        return await handler.call(this, request, reply)
      } catch (error) {
        if (attempt === ATTEMPTS_MAX || !request.access.isOutdated(error)) throw error
      }
      await authenticate(request, services)
    }
  }
}
