// Fastify, and its only importer. It routes requests, runs their hooks and handlers and sends their answers; it parses no body and no
// query, compiles no schema and logs nothing. Keys are bytes, so its router gets constant paths (see target.ts).

import type { RequestListener, Server } from 'node:http'
import { type FastifyReply, type FastifyRequest, type FastifyServerOptions, fastify } from 'fastify'
import { InvariantViolation } from '../../../lib/assert.ts'
import { parseTarget } from '../../../lib/request-target.ts'
import { routerPath } from './endpoints.ts'
import type { Route } from './route.ts'

export type { FastifyReply, FastifyRequest }

interface FrameworkOptions {
  /** Its owner listens, closes it, and answers what is not HTTP. */
  readonly server: Server
  readonly routes: readonly Route[]
  /** Of every route, and of requests that have none. */
  readonly handler: (request: FastifyRequest, reply: FastifyReply) => Promise<void>
  readonly onError: (error: unknown, reply: FastifyReply) => void
}

const ANY_TYPE = 'application/octet-stream'

/** Everything that Fastify would do by itself is off. */
const QUIET = {
  logger: false,
  exposeHeadRoutes: false,
  return503OnClosing: false,
  bodyLimit: Number.MAX_SAFE_INTEGER,
  rewriteUrl: (request) => routerPath(parseTarget(request.url ?? '/').path),
  clientErrorHandler: () => undefined,
  // No route has a schema. Without these two, the compilers' libraries are loaded all the same.
  schemaController: {
    compilersFactory: {
      buildValidator: refuseSchemas,
      buildSerializer: refuseSchemas,
    },
  },
} satisfies FastifyServerOptions

/** Resolves with the function that takes a request to its handler. */
export async function openFramework(options: FrameworkOptions): Promise<RequestListener> {
  const { server, routes, handler, onError } = options
  const app = fastify({ ...QUIET, serverFactory: () => server })
  app.removeAllContentTypeParsers()
  // Bodies are read by the handlers, straight from the request.
  app.addContentTypeParser('*', (_request, _payload, done) => done(null))
  app.addHook('onRequest', (request, _reply, done) => {
    // Fastify would refuse a malformed one, and a QUERY without one; a value may be of any type.
    request.raw.headers['content-type'] = ANY_TYPE
    done()
  })
  for (const route of routes) app.route({ url: route.path, method: [...route.methods], handler })
  app.setNotFoundHandler(handler)
  app.setErrorHandler((error, _request, reply) => onError(error, reply))
  await app.ready()
  return (request, response) => app.routing(request, response)
}

function refuseSchemas(): never {
  throw new InvariantViolation('a route has a schema', {})
}
