// Serves /healthz, /readyz and /metrics on one plain HTTP port. Liveness checks that this process's
// loops are making progress. Readiness checks that its caches are complete, even if it is not the
// leader. Neither depends on the clusters.

import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  simpleServer,
  type SimpleRequest,
  type ShortResponse,
} from '../../lib/net/simple-server.ts'
import { listenError, listenHost } from '../../lib/net/listen.ts'
import type { Logger } from '../../lib/telemetry/logger.ts'

const CONNECTIONS_MAX = 100
const REQUEST_TIMEOUT_MS = 10_000
const IDLE_TIMEOUT_MS = 30_000
const HEADER_BYTES_MAX = 16 * 1024

interface HealthServerOptions {
  readonly host: string
  readonly port: number
  /** These return why the process is not live or not ready. An empty list means that it is. */
  readonly unhealthy: () => readonly string[]
  readonly unready: () => readonly string[]
  readonly renderMetrics: () => Promise<string>
  readonly log: Pick<Logger, 'error'>
}

export class HealthServer {
  readonly #server: Server

  private constructor(options: HealthServerOptions) {
    this.#server = simpleServer({
      handle: (question) => respondTo(question, options),
      failure: text(500, "internal error; see the operator's log\n"),
      log: options.log,
      connectionsMax: CONNECTIONS_MAX,
      headerBytesMax: HEADER_BYTES_MAX,
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      idleTimeoutMs: IDLE_TIMEOUT_MS,
    })
  }

  /** Listens; fails with ADDRESS_IN_USE or CONFIG_INVALID when it cannot. */
  static async start(options: HealthServerOptions): Promise<HealthServer> {
    const health = new HealthServer(options)
    const { host, port } = options
    try {
      await new Promise<void>((resolve, reject) => {
        health.#server.once('error', reject)
        health.#server.listen({ host: listenHost(host), port }, resolve)
      })
    } catch (cause) {
      throw listenError(cause, { field: 'metrics-addr', host, port })
    }
    return health
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections()
    await new Promise<void>((resolve) => this.#server.close(() => resolve()))
  }
}

async function respondTo(
  { method, path }: SimpleRequest,
  { unhealthy, unready, renderMetrics }: HealthServerOptions,
): Promise<ShortResponse> {
  if (method !== 'GET' && method !== 'HEAD') return text(405, 'only GET\n')
  switch (path) {
    case '/healthz':
      return healthResponse(unhealthy())
    case '/readyz':
      return healthResponse(unready())
    case '/metrics':
      return text(200, await renderMetrics(), 'text/plain; version=0.0.4; charset=utf-8')
    default:
      return text(404, 'there is /healthz, /readyz and /metrics\n')
  }
}

function healthResponse(problems: readonly string[]): ShortResponse {
  return problems.length === 0 ? text(200, 'ok\n') : text(503, `${problems.join('\n')}\n`)
}

function text(status: number, body: string, type = 'text/plain; charset=utf-8'): ShortResponse {
  return { status, headers: { 'content-type': type }, body }
}
