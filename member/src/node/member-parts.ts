// Factories for the parts of a member that have long option lists. They make no decisions.

import { TIME_LEVEL } from '../apply/request.ts'
import type { ApplyResult, StateMachine } from '../apply/state-machine.ts'
import { Access } from './auth/access.ts'
import { OWN_WORK } from './auth-node.ts'
import { type InitialState, RawNode } from '../raft/raw-node.ts'
import { retryIfFreed } from '../wal/reclaim-space.ts'
import { Yielder } from './yielder.ts'
import { LostDiskDetector } from './start/lost-disk-detector.ts'
import { Driver, type DriverOptions } from './loop/driver.ts'
import { FirstLevel } from './cluster/first-level.ts'
import { BootstrapGate, mustAskInitialPeers } from './start/bootstrap-gate.ts'
import type { MemberOptions } from './member-options.ts'
import { recordIdentity, recover, type Recovered, restoreState } from './start/recovery.ts'
import { finalizedLevel } from './requests/outcomes.ts'
import { Proposals } from './requests/proposals.ts'
import { Publisher } from './cluster/publisher.ts'
import { Reads } from './requests/reads.ts'
import type { Requests } from './requests/requests.ts'
import { Snapshotter } from './snapshots/snapshotter.ts'
import { ClusterClock } from './time/cluster-clock.ts'
import { Ticker } from './loop/ticker.ts'

export interface Queues {
  /** The writes that wait for their entry to be applied. */
  readonly proposals: Proposals<ApplyResult>
  /** The reads that wait for the leader's confirmation. */
  readonly reads: Reads
}

/** Reads the data directory for `build`, and releases the directory if either of them fails. */
export async function withRecovered<T>(
  options: MemberOptions,
  build: (options: MemberOptions, recovered: Recovered) => T,
): Promise<T> {
  try {
    const recovered = await recover({
      ...options,
      isUnrecorded: mustAskInitialPeers(options),
      onFsync: (durationMs, bytes) => options.metrics?.fsynced(durationMs, bytes),
    })
    return build({ ...options, directory: withSpaceReclaim(options, recovered) }, recovered)
  } catch (error) {
    await options.directory.release()
    throw error
  }
}

/**
 * On a full disk, the data directory's marker files also take priority over the log that is held
 * for an archiver.
 */
function withSpaceReclaim(
  { directory }: MemberOptions,
  { wal }: Recovered,
): MemberOptions['directory'] {
  const reclaimSpace = () => wal.dropHeld()
  return {
    ...directory,
    markRemoved: () => retryIfFreed(reclaimSpace, () => directory.markRemoved()),
    markCopy: () => retryIfFreed(reclaimSpace, () => directory.markCopy()),
    markDiverged: (evidence) => retryIfFreed(reclaimSpace, () => directory.markDiverged(evidence)),
  }
}

/** A joining member talks to its first peers until its state has the members. */
export function setPeers(options: MemberOptions, { members }: StateMachine): void {
  const { transport, directory, joinPeers = [] } = options
  const others = [...members.values()].filter(({ id }) => id !== directory.identity.memberId)
  transport.setPeers(members.size === 0 ? joinPeers : others)
}

export function createQueues({ clock, settings, origin, metrics }: MemberOptions): Queues {
  const { readsMax, readRetryMs: retryMs } = settings
  return {
    proposals: new Proposals({
      clock,
      limits: settings,
      onFailed: () => metrics?.proposalFailed(),
    }),
    reads: new Reads({ clock, readsMax, retryMs, origin, metrics }),
  }
}

export function createTicker({ clock, settings, metrics }: MemberOptions): Ticker {
  const { tickMs, raft } = settings
  const onLeaderTicks = (ticks: number): void => {
    if (ticks > 2 * raft.heartbeatTicks) metrics?.count('lateHeartbeat')
  }
  return new Ticker({ clock, tickMs, followerTicksMax: raft.heartbeatTicks, onLeaderTicks })
}

type DriverDependencies =
  | 'id'
  | 'origin'
  | 'beatsAtOnce'
  | 'raft'
  | 'transport'
  | 'clock'
  | 'clusterClock'
  | 'timers'
  | 'log'
  | 'heartbeatMs'
  | 'batchBytesMax'
  | 'unappliedBytesMax'
  | 'fsyncSlowMs'
  | 'fsyncHungMs'
  | 'restore'

export function createDriver(
  options: MemberOptions,
  initial: InitialState,
  member: Omit<DriverOptions, DriverDependencies>,
): Driver {
  const { directory, origin, settings, transport, clock, timers, log, prng } = options
  const id = directory.identity.memberId
  const { batchBytesMax, fsyncSlowMs, fsyncHungMs } = settings
  return new Driver({
    ...member,
    id,
    origin,
    beatsAtOnce: options.beatsAtOnce === true,
    raft: new RawNode({ config: { ...settings.raft, id }, prng, initial }),
    clusterClock: new ClusterClock({
      id: options.directory.identity.memberId,
      clock,
      transport,
      log,
      stateMachine: () => member.applier.stateMachine,
      intervalMs: settings.clockIntervalMs,
      onSkew: (skewMs) => options.metrics?.clockCompared(skewMs),
    }),
    transport,
    clock,
    timers,
    log,
    heartbeatMs: settings.raft.heartbeatTicks * settings.tickMs,
    batchBytesMax,
    unappliedBytesMax: settings.unappliedBytesMax,
    fsyncSlowMs,
    fsyncHungMs,
    restore: (chunks) => restoreState(chunks, new Yielder(clock, timers), settings.knownLevel),
  })
}

export function createAccess(
  { directory, initialMembers, clock, logins, settings }: MemberOptions,
  member: {
    readonly driver: Driver
    readonly requests: Requests
    readonly stateMachine: () => StateMachine
  },
): Access {
  const { driver, requests, stateMachine } = member
  const id = directory.identity.memberId
  const index = driver.raft.status().lastIndex
  const isKnown = ({ members, removed }: StateMachine) => members.has(id) || removed.has(id)
  return new Access({
    stateMachine,
    requests,
    clock,
    logins,
    // During an election, a token that is newer than the state here waits for the next leader.
    hasLeader: () => driver.leaderSilenceMs < settings.raft.electionTicks * settings.tickMs,
    isNewcomer: () => initialMembers.length === 0 && !isKnown(stateMachine()),
    start: { index, term: driver.raft.termAt(index) ?? 0 },
  })
}

/** Creates the checks that sit between the transport and the core. */
export function createGate(
  options: MemberOptions,
  { directoryIds }: Recovered,
  member: {
    readonly driver: Driver
    readonly ticker: Ticker
    readonly stateMachine: () => StateMachine
    readonly onFailure: (error: unknown) => void
  },
): { readonly lostDiskDetector: LostDiskDetector; readonly gate: BootstrapGate } {
  const { driver, ticker, stateMachine, onFailure } = member
  const { transport, timers, log, directory } = options
  const lostDiskDetector: LostDiskDetector = new LostDiskDetector({
    directoryIds,
    raft: driver.raft,
    transport,
    timers,
    log,
    directory,
    // A store begins at revision 1.
    hasKeys: () => stateMachine().store.revision > 1,
    onDiskLost: (knownBy) => gate.onDiskLost(knownBy),
    onFailure: (error) => gate.fail(error),
  })
  const gate = new BootstrapGate({
    member: options,
    core: driver,
    ticker,
    recordContact: (peer) => lostDiskDetector.recordContact(peer),
    record: () => recordIdentity(directory, directoryIds),
    onFailure,
  })
  return { lostDiskDetector, gate }
}

export function createSnapshotter(
  options: MemberOptions,
  { snapshots, wal, snapshotIndex, replayedBytes }: Recovered,
  member: {
    readonly driver: Driver
    readonly stateMachine: () => StateMachine
    readonly onFailure: (error: unknown) => void
  },
): Snapshotter {
  const { transport, clock, timers, log, settings } = options
  const { driver, stateMachine, onFailure } = member
  return new Snapshotter({
    snapshots,
    transport,
    clock,
    timers,
    log,
    clusterId: options.directory.identity.clusterId,
    stateMachine,
    releaseLog: (index) => wal.release(index),
    persistedUpTo: (index) => driver.persistedUpTo(index),
    onSnapStatus: (peer, ok) => driver.snapStatus(peer, ok),
    onFailure,
    onSaved: (durationMs) => options.metrics?.snapshotSaved(durationMs),
    snapshotLogBytes: () => settings.snapshotLogBytes,
    index: snapshotIndex,
    replayedBytes,
  })
}

export function createPublisher(
  { directory, attributes, settings, timers, log }: MemberOptions,
  member: {
    readonly stateMachine: () => StateMachine
    readonly requests: Requests
  },
): Publisher {
  const { memberId: id, name } = directory.identity
  const call = { timeoutMs: settings.publishTimeoutMs }
  return new Publisher({
    record: { id, name, level: settings.knownLevel, ...attributes },
    recorded: () => member.stateMachine().members.get(id),
    lacksLineage: () => {
      const { level, lineage } = member.stateMachine()
      return level >= TIME_LEVEL && lineage === undefined
    },
    propose: (request) => member.requests.propose(request, call, (result) => result),
    timers,
    log,
  })
}

export function createFirstLevel(
  { directory, settings, timers, log }: MemberOptions,
  member: {
    readonly driver: Driver
    readonly stateMachine: () => StateMachine
    readonly requests: Requests
  },
): FirstLevel {
  const call = { timeoutMs: settings.publishTimeoutMs, caller: OWN_WORK }
  return new FirstLevel({
    ...member,
    settings,
    isLeader: () => member.driver.leader === directory.identity.memberId,
    raise: (level) =>
      member.requests.propose({ type: 'finalize', level, epoch: undefined }, call, finalizedLevel),
    timers,
    log,
  })
}
