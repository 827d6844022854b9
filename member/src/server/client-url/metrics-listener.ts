// The listener for etcd's --listen-metrics-urls. It serves only the metrics and probes of the
// client URL, so that the kubelet can request them without a certificate.

import type { Server } from 'node:http'
import { simpleServer, type ShortResponse } from '../../../../lib/net/simple-server.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { ByteBudget } from '../../net/budget/byte-budget.ts'
import { chargeResponse } from '../../net/budget/responses.ts'
import { serveEndpoint, type EndpointOptions } from './endpoints.ts'
import { isUntidy, redirectToTidy, unescaped } from './paths.ts'

const REQUEST_TIMEOUT_MS = 5_000
const IDLE_TIMEOUT_MS = 30_000
const CONNECTIONS_MAX = 256
/** A scraper may send a bearer token although none is needed. */
const HEADER_BYTES_MAX = 32 * 1024

const SERVED = /^\/(metrics|health|livez|readyz)(\/|$)/
const headers = { 'content-type': 'text/plain; charset=utf-8' }
const NOT_FOUND: ShortResponse = { status: 404, headers, body: '404 page not found\n' }

/** Returns a server that is not listening yet. The caller starts and closes it. */
export function createMetricsServer(
  options: EndpointOptions & { readonly budget: ByteBudget; readonly log: Pick<Logger, 'error'> },
): Server {
  return simpleServer({
    handle: async (request) => {
      if (isUntidy(request.path)) return redirectToTidy(request)
      if (!SERVED.test(unescaped(request.path))) return NOT_FOUND
      return (await serveEndpoint(request, options)) ?? NOT_FOUND
    },
    onResponded: (response) => chargeResponse(options.budget, response),
    failure: { status: 500, headers, body: 'internal error in the member; see its log\n' },
    log: options.log,
    connectionsMax: CONNECTIONS_MAX,
    headerBytesMax: HEADER_BYTES_MAX,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    idleTimeoutMs: Math.max(IDLE_TIMEOUT_MS, 2 * options.healthTimeoutMs),
  })
}
