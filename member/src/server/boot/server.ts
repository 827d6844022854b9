// The composition root: it builds every module of a member from its configuration, and owns the
// order in which they start and stop. The front ends start first, so that a member reports its
// status while it reads its disk or waits for an operator. At shutdown, leadership is transferred
// first. Then the front ends stop, then the member itself, and the probes last. Meanwhile,
// ../client-url/client-flow.ts steers etcd's clients to the other members.

import { type Clock, systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { Lifecycle } from '../../../../lib/process/lifecycle.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import { MEMBERSHIP_BYTES_MAX } from '../../../../lib/contracts/membership-file.ts'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import { randomId, systemPrng } from '../../../../lib/prng.ts'
import {
  EventLoopDelay,
  registerProcessMetrics,
} from '../../../../lib/telemetry/process-metrics.ts'
import { readRegularText, UnreadableFile } from '../../../../lib/config/text-file.ts'
import {
  SHUTDOWN_TRANSFER_TIMEOUT_MS,
  TRANSPORT_GRACE_MS,
} from '../../../../lib/process/stop-limits.ts'
import { hasSocket, type ListenAddress } from '../../config/address.ts'
import type { MemberNode } from '../../store/node/facade.ts'
import { logAlarms } from './alarm-log.ts'
import { registerProbeMetrics } from '../client-url/probe-metrics.ts'
import type { MemberConfig } from '../../config/config.ts'
import { ClusterView } from '../console/cluster-view.ts'
import { absentInitialMemberCheck } from './absent-initial-members.ts'
import { refuseCopiedPod } from './copied-pod.ts'
import { DataLayout } from './data-layout.ts'
import { DiskSpace, diskCapacityOf } from './disk-space.ts'
import { refuseEtcdData } from './etcd-data.ts'
import { createBudget, openClients, openProbes, openRest } from './front-ends.ts'
import type { Accept } from '../../net/grpc/connection.ts'
import type { InstanceProbes } from '../discovery/probes.ts'
import { LastContact } from './last-contact.ts'
import { checkLimits } from '../../config/limits.ts'
import type { ConnectionLimit } from '../../net/listener/connection-limit.ts'
import { connectionMemoryBytes, planConnections, systemResources } from './connection-plan.ts'
import { limitConnections, removeAbandoned, reportingDrops } from './listening.ts'
import { warnOfOpenWrites } from './open-writes.ts'
import type { DynamicSettings, LiveConfig } from './live-config.ts'
import { type Logins, openLogins } from '../login/logins.ts'
import { systemMemory, unusedMemoryCheck } from './garbage-collection.ts'
import { memoryCheck, residentCheck } from './memory-log.ts'
import { stallCheck } from './stall-log.ts'
import { MemberHost } from '../../store/node/host.ts'
import { isIdOf } from '../../store/node/identity.ts'
import { describeCluster } from '../../store/node/start/join-plan.ts'
import { Member } from '../../store/node/member.ts'
import { MembershipSource } from '../../store/node/start/membership-source.ts'
import { openDirectory } from './open-directory.ts'
import { withRejoinAdvice } from './rejoin-advice.ts'
import { registerArchiveMetrics } from '../metrics/archive-metrics.ts'
import { NodeMetrics } from '../metrics/member-metrics.ts'
import { nodeSettings, type UserSettings } from '../../store/node/settings.ts'
import type { Assignment } from '../../store/node/start/start-plan.ts'
import { type OpenMemberOptions, Starter } from '../../store/node/start/starter.ts'
import { STATE_HASH_VERSION } from '../../store/node/state-check/state-hash.ts'
import { Survivor } from '../../store/node/start/survivor.ts'
import type { Application } from '../rest/application.ts'
import type { ReadArchive } from '../rest/probes.ts'
import { findClusters, queryMembers } from './peer-queries.ts'
import { type MemberSecurity, openSecurity } from './security.ts'
import {
  DEFAULT_TRANSPORT_LIMITS,
  PEER_PROTOCOL_VERSION,
  type PeerNetwork,
  PeerTransport,
  tcpNetwork,
  unixNetwork,
} from '../../store/transport/peer-transport.ts'
import { VERSION } from '../../version.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'

/** A peer's connections are closed after this many election timeouts of silence. */
const SILENT_ELECTIONS = 2
const MEMORY_CHECK_MS = 1000
const PEER_VERSIONS = {
  protocolVersion: PEER_PROTOCOL_VERSION,
  hashScheme: `${STATE_HASH_VERSION}/${VERSION}`,
} as const

export interface RunningMember {
  stop(): Promise<void>
  /**
   * Resolves when the member must end because the disk failed or an invariant was violated. Never
   * rejects.
   */
  readonly failed: Promise<Error>
  /** Resolves when the member is ready for the first time. */
  readonly serving: Promise<void>
  /** The member's status and readiness. */
  readonly node: MemberNode & Pick<MemberHost, 'member'>
  /** A draining member ends its streams and refuses new calls of etcd's services. */
  readonly setDraining: (isDraining: boolean) => void
  /** Serves a call of etcd's services that does not come over the network. */
  readonly accept: Accept
  /** The port of each listener for clients, which the kernel may have chosen. */
  readonly clientPorts: ReadonlyMap<ListenAddress, number>
}

/**
 * Rejects if the member cannot start or `signal` aborts, after closing everything that was opened.
 */
export async function startMember(
  config: MemberConfig,
  deps: {
    readonly log: Logger
    readonly signal?: AbortSignal
    readonly live?: LiveConfig | undefined
    readonly application?: Application | undefined
    readonly archive?: ReadArchive | undefined
    /** See MemberOptions. */
    readonly testClock?: Clock | undefined
    /** If it returns true at shutdown, all members are stopping, so none could take over. */
    readonly skipsTransfer?: () => boolean
    readonly assignment?: Assignment
    /** They serve the metrics URLs in the member's place. */
    readonly probes?: InstanceProbes
    /** True if the program's calls are already waiting for this start. */
    readonly isTakeover?: boolean
  },
): Promise<RunningMember> {
  checkLimits()
  refuseCopiedPod(config)
  refuseEtcdData(config.dataDir)
  const failed = Promise.withResolvers<Error>()
  const serving = Promise.withResolvers<void>()
  const lifecycle = new Lifecycle({ log: deps.log })
  try {
    const { log, live } = deps
    const opened = openAll({
      config,
      live,
      application: deps.application,
      archive: deps.archive,
      testClock: deps.testClock,
      skipsTransfer: deps.skipsTransfer,
      assignment: deps.assignment,
      probes: deps.probes,
      // An instance with discovery has another port for probes, so its API may never be called.
      loadsRestLazily: deps.assignment !== undefined || deps.isTakeover === true,
      log,
      lifecycle,
      onFailure: failed.resolve,
      onServing: serving.resolve,
    })
    const fronts = await Promise.race([opened, aborted(deps.signal)])
    const stop = (): Promise<void> => lifecycle.stop()
    return { ...fronts, stop, failed: failed.promise, serving: serving.promise }
  } catch (error) {
    await lifecycle.stop()
    throw error
  }
}

type FrontEnds = Pick<RunningMember, 'node' | 'accept' | 'clientPorts' | 'setDraining'>

interface OpenOptions {
  readonly config: MemberConfig
  /** Without it, the configuration never changes. */
  readonly live: LiveConfig | undefined
  readonly application: Application | undefined
  readonly archive: ReadArchive | undefined
  readonly testClock: Clock | undefined
  readonly skipsTransfer: (() => boolean) | undefined
  readonly assignment: Assignment | undefined
  readonly probes: InstanceProbes | undefined
  readonly loadsRestLazily: boolean
  readonly log: Logger
  readonly lifecycle: Lifecycle
  readonly onFailure: (error: Error) => void
  readonly onServing: () => void
}

/** The front ends respond from the first moment. Only the member itself waits for its disk. */
async function openAll(options: OpenOptions): Promise<FrontEnds> {
  const { config, live, log, lifecycle } = options
  const registry = new Registry()
  const startedAtMs = systemClock.wallMs() - process.uptime() * 1000
  const delay = new EventLoopDelay()
  await lifecycle.start({
    name: 'process metrics',
    open: async () => registerProcessMetrics(registry, { version: VERSION, startedAtMs, delay }),
    close: async (stopSampling) => stopSampling(),
  })
  const { name, electionMs } = config
  const times = { clock: systemClock, timers: systemTimers }
  const host = new MemberHost({ name, version: VERSION, electionMs, ...times })
  const view = new ClusterView({ node: host, electionMs, registry, ...times })
  announceServing(host, options)
  options.application?.onChange(() => host.changed())
  if (live !== undefined) await followConfig(live, host, lifecycle)
  await followDisk(config, host, lifecycle)
  const metrics = new NodeMetrics(registry, delay)
  metrics.observe(host)
  if (options.archive !== undefined) registerArchiveMetrics(registry, options.archive)
  logAlarms(host, log)
  const security = await lifecycle.start({
    name: 'certificates',
    open: () => openSecurity({ config, log, registry }),
    close: async (opened) => opened.stop(),
  })
  if (security.status !== undefined) host.reportTls(security.status)
  const logins = await startLogins(config, lifecycle)
  const connections = limitConnections(config, { log, registry })
  await followMemory(options, host, connections)
  const starter = createStarter({ ...options, host, metrics, security, logins, view, connections })
  const probeMetrics = registerProbeMetrics(registry)
  const budget = createBudget({ config, log, registry, connections })
  const bounds = { budget, connections }
  const opening = { ...options, host, registry, security, probeMetrics, view, ...bounds }
  await openProbes(opening, lifecycle)
  await lifecycle.start({
    name: 'member',
    open: () => Promise.resolve(),
    close: () => starter.stop(),
  })
  await lifecycle.start({
    name: 'rest',
    open: () => openRest(opening, { isLazy: options.loadsRestLazily }),
    close: async (app) => app?.close(),
  })
  const { grpc, flow, clientPorts } = await openClients(opening, lifecycle)
  await lifecycle.start({
    name: 'peers',
    open: async () => {
      for (const address of config.listenPeer) await removeAbandoned(address, 'peer-url')
      await followAge(config, host)
      await starter.start()
    },
    close: async () => {
      host.stopping()
      if (options.skipsTransfer?.() === true) return
      await host.member?.transferBeforeStop(SHUTDOWN_TRANSFER_TIMEOUT_MS)
    },
  })
  const setDraining = (isDraining: boolean): void => flow.setLeaving(isDraining)
  return { node: host, accept: (call) => grpc.accept(call), clientPorts, setDraining }
}

function announceServing(host: MemberHost, { config, log, onServing }: OpenOptions): void {
  const unsubscribe = host.onChange(() => {
    if (!host.isReady()) return
    unsubscribe()
    warnOfOpenWrites(config, { hasUsers: host.member?.access.isEnabled === true, log })
    onServing()
  })
}

function startLogins({ auth }: MemberConfig, lifecycle: Lifecycle): Promise<Logins> {
  const open = (): Promise<Logins> => openLogins(auth)
  return lifecycle.start({ name: 'logins', open, close: (opened) => opened.close() })
}

function followConfig(live: LiveConfig, host: MemberHost, lifecycle: Lifecycle): Promise<void> {
  host.reportConfigFile(() => live.status)
  live.onStatus(() => host.changed())
  return lifecycle.start({
    name: 'configuration',
    open: () => live.start(),
    close: async () => live.stop(),
  })
}

function followAge({ dataDir }: MemberConfig, host: MemberHost): Promise<void> {
  const contact = new LastContact(systemClock)
  host.reportAge(() => contact.ageSeconds)
  host.onChange(() => contact.update({ hasLeader: host.member?.leader !== undefined }))
  return contact.readLog(dataDir)
}

function followDisk(
  { dataDir }: MemberConfig,
  host: MemberHost,
  lifecycle: Lifecycle,
): Promise<DiskSpace> {
  const disk = new DiskSpace({ directory: dataDir, timers: systemTimers })
  host.reportDisk(() => disk.capacity)
  return lifecycle.start({
    name: 'disk space',
    open: async () => {
      disk.start()
      return disk
    },
    close: async () => disk.stop(),
  })
}

async function followMemory(
  { config, live, log, lifecycle, application }: OpenOptions,
  host: MemberHost,
  { memory }: ConnectionLimit,
): Promise<void> {
  const check = memoryCheck(config, log, () => live?.current ?? config)
  const checkResident = residentCheck(config, log)
  // A program that opens its own member may be short-lived, and would only lose by that collection.
  const collectsAfterStartup = globalThis.gc !== undefined || application !== undefined
  const checkUnused = unusedMemoryCheck(systemMemory(), { collectsAfterStartup })
  const checkInitialMembers = absentInitialMemberCheck(log)
  const checkStall = stallCheck(systemClock, log)
  const follow = (): void => {
    checkStall()
    const status = host.status()
    check(status)
    checkResident(status)
    checkUnused(status.stateBytes, host.member?.activity)
    checkInitialMembers(status)
    memory.resize(connectionMemoryBytes(config, status.quotaUsedBytes))
  }
  memory.resize(connectionMemoryBytes(config, 0))
  await lifecycle.start({
    name: 'memory check',
    open: async () => systemTimers.every(MEMORY_CHECK_MS, follow),
    close: async (timer) => timer.cancel(),
  })
}

function createStarter(
  options: OpenOptions & {
    readonly host: MemberHost
    readonly metrics: NodeMetrics
    readonly security: MemberSecurity
    readonly connections: ConnectionLimit
    readonly logins: Logins
    readonly view: ClusterView
  },
): Pick<Starter, 'start' | 'stop'> {
  const { config, log, host } = options
  const membership = membershipSource(config, { log, host })
  // Everything that resolves names shares one network, so that each name has one lookup at a time.
  const open = hasSocket(config.listenPeer) ? unixNetwork : tcpNetwork
  const network = reportingDrops(open(options.security.peer), options.connections)
  const disk = { fs: new DiskFileSystem(), warn: log.warn.bind(log) }
  const layout = new DataLayout({ directory: config.dataDir, nests: !!config.isEtcd, ...disk })
  const fs = layout.linkingFileSystem()
  const [clock, timers, prng] = [systemClock, systemTimers, systemPrng()]
  const survivor = new Survivor({ fs, log, clock, timers, prng })
  const parts = { config, layout, fs, network, survivor, log }
  const starter = new Starter({
    host,
    configured: {
      name: config.name,
      token: config.initialClusterToken,
      advertisePeerUrls: config.advertisePeerUrls,
      initialCluster: config.initialCluster,
      listedMembers: config.listedMembers,
      initialClusterState: config.initialClusterState,
      ...config.cluster,
      discoveredAs: config.cluster.discoveredAs,
      assignment: options.assignment,
    },
    get dataDir() {
      return layout.storePath
    },
    fs,
    timers: systemTimers,
    log,
    membership,
    survivor,
    queryPeers: (identity, members) => queryMembers(network, identity, members),
    findClusters: (members) => findClusters(network, members),
    openMember: async (opening) => {
      const member = await openMember({ ...options, ...opening, network })
      await layout.guard()
      return member
    },
    onFailure: (cause) => void withRejoinAdvice(cause, parts).then(asError).then(options.onFailure),
    graceMs: TRANSPORT_GRACE_MS,
  })
  return {
    start: () =>
      openDirectory(parts)
        .then(() => starter.start())
        .catch(async (error: unknown) => {
          throw await withRejoinAdvice(error, parts)
        }),
    stop: () => starter.stop().then(() => layout.close()),
  }
}

function membershipSource(
  { name, membershipFile }: MemberConfig,
  { log, host }: { log: Logger; host: MemberHost },
): MembershipSource | undefined {
  if (membershipFile === undefined) return undefined
  const source = new MembershipSource({
    name,
    read: () => readMembership(membershipFile),
    timers: systemTimers,
    log: log.child({ file: membershipFile }),
    onChange: () => host.changed(),
  })
  host.reportMembershipFile(() => source.status)
  host.reportExposure(() => source.found.document?.exposure)
  return source
}

async function readMembership(path: string): Promise<string> {
  try {
    return await readRegularText(path, MEMBERSHIP_BYTES_MAX)
  } catch (error) {
    throw new UnreadableFile(`${path} ${(error as UnreadableFile).message}`)
  }
}

async function openMember(
  options: OpenMemberOptions & {
    readonly config: MemberConfig
    readonly live: LiveConfig | undefined
    readonly log: Logger
    readonly metrics: NodeMetrics
    readonly network: PeerNetwork
    readonly testClock: Clock | undefined
    readonly logins: Logins
    readonly view: ClusterView
    readonly assignment: Assignment | undefined
  },
): Promise<Member> {
  const { config, metrics, network, live, directory, plan, view, assignment, ...passedOn } = options
  const { identity } = directory
  const log = options.log.child({ memberId: identity.memberId, cluster: identity.clusterId })
  const system = { clock: systemClock, timers: systemTimers, prng: systemPrng() }
  let member: Member | undefined
  const transport = new PeerTransport({
    identity: {
      ...identity,
      ...PEER_VERSIONS,
      tag: assignment?.tag,
      peerUrls: config.advertisePeerUrls,
      get directoryId() {
        return member?.lostDiskDetector.directoryId
      },
    },
    listen: config.listenPeer,
    network,
    ...system,
    log,
    limits: transportLimits(config),
    metrics: metrics.transport,
    isRemoved: (id) => member?.stateMachine.removed.has(id) ?? false,
    isClone: assignment?.isClone,
    hasTakenPart: (id) => member?.hasTakenPart(id) ?? false,
    evidenceOf: (id) => member?.lostDiskDetector.evidenceOf(id),
    onContact: (peer) => member?.lostDiskDetector.admits(peer) ?? true,
    onOtherOrigin: (peer) => member?.lostDiskDetector.onOtherOrigin(peer),
    isBlank: () => member?.isBlank ?? false,
    describeCluster: () => member && describeCluster(member.stateMachine, identity.token),
    isClusterMember: (peer) => isIdOf(identity.token, peer),
    onRemoved: () => member?.onRemovalReported(),
    onFigures: (from, payload) => view.received(from, payload),
  })
  view.useLinks(transport)
  member = await Member.open({
    directory,
    initialMembers: plan.members,
    joinPeers: plan.peers,
    isListFromDns: config.cluster.discoveredAs !== undefined,
    electsAtOnce: true,
    beatsAtOnce: true,
    attributes: attributesOf(config),
    settings: nodeSettings(userSettings(config, live)),
    fs: new DiskFileSystem(),
    measureDisk: () => diskCapacityOf(directory.logPath),
    transport,
    ...system,
    metrics,
    origin: randomId(),
    ...passedOn,
    log,
  })
  return member
}

function attributesOf(config: MemberConfig) {
  return {
    peerUrls: config.cluster.trustsDataDir ? [] : config.advertisePeerUrls,
    clientUrls: config.advertiseClientUrls,
    apiUrls: config.advertiseApiUrls,
    version: VERSION,
    boundsHistory: true as const,
  }
}

function transportLimits(config: MemberConfig): typeof DEFAULT_TRANSPORT_LIMITS {
  const { peersMax } = planConnections(config, systemResources())
  return {
    ...DEFAULT_TRANSPORT_LIMITS,
    maxConnections: peersMax,
    maxPendingHandshakes: Math.floor(peersMax / 4),
    keepAliveMs: Math.ceil(config.electionMs / 2),
    keepAliveTimeoutMs: SILENT_ELECTIONS * config.electionMs,
  }
}

/** The getters return the limits that are in effect when they are read. */
function userSettings(config: MemberConfig, live: LiveConfig | undefined): UserSettings {
  const now = (): DynamicSettings => live?.current ?? config
  return {
    heartbeatMs: config.heartbeatMs,
    electionMs: config.electionMs,
    get requestBytesMax() {
      return now().maxRequestBytes
    },
    get snapshotLogBytes() {
      return now().snapshotLogBytes
    },
    archiveHoldBytes: config.archiveHoldBytes,
    txnKeysMax: config.grpc.txnKeysMax,
    stateCheck: config.stateCheck,
    hasStickyAlarms: config.hasStickyAlarms,
    transfersWhenSlow: config.transfersWhenSlow,
    changes: { ...config.cluster, isManaged: config.membershipFile !== undefined },
    memoryLimitBytes: config.memoryLimitBytes,
    get quotaBytes() {
      return now().quotaBackendBytes ?? Number.POSITIVE_INFINITY
    },
    get machineQuotaBytes() {
      return now().machineQuotaBytes
    },
    get baseQuotaBytes() {
      return now().baseQuotaBytes
    },
    get autoCompaction() {
      return now().autoCompaction
    },
    get compactAtQuota() {
      return now().compactAtQuota
    },
    get mayBoundHistory() {
      return now().mayBoundHistory
    },
  }
}

/** Rejects when `signal` aborts; never resolves. */
function aborted(signal: AbortSignal | undefined): Promise<never> {
  return new Promise((_resolve, reject) => {
    const stop = (): void =>
      reject(new RaftbaseError('SHUTTING_DOWN', 'stopped before it had started'))
    if (signal?.aborted === true) stop()
    signal?.addEventListener('abort', stop, { once: true })
  })
}

function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error('failed', { cause: error })
}
