// A listener of --listen-metrics-urls as etcd has it: metrics and the probes of the client URL, and nothing else. The kubelet asks
// here, where it needs no certificate.

import type { Server } from 'node:http'
import { answeringServer, type ShortAnswer } from '../../../lib/net/answering-server.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import type { ByteBudget } from '../budget/byte-budget.ts'
import { chargeResponse } from '../budget/responses.ts'
import { answerEndpoint, type EndpointOptions } from './endpoints.ts'
import { isUntidy, redirectToTidy, unescaped } from './paths.ts'

const REQUEST_TIMEOUT_MS = 5_000
const IDLE_TIMEOUT_MS = 30_000
const CONNECTIONS_MAX = 256
/** A scraper may send a bearer token although none is needed. */
const HEADER_BYTES_MAX = 32 * 1024

const SERVED = /^\/(metrics|health|livez|readyz)(\/|$)/
const headers = { 'content-type': 'text/plain; charset=utf-8' }
const NOT_FOUND: ShortAnswer = { status: 404, headers, body: '404 page not found\n' }

/** Not yet listening: the caller listens and closes. */
export function createMetricsServer(
  options: EndpointOptions & { readonly budget: ByteBudget; readonly log: Pick<Logger, 'error'> },
): Server {
  return answeringServer({
    answer: async (question) => {
      if (isUntidy(question.path)) return redirectToTidy(question)
      if (!SERVED.test(unescaped(question.path))) return NOT_FOUND
      return (await answerEndpoint(question, options)) ?? NOT_FOUND
    },
    onAnswered: (response) => chargeResponse(options.budget, response),
    failure: { status: 500, headers, body: 'internal error in the member; see its log\n' },
    log: options.log,
    connectionsMax: CONNECTIONS_MAX,
    headerBytesMax: HEADER_BYTES_MAX,
    requestTimeoutMs: REQUEST_TIMEOUT_MS,
    idleTimeoutMs: Math.max(IDLE_TIMEOUT_MS, 2 * options.healthTimeoutMs),
  })
}
