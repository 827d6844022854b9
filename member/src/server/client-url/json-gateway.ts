// The gateway that serves etcd's API as JSON over HTTP. This file routes and admits its requests.

import { hasCode } from '../../../../lib/errors.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { GrpcServer } from '../etcd-api/server.ts'
import { status } from '../../net/grpc/status.ts'
import {
  respondWithError,
  type Exchange,
  type JsonCallOptions,
  serveJson,
  type SharedLines,
} from './json-call.ts'
import { isJsonPath, type JsonRoute, type JsonTarget, refusalOf, routeOf } from './json-routes.ts'
import type { Pages } from './pages.ts'

export interface JsonGatewayOptions {
  readonly grpc: Pick<GrpcServer, 'accept' | 'messageBytesMax' | 'budget' | 'isAuthEnabled'>
  readonly log: Pick<Logger, 'error'>
  readonly pages: Pages
  /** True for `raftbase etcd`, whose gateway takes no user from a certificate, as etcd's does not. */
  readonly isEtcd?: boolean | undefined
  /** This caches the JSON of messages that several calls are sent. */
  readonly lines?: SharedLines
}

const COMMON_NAME_IGNORED =
  'CommonName of client sending a request against gateway will be ignored and not used as expected\n'

/** Serves a request to the gateway to its end. Returns false for any other request. */
export function serveAsJson(
  target: JsonTarget,
  exchange: Exchange,
  options: JsonGatewayOptions,
): boolean {
  if (!isJsonPath(target.path)) return false
  const route = admittedRoute(target, exchange, options)
  if (route === undefined) return true
  const commonName = usableCommonName(exchange, options)
  serveJson({ ...exchange, commonName }, route, callOptions(options))
  return true
}

/**
 * Returns the common name if it may name the user. A browser presents its certificate for any page,
 * so a page of another origin needs a token, even if `-cors` names it.
 */
export function usableCommonName(
  { commonName, headers }: Exchange,
  { isEtcd, pages }: JsonGatewayOptions,
): string | undefined {
  if (commonName === undefined || isEtcd === true) return undefined
  return pages.isForeign(headers) ? undefined : commonName
}

/** Returns the route of a request, or responds with a refusal and returns undefined. */
export function admittedRoute(
  target: JsonTarget,
  exchange: Exchange,
  { grpc, pages, isEtcd = false }: JsonGatewayOptions,
): JsonRoute | undefined {
  const hasCommonName = exchange.commonName !== undefined
  if (isEtcd && hasCommonName && grpc.isAuthEnabled) {
    exchange.body.resume()
    const length = String(COMMON_NAME_IGNORED.length)
    exchange.begin(400, { 'content-type': 'text/plain; charset=utf-8', 'content-length': length })
    exchange.response.end(COMMON_NAME_IGNORED)
    return undefined
  }
  const route = routeOf(target)
  if (route === undefined) {
    respondWithError(exchange, refusalOf(target))
    return undefined
  }
  try {
    const { headers, exposesCredentials = hasCommonName && !isEtcd } = exchange
    pages.check(headers, { exposesCredentials })
  } catch (error) {
    if (!hasCode(error, 'ORIGIN_REFUSED')) throw error
    const hint = 'to allow the page, name its origin in -cors'
    respondWithError(exchange, { ...status('permissionDenied', (error as Error).message), hint })
    return undefined
  }
  return route
}

export function callOptions({ grpc, lines, log }: JsonGatewayOptions): JsonCallOptions {
  const { messageBytesMax, budget } = grpc
  return { accept: (call) => grpc.accept(call), messageBytesMax, budget, lines, log }
}
