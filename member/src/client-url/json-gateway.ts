// etcd's API as JSON over HTTP: which requests are for it, and who may make them.

import { hasCode } from '../../../lib/errors.ts'
import type { Logger } from '../../../lib/logger.ts'
import type { GrpcServer } from '../etcd-api/server.ts'
import { status } from '../grpc/status.ts'
import { answerError, type Exchange, serveJson, type SharedLines } from './json-call.ts'
import { isJsonPath, type JsonTarget, refusalOf, routeOf } from './json-routes.ts'
import type { Pages } from './pages.ts'

export interface JsonGatewayOptions {
  readonly grpc: Pick<GrpcServer, 'accept' | 'messageBytesMax' | 'budget' | 'isAuthEnabled'>
  readonly log: Pick<Logger, 'error'>
  readonly pages: Pages
  /** This caches the JSON of messages that several calls are sent. */
  readonly lines?: SharedLines
}

const COMMON_NAME_IGNORED =
  'CommonName of client sending a request against gateway will be ignored and not used as expected\n'

/** Serves the request to its end, and returns whether it is one of these. */
export function serveAsJson(
  target: JsonTarget,
  exchange: Exchange,
  { grpc, log, pages, lines }: JsonGatewayOptions,
): boolean {
  if (!isJsonPath(target.path)) return false
  if (exchange.commonName !== undefined && grpc.isAuthEnabled) {
    exchange.body.resume()
    const length = String(COMMON_NAME_IGNORED.length)
    exchange.begin(400, { 'content-type': 'text/plain; charset=utf-8', 'content-length': length })
    exchange.answer.end(COMMON_NAME_IGNORED)
    return true
  }
  const route = routeOf(target)
  if (route === undefined) {
    answerError(exchange, refusalOf(target))
    return true
  }
  try {
    pages.check(exchange.headers)
  } catch (error) {
    if (!hasCode(error, 'ORIGIN_REFUSED')) throw error
    answerError(exchange, status('permissionDenied', (error as Error).message))
    return true
  }
  const { messageBytesMax, budget } = grpc
  serveJson(exchange, route, {
    accept: (call) => grpc.accept(call),
    messageBytesMax,
    budget,
    lines,
    log,
  })
  return true
}
