// The part of the composition root that builds what clients talk to: the probes, the REST API and the client URLs. server.ts
// says when each of them starts and stops.

import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { systemClock, systemTimers } from '../../../lib/clock.ts'
import { descriptorsMax } from '../metrics/descriptors.ts'
import type { Lifecycle } from '../../../lib/lifecycle.ts'
import { listenError, listenHost } from '../../../lib/listen.ts'
import type { Logger } from '../../../lib/logger.ts'
import type { Registry } from '../../../lib/metrics.ts'
import { processVariables } from '../metrics/process-variables.ts'
import { areTwins, type ListenAddress, withoutPlainTwins } from '../config/address.ts'
import type { MemberConfig } from '../config/config.ts'
import { createClientServer, secureBesidePlain } from '../client-url/client-listener.ts'
import { createMetricsServer } from '../client-url/metrics-listener.ts'
import { Pages } from '../client-url/pages.ts'
import type { ProbeMetrics } from '../client-url/probe-metrics.ts'
import type { ClusterView } from '../console/cluster-view.ts'
import { GrpcServer, registerCallMetrics } from '../etcd-api/server.ts'
import { clientConnectionsMax } from '../config/limits.ts'
import { BACKLOG, closeServer, listening, warnOfAcceptErrors } from './listening.ts'
import type { LiveConfig } from './live-config.ts'
import type { MemberHost } from '../node/host.ts'
import { createRestApp, type RestApp } from '../rest/app.ts'
import { REST_LIMITS } from '../rest/limits.ts'
import { createProbeServer } from '../rest/probe-listener.ts'
import type { MemberSecurity } from './security.ts'

interface ClientOptions {
  readonly config: MemberConfig
  readonly live: LiveConfig | undefined
  readonly host: MemberHost
  readonly log: Logger
  readonly registry: Registry
  readonly security: MemberSecurity
  readonly probeMetrics: ProbeMetrics
  readonly view: ClusterView
}

export async function openClients(
  options: ClientOptions,
  lifecycle: Lifecycle,
): Promise<{ grpc: GrpcServer; clientPorts: ReadonlyMap<ListenAddress, number> }> {
  const grpc = createGrpc(options)
  const clientPorts = new Map<ListenAddress, number>()
  const { listenClient, listenClientHttp } = options.config
  for (const address of [listenClient, listenClientHttp].flatMap(withoutPlainTwins)) {
    const server = await lifecycle.start({
      name: 'client listener',
      open: () => openClient({ ...options, address, grpc }),
      close: closeServer,
    })
    if (address.path === undefined) clientPorts.set(address, (server.address() as AddressInfo).port)
  }
  // Before the listeners, whose end cuts every connection.
  await lifecycle.start({
    name: 'grpc',
    open: async () => grpc.start(),
    close: () => grpc.stop(GRPC_GRACE_MS),
  })
  return { grpc, clientPorts }
}

export async function openProbes(options: ClientOptions, address: ListenAddress): Promise<Server> {
  const { config, host, log, registry, security, probeMetrics } = options
  const shared = { node: host, metrics: registry, log }
  const healthTimeoutMs = HEALTH_ELECTIONS * config.electionMs
  const server = config.isEtcd
    ? createMetricsServer({ ...shared, probeMetrics, variables: processVariables, healthTimeoutMs })
    : createProbeServer(shared)
  if (address.isSecure) security.secureFront(server)
  return listening(server, address, { field: 'listen-metrics-urls', log })
}

/** Undefined for a member without one. */
export async function openRest(options: ClientOptions): Promise<RestApp | undefined> {
  const { config, live, host, log, registry, security, view } = options
  if (config.apiListen === undefined) return undefined
  const limits = {
    ...REST_LIMITS,
    get requestBytesMax() {
      return (live?.current ?? config).maxRequestBytes
    },
    connectionsMax: Math.min(REST_LIMITS.connectionsMax, connectionsMax(config)),
  }
  const { admission } = host
  const app = createRestApp({ node: host, admission, log, metrics: registry, limits, view })
  security.secureFront(app.server)
  try {
    const { host: address, port } = config.apiListen
    await app.listen({ host: listenHost(address), port, backlog: BACKLOG })
  } catch (error) {
    await app.close()
    throw listenError(error, { field: 'api-addr', ...config.apiListen })
  }
  warnOfAcceptErrors(app.server, { field: 'api-addr', log })
  return app
}

/** How long the cluster may take over a request, beside two election timeouts: as etcd has it. */
const REQUEST_MS = 5000

/** How many election timeouts the read behind a probe may take. */
const HEALTH_ELECTIONS = 5

/** For calls under way when the member stops. */
const GRPC_GRACE_MS = 1000

function createGrpc(options: ClientOptions): GrpcServer {
  const { config, live, host, log } = options
  return new GrpcServer({
    ...config.grpc,
    member: () => host.serving,
    meters: registerCallMetrics(options.registry, systemClock, (path) =>
      options.view.traffic.of(path),
    ),
    admission: host.admission,
    clock: systemClock,
    timers: systemTimers,
    log,
    electionMs: config.electionMs,
    requestTimeoutMs: REQUEST_MS + 2 * config.electionMs,
    requestBytesMax: () => (live?.current ?? config).maxRequestBytes,
    hasOwnHttp2: config.clientHttp2 === 'own',
    progressMs: config.watchProgressMs,
  })
}

function openClient(
  options: ClientOptions & {
    readonly grpc: GrpcServer
    readonly address: ListenAddress
  },
): Promise<Server> {
  const { address, host, config, log, registry, security, grpc } = options
  const { listenClient, listenClientHttp } = config
  const isHttp = listenClientHttp.includes(address)
  const server = createClientServer({
    ...(listenClientHttp.length === 0 ? {} : { only: isHttp ? 'http' : 'grpc' }),
    hasGateway: config.hasGateway,
    node: host,
    grpc,
    log,
    metrics: registry,
    probeMetrics: options.probeMetrics,
    variables: processVariables,
    pages: new Pages(config),
    apiUrls: config.advertiseApiUrls,
    healthTimeoutMs: HEALTH_ELECTIONS * config.electionMs,
    connectionsMax: connectionsMax(config),
  })
  const secure = (): void =>
    security.secureFront(server, isHttp ? ['http/1.1'] : ['h2', 'http/1.1'])
  const hasTwin = (isHttp ? listenClientHttp : listenClient).some((one) => areTwins(one, address))
  if (hasTwin) secureBesidePlain(server, secure)
  else if (address.isSecure) secure()
  return listening(server, address, {
    field: isHttp ? 'listen-client-http-urls' : 'client-url',
    log,
  })
}

/** Of each listener that serves clients. */
function connectionsMax({ listenClient, listenClientHttp }: MemberConfig): number {
  return clientConnectionsMax(descriptorsMax(), 1 + listenClient.length + listenClientHttp.length)
}
