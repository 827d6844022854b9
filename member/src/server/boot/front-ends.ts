// The part of the composition root that builds what clients talk to: the probes, the REST API and
// the client URLs. server.ts decides when each of them starts and stops.

import { createServer, type Server } from 'node:http'
import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Lifecycle } from '../../../../lib/process/lifecycle.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Registry } from '../../../../lib/telemetry/metrics.ts'
import { ByteBudget } from '../../net/budget/byte-budget.ts'
import { registerBudgetMetrics } from '../../net/budget/metrics.ts'
import { processVariables } from '../metrics/process-variables.ts'
import { areTwins, type ListenAddress, withoutPlainTwins } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import { ClientFlow } from '../client-url/client-flow.ts'
import { createClientServer } from '../client-url/client-listener.ts'
import { createMetricsServer } from '../client-url/metrics-listener.ts'
import { Pages } from '../client-url/pages.ts'
import type { ProbeMetrics } from '../client-url/probe-metrics.ts'
import type { ClusterView } from '../console/cluster-view.ts'
import { GrpcServer, registerCallMetrics } from '../etcd-api/server.ts'
import type { ConnectionLimit } from '../../net/listener/connection-limit.ts'
import type { Listener } from '../../net/listener/listener.ts'
import { http2Bytes } from './connection-plan.ts'
import type { InstanceProbes } from '../discovery/probes.ts'
import { listening, listenOnAllOfLocalhost } from './listening.ts'
import type { LiveConfig } from './live-config.ts'
import type { MemberHost } from '../../store/node/host.ts'
import { SlowRequests } from '../../store/node/usage/slow-requests.ts'
import type { RestApp } from '../rest/app.ts'
import type { Application } from '../rest/application.ts'
import { REST_LIMITS } from '../rest/limits.ts'
import { type RestMetrics, registerRestMetrics } from '../rest/metrics.ts'
import { createProbeServer } from '../rest/probe-listener.ts'
import type { ReadArchive } from '../rest/probes.ts'
import type { MemberSecurity } from './security.ts'

interface ClientOptions {
  readonly config: MemberConfig
  readonly live: LiveConfig | undefined
  readonly application: Application | undefined
  readonly archive: ReadArchive | undefined
  readonly host: MemberHost
  readonly log: Logger
  readonly registry: Registry
  readonly security: MemberSecurity
  readonly connections: ConnectionLimit
  readonly probeMetrics: ProbeMetrics
  readonly view: ClusterView
  readonly budget: ByteBudget
}

/** Returns the memory budget that all front ends of a member share. */
export function createBudget({
  config,
  log,
  registry,
  connections,
}: Pick<ClientOptions, 'config' | 'log' | 'registry' | 'connections'>): ByteBudget {
  const limitBytes = config.clientMemoryBytes
  let loggedAtMs = Number.NEGATIVE_INFINITY
  const budget: ByteBudget = new ByteBudget(limitBytes, {
    chargeConnection: (socket, bytes) => connections.memory.charge(socket, bytes),
    onDisconnect(disconnection) {
      if (systemClock.monotonicMs() - loggedAtMs < DISCONNECTION_LOG_MS) return
      loggedAtMs = systemClock.monotonicMs()
      const fields = { ...disconnection, limitBytes, total: budget.disconnectedCount }
      log.warn(fields, 'slow client disconnected because -client-memory-bytes is used up')
    },
  })
  registerBudgetMetrics(registry, budget)
  return budget
}

export async function openClients(
  options: ClientOptions,
  lifecycle: Lifecycle,
): Promise<{
  grpc: GrpcServer
  flow: ClientFlow
  clientPorts: ReadonlyMap<ListenAddress, number>
}> {
  const { host, config } = options
  const grpc = createGrpc(options)
  const isManaged = config.membershipFile !== undefined
  const times = { clock: systemClock, timers: systemTimers, electionMs: config.electionMs }
  const flow = await lifecycle.start({
    name: 'client flow',
    open: async () => new ClientFlow({ host, grpc, isManaged, ...times }),
    close: async (opened) => opened.close(),
  })
  endCallsWhenParked(host, grpc)
  const clientPorts = new Map<ListenAddress, number>()
  const listeners: Listener[] = []
  const { listenClient, listenClientHttp } = config
  for (const address of [listenClient, listenClientHttp].flatMap(withoutPlainTwins)) {
    const listener = await lifecycle.start({
      name: 'client listener',
      open: () => openClient({ ...options, address, grpc, flow }),
      close: (opened) => opened.destroy(),
    })
    listeners.push(listener)
    if (address.path === undefined) clientPorts.set(address, listener.address()!.port)
  }
  // This is started last so that it stops before the listeners, which cut every connection when
  // they close.
  await lifecycle.start({
    name: 'grpc',
    open: async () => grpc.start(),
    close: () => flow.stop(listeners),
  })
  return { grpc, flow, clientPorts }
}

/** A parked member comes back with a new store, and a watch of the old one would stay silent. */
function endCallsWhenParked(host: MemberHost, grpc: GrpcServer): void {
  let { member } = host
  host.onChange(() => {
    const hasGone = member !== undefined && member !== host.member
    member = host.member
    if (hasGone) grpc.endLongLivedCalls()
  })
}

export async function openProbes(
  options: ClientOptions & { readonly probes: InstanceProbes | undefined },
  lifecycle: Lifecycle,
): Promise<void> {
  const { config, probes, host: node, registry: metrics, connections } = options
  if (probes !== undefined) {
    return lifecycle.start({
      name: 'probes',
      open: async () => probes.attach({ node, metrics, timers: systemTimers }, connections),
      close: async () => probes.detach(),
    })
  }
  for (const address of config.listenMetrics) {
    await lifecycle.start({
      name: 'probes',
      open: () => openProbePort(options, address),
      close: (listener) => listener.destroy(),
    })
  }
}

async function openProbePort(options: ClientOptions, address: ListenAddress): Promise<Listener> {
  const { config, host, log, registry, security, probeMetrics } = options
  const shared = { node: host, metrics: registry, log, budget: options.budget }
  const healthTimeoutMs = HEALTH_ELECTIONS * config.electionMs
  const http = config.isEtcd
    ? createMetricsServer({ ...shared, probeMetrics, variables: processVariables, healthTimeoutMs })
    : createProbeServer({ ...shared, application: options.application, archive: options.archive })
  const tls = address.isSecure ? security.secureFront() : undefined
  const { connections } = options
  return listening({ http, tls, connections }, address, { field: 'listen-metrics-urls', log })
}

/**
 * Returns undefined for a member without a REST API. With `isLazy`, the port opens at once, and the
 * first connection loads the API, which would otherwise take a fifth of the start's CPU time.
 */
export async function openRest(
  options: ClientOptions,
  { isLazy }: { readonly isLazy: boolean },
): Promise<{ close(): Promise<void> } | undefined> {
  const { config, log, security, connections } = options
  if (config.apiListen === undefined) return undefined
  const meters = registerRestMetrics(options.registry)
  let app: RestApp | undefined
  const loadHttp = async (): Promise<Server> => {
    app = await loadRestApp(options, meters)
    return app.server
  }
  // Without a remedy, a program that has no logger would not hear of the failure.
  const loadOrWarn = (): Promise<Server> =>
    loadHttp().catch((err: unknown) => {
      const cure = 'correct the cause, and restart the program if its package has been replaced'
      log.warn({ err, cure }, 'the REST API could not be loaded')
      throw err
    })
  const http = isLazy ? { http: createServer(), loadHttp: loadOrWarn } : { http: await loadHttp() }
  try {
    const service = { ...http, tls: security.secureFront(), connections }
    const listener = await listening(service, config.apiListen, { field: 'api-addr', log })
    if (config.apiListen.host === 'localhost') await listenOnAllOfLocalhost(listener, log)
    return {
      async close() {
        // The app gives its requests a grace period, and then closes their connections.
        await Promise.all([app?.close(), listener.close()])
      },
    }
  } catch (error) {
    await app?.close()
    throw error
  }
}

/** Fastify would throw outside any call, which ends the thread or the process. */
function mustAllowCodeGeneration(): void {
  try {
    // oxlint-disable-next-line typescript/no-implied-eval -- This only asks whether it is allowed.
    Function('')
  } catch (cause) {
    const message =
      "a member's REST API compiles its routes: remove --disallow-code-generation-from-strings from NODE_OPTIONS and the command line"
    throw new RaftbaseError('CONFIG_INVALID', message, { cause })
  }
}

async function loadRestApp(options: ClientOptions, meters: RestMetrics): Promise<RestApp> {
  const { config, live, host, log, registry, view } = options
  mustAllowCodeGeneration()
  // Each of these brings a large library. Between them, a running member sends its heartbeats.
  await inNextTurn(() => import('../rest/routes/schemas.ts'))
  await inNextTurn(() => import('../rest/routes/openapi.ts'))
  const { createRestApp } = await inNextTurn(() => import('../rest/app.ts'))
  const limits = {
    ...REST_LIMITS,
    get requestBytesMax() {
      return (live?.current ?? config).maxRequestBytes
    },
  }
  const services = {
    node: host,
    admission: host.admission,
    log,
    metrics: registry,
    limits,
    view,
    slowRequests: createSlowRequests(options),
    application: options.application,
    archive: options.archive,
    budget: options.budget,
  }
  // A Fastify instance is a thenable, so it travels in an object.
  const { app } = await inNextTurn(() => ({ app: createRestApp(services, meters) }))
  await app.ready()
  return app
}

async function inNextTurn<Result>(work: () => Result): Promise<Awaited<Result>> {
  await new Promise<void>((resolve) => systemTimers.endOfTurn(resolve))
  return await work()
}

/**
 * How long the cluster may take for a request, in addition to two election timeouts, as in etcd.
 */
const REQUEST_MS = 5000

/** How many election timeouts the read behind a probe may take. */
const HEALTH_ELECTIONS = 5

/** Slow clients are logged at most this often. */
const DISCONNECTION_LOG_MS = 1000

function createSlowRequests({ config, log }: ClientOptions): SlowRequests {
  return new SlowRequests({ thresholdMs: config.grpc.slowRequestMs, clock: systemClock, log })
}

function createGrpc(options: ClientOptions): GrpcServer {
  const { config, live, host, log } = options
  return new GrpcServer({
    ...config.grpc,
    node: host,
    meters: registerCallMetrics(options.registry, systemClock, {
      trafficOf: (path) => options.view.traffic.of(path),
      slowRequests: createSlowRequests(options),
    }),
    admission: host.admission,
    budget: options.budget,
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
    readonly flow: ClientFlow
    readonly address: ListenAddress
  },
): Promise<Listener> {
  const { address, host, config, log, registry, security, grpc } = options
  const { listenClient, listenClientHttp } = config
  const isHttp = listenClientHttp.includes(address)
  const service = createClientServer({
    ...(listenClientHttp.length === 0 ? {} : { only: isHttp ? 'http' : 'grpc' }),
    hasGateway: config.hasGateway,
    isEtcd: config.isEtcd,
    node: host,
    grpc,
    log,
    metrics: registry,
    probeMetrics: options.probeMetrics,
    variables: processVariables,
    pages: new Pages(config),
    apiUrls: config.advertiseApiUrls,
    healthTimeoutMs: HEALTH_ELECTIONS * config.electionMs,
  })
  const protocols = isHttp ? (['http/1.1'] as const) : (['h2', 'http/1.1'] as const)
  const tls = address.isSecure ? security.secureFront(protocols) : undefined
  const allowsPlain = (isHttp ? listenClientHttp : listenClient).some((one) =>
    areTwins(one, address),
  )
  const bounds = { connections: options.connections, http2Bytes: http2Bytes(config) }
  return listening({ ...options.flow.direct(service), ...bounds, tls, allowsPlain }, address, {
    field: isHttp ? 'listen-client-http-urls' : 'client-url',
    log,
  })
}
