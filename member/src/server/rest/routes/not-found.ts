// Responds to requests that match no route, with the methods that the path supports or with the
// path that the client probably meant.

import type { FastifyInstance } from 'fastify'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { parseTarget } from '../../../../../lib/net/request-target.ts'
import { suggest } from '../../../../../lib/config/suggest.ts'
import { escapeForRouter, KV_PREFIX, pathTemplate } from '../target.ts'

const KV_PATH = `${KV_PREFIX}{key}`
const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH']
/** Matches the paths of etcd's JSON gateway, its v2 API and its gRPC services. */
const ETCD_PATH = /^\/+(v2|v3|v3alpha|v3beta|v3lockpb|v3electionpb|etcdserverpb)[./]/
/** A key in the path may be long. */
const INSTEAD_CHARACTERS_MAX = 256

export function handleNotFound(app: FastifyInstance): void {
  const templates = new Set<string>()
  app.addHook('onRoute', ({ url, schema }) => {
    if (schema?.hide !== true) templates.add(pathTemplate(url))
  })
  app.setNotFoundHandler(({ originalUrl, method, headers }, reply) => {
    const { path } = parseTarget(originalUrl)
    const isBrowser = headers.accept?.includes('text/html') === true
    const meansConsole = path === '/console' || (path === '/' && isBrowser)
    // The target is relative, because a proxy may have put a prefix before the path.
    if (meansConsole && (method === 'GET' || method === 'HEAD')) return reply.redirect('console/')
    const accepted = methodsAt(app, path).join(', ')
    if (accepted === '') throw noSuchPath(path, suggestedPath(app, path, [...templates]))
    reply.header('allow', accepted)
    const message = 'this path does not support the method of the request'
    throw new RaftbaseError('METHOD_NOT_ALLOWED', message, { details: { accepted } })
  })
}

function methodsAt(app: FastifyInstance, path: string): readonly string[] {
  const url = escapeForRouter(path)
  return METHODS.filter((method) => app.findRoute({ method, url }) !== null)
}

export function noSuchPath(path: string, instead: string | undefined): RaftbaseError {
  if (ETCD_PATH.test(path)) {
    const message =
      'this is the REST API of raftbase; clients of etcd are served at -client-url (port 2379)'
    return new RaftbaseError('ROUTE_NOT_FOUND', message, { details: { instead: KV_PATH } })
  }
  const details = instead === undefined ? { accepted: 'the paths in /openapi.json' } : { instead }
  return new RaftbaseError('ROUTE_NOT_FOUND', 'no such path', { details })
}

function suggestedPath(
  app: FastifyInstance,
  path: string,
  templates: readonly string[],
): string | undefined {
  const plain = withoutOuterSlashes(path)
  if (plain === '/kv') return KV_PATH
  const candidates = [
    // This covers a base URL that ends with a slash, joined to a path that begins with one.
    plain,
    plain.toLowerCase(),
    `/v1${plain}`,
    plain.replace(/^\/(api\/)?v1\//, '/'),
    plain.replace(/^\/api\//, '/'),
  ]
  const served = candidates.find((candidate) => methodsAt(app, candidate).length > 0)
  return (served ?? suggest(plain, templates))?.slice(0, INSTEAD_CHARACTERS_MAX)
}

/**
 * Returns the path with one leading slash and no trailing one. A regular expression for trailing
 * slashes would take quadratic time on a long path.
 */
function withoutOuterSlashes(path: string): string {
  let [start, end] = [0, path.length]
  while (path[start] === '/') start++
  while (end > start && path[end - 1] === '/') end--
  return `/${path.slice(start, end)}`
}
