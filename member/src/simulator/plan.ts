// The plan of one run, drawn entirely from its seed before the run begins: the cluster, the
// behavior of its disks and network, its clients, and the faults with their times. A failure is
// shrunk by running the same plan again with some faults left out.

import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { FEATURE_LEVEL } from '../store/apply/request.ts'
import type { AutoCompaction } from '../config/compaction-config.ts'
import { BASE_SETTINGS, type NodeSettings, nodeSettings } from '../store/node/settings.ts'
import type { DiskSpeed } from './environment/disk.ts'
import {
  drawDiskLosses,
  drawFaults,
  drawMembership,
  drawMoments,
  drawNarrowings,
  drawOperations,
  drawWipes,
  type Fault,
  LEVEL_MAX,
} from './faults/fault-plan.ts'
import type { NetworkProfile } from './environment/network.ts'
import type { WorkloadProfile } from './workload.ts'

/** Conditions under which a majority can still commit. */
export const STRAINS = ['burst', 'slowLeader', 'slowSurvivor'] as const
export type Strain = (typeof STRAINS)[number]

export interface Plan {
  readonly seed: number
  readonly members: number
  readonly settings: NodeSettings
  readonly electionMs: number
  readonly diskSpeed: DiskSpeed
  readonly turnMs: number
  readonly network: NetworkProfile
  readonly workload: WorkloadProfile
  /**
   * The longest pause between two requests of applications (applications.ts). Undefined means that
   * there are no applications.
   */
  readonly applicationsRestMs?: number
  /** True if clients hold leases (lease-holders.ts). */
  readonly leases: boolean
  /** True if clients watch keys (watchers.ts). */
  readonly watches: boolean
  /** True if a client sends requests of every kind, including invalid ones (odd-requests.ts). */
  readonly isOdd: boolean
  /** True if the run has users, and turns authentication on and off (users.ts). */
  readonly hasUsers: boolean
  /** The duration of the fault phase. */
  readonly chaosMs: number
  /** True if history is compacted, both automatically by leaders and on a client's request. */
  readonly compacts: boolean
  /** True if a client trims the history of state machines (trims.ts). */
  readonly trims?: boolean
  /** True if clients use deadlines and counters (expiring-keys.ts). */
  readonly deadlines?: boolean
  /** True if those clients also fill a small quota with disposable keys and their history. */
  readonly evicts?: boolean
  /**
   * The condition that ends the run (strains.ts). Such a run also has narrow links among its
   * faults.
   */
  readonly strain?: Strain
  /** True if the membership changes. */
  readonly reconfigures: boolean
  /**
   * True if limits, versions and the feature level change. If the membership changes, so do peer
   * URLs.
   */
  readonly operates: boolean
  /** The faults, sorted by time. */
  readonly faults: readonly Fault[]
  /** True if the members have a membership file in addition to their settings. */
  readonly hasMembershipFile: boolean
  /** How much later than the others the last initial member starts. */
  readonly lateMs: number
  /** The delay with which the membership file reaches the members. */
  readonly fileLagMs: number
  /** True if the members' clocks run at different speeds. */
  readonly clocksDiffer: boolean
}

const KIB = 1024

/**
 * The seed offset of the random stream for operations. It is chosen so that the seeds in seeds.txt
 * draw no operations, and so still produce the runs for which they were kept.
 */
const OPERATIONS_STREAM = 2 ** 42 + 13

/**
 * The stream for wiped disks and late initial members in runs without a membership file. Its offset
 * is chosen like the one above.
 */
const BARE_STREAM = 2 ** 46 + 36

/**
 * The stream for all kinds of disk loss, and for late initial members in those runs. Its offset is
 * chosen like those above.
 */
const DISKS_STREAM = 2 ** 47 + 1542

/**
 * The stream for faults that wait for a state, and for slow work. Its offset is chosen like those
 * above.
 */
const MOMENTS_STREAM = 2 ** 48 + 65

/** The most requests that may wait in a member, in runs with overlapping work. */
const WAITING_MAX = 50

/** The stream for the clients of etcd's services. Its offset is chosen like those above. */
const SERVICES_STREAM = 2 ** 43 + 163_259_575

/** This stream decides whether members compare their states. It is chosen like those above. */
const COMPARISONS_STREAM = 2 ** 49 + 689

/** These streams decide on strains and on trims. They are chosen like those above. */
const STRAINS_STREAM = 2 ** 45 + 2 ** 43 + 11
const TRIMS_STREAM = 2 ** 45 + 2 ** 44 + 199

/** This stream decides on deadlines and counters. It is chosen like those above. */
const DEADLINES_STREAM = 2 ** 46 + 2 ** 45 + 29262

/** A run that evicts has this quota, which its history fills several times. */
const EVICTING_QUOTA_BYTES = 48 * 1024

interface Forced {
  readonly evicts?: boolean
  readonly deadlines?: boolean
  readonly strain?: Strain | 'none'
  readonly trims?: boolean
  readonly reconfigures?: boolean
  readonly compacts?: boolean
  readonly operates?: boolean
  readonly leases?: boolean
  readonly watches?: boolean
  readonly isOdd?: boolean
  readonly hasUsers?: boolean
  /** True if faults wait for states, and snapshots are slow under heavy writes. */
  readonly overlaps?: boolean
  readonly comparesStates?: boolean
}

/** Draws the plan of a seed. The fields of `forced` override what the seed would draw. */
export function planOf(seed: number, forced: Forced = {}): Plan {
  const plan = withStateCheck(drawPlan(seed, forced), forced)
  const prng = new SeededPrng(seed + MOMENTS_STREAM)
  const overlaps = prng.next(3) === 0
  const busy = withServices(
    (forced.overlaps ?? overlaps) ? withOverlappingWork(plan, prng) : plan,
    forced,
  )
  return withDeadlines(withStrain(withTrims(busy, forced), forced), forced)
}

/**
 * Deadlines need a cluster that begins at their feature level or may reach it. Without the exchange
 * of clocks, the cluster time follows every jump of the leader's clock.
 */
function withDeadlines(plan: Plan, forced: Forced): Plan {
  const prng = new SeededPrng(plan.seed + DEADLINES_STREAM)
  const draws = prng.next(2) === 0
  if (!(forced.deadlines ?? draws) || !(plan.settings.raisesNewCluster || plan.operates))
    return plan
  const settings = { ...plan.settings, clockIntervalMs: pick(prng, [0, 2000]) }
  const jumps = Array.from({ length: pick(prng, [0, 6]) }, (): Fault => {
    const byMs = pick(prng, [-1, 1]) * pick(prng, [300, 3000, 3_600_000])
    const action = { type: 'jumpClock', member: prng.next(plan.members), byMs } as const
    return { atMs: prng.next(plan.chaosMs), action }
  })
  const faults = [...plan.faults, ...jumps].toSorted((a, b) => a.atMs - b.atMs)
  const timed = { ...plan, deadlines: true, settings, faults }
  if (forced.evicts !== true) return timed
  const quota = { quotaBytes: EVICTING_QUOTA_BYTES, compactAtQuota: true }
  return { ...timed, evicts: true, settings: { ...settings, ...quota } }
}

/** Only a cluster that begins at the newest feature level can trim. */
function withTrims(plan: Plan, forced: Forced): Plan {
  const draws = new SeededPrng(plan.seed + TRIMS_STREAM).next(3) === 0
  return { ...plan, trims: (forced.trims ?? draws) && plan.settings.raisesNewCluster }
}

function withStrain(plan: Plan, forced: Forced): Plan {
  const prng = new SeededPrng(plan.seed + STRAINS_STREAM)
  const drawn = prng.next(4) === 0 ? pick(prng, STRAINS) : 'none'
  const strain = forced.strain ?? drawn
  if (strain === 'none') return plan
  const faults = [...plan.faults, ...drawNarrowings(prng, plan.chaosMs)]
  return { ...plan, strain, faults: faults.toSorted((a, b) => a.atMs - b.atMs) }
}

function withStateCheck(plan: Plan, forced: Forced): Plan {
  const draws = new SeededPrng(plan.seed + COMPARISONS_STREAM).next(3) === 0
  if (!(forced.comparesStates ?? draws)) return plan
  const stateCheck = { intervalMs: 1000, checksAtStart: true }
  return { ...plan, settings: { ...plan.settings, stateCheck } }
}

/** Leases need a feature level. A new cluster starts at that level unless the run tests levels. */
function withServices(plan: Plan, forced: Forced): Plan {
  const prng = new SeededPrng(plan.seed + SERVICES_STREAM)
  const drawsLeases = prng.next(2) === 0
  const drawsWatches = prng.next(2) === 0
  const leases = forced.leases ?? drawsLeases
  const watches = forced.watches ?? drawsWatches
  const drawsOdd = prng.next(4) === 0
  const isOdd = forced.isOdd ?? drawsOdd
  const drawsUsers = prng.next(2) === 1
  // Users need the level too, and odd requests are sent without a user.
  const hasUsers = (forced.hasUsers ?? drawsUsers) && leases && !isOdd && !plan.operates
  const drawn = { ...plan, leases, watches, isOdd, hasUsers }
  if (!leases || plan.operates) return drawn
  const level = { knownLevel: FEATURE_LEVEL, raisesNewCluster: true }
  return { ...drawn, settings: { ...plan.settings, ...level } }
}

/**
 * Makes writes fill one small segment after another while snapshots are saved and installed, and
 * aims faults at all of this work.
 */
function withOverlappingWork(plan: Plan, prng: Prng): Plan {
  const { reconfigures, faults, settings, diskSpeed } = plan
  // These runs are shorter, because more happens in each second.
  const chaosMs = Math.min(plan.chaosMs, 40_000)
  const moments = drawMoments(prng, { chaosMs, reconfigures })
  const snapshotMs = pick(prng, [20, 300, 3000])
  // Requests must be no faster than a leader that sends one entry at a time can commit them, or the
  // backlog would grow forever.
  const roundMs = Math.ceil(20 * plan.network.delayMaxMs)
  const applicationsRestMs = Math.max(roundMs, pick(prng, [50, 500]))
  const valueBytes = pick(prng, [64, 600, 8000])
  const { clients } = plan.workload
  // A member may queue more than its clients ever have in flight, but far less than they send in
  // total.
  const proposalBytesMax = WAITING_MAX * (valueBytes + 100)
  const tables = { proposalsMax: WAITING_MAX, proposalBytesMax, readsMax: WAITING_MAX }
  // One entry at a time on slow disks cannot keep up with the clients, and every request would time
  // out.
  const { maxInflightMessages: messages, maxInflightBytes: bytes } = settings.raft
  const underWay = {
    maxInflightMessages: Math.max(messages, 4),
    maxInflightBytes: Math.max(bytes, 4 * (valueBytes + 100)),
  }
  const raft = diskSpeed.fsyncMs === 20 ? { ...settings.raft, ...underWay } : settings.raft
  return {
    ...plan,
    chaosMs,
    diskSpeed: { ...diskSpeed, snapshotMs },
    applicationsRestMs,
    workload: { ...plan.workload, thinkMs: 40 * clients, valueBytes },
    settings: { ...settings, ...tables, raft, segmentBytes: 16 * KIB },
    faults: [...faults, ...moments]
      .filter(({ atMs }) => atMs < chaosMs)
      .toSorted((a, b) => a.atMs - b.atMs),
  }
}

function drawPlan(seed: number, forced: Forced): Plan {
  const prng = new SeededPrng(seed)
  const members = pick(prng, [3, 3, 3, 3, 5, 5, 1])
  const heartbeatMs = pick(prng, [100, 100, 100, 50, 200])
  const electionMs = 10 * heartbeatMs
  const chaosMs = 40_000 + prng.next(80_000)
  const settings = drawSettings(prng, heartbeatMs, electionMs)
  const history = new SeededPrng(seed + 2 ** 44)
  const drawsCompaction = history.next(3) === 0
  const compacts = forced.compacts ?? drawsCompaction
  const others = new SeededPrng(seed + 2 ** 40)
  const reconfigures = others.next(3) === 0 || forced.reconfigures === true
  const operated = new SeededPrng(seed + 2 ** 41)
  const hasMembershipFile = operated.next(reconfigures ? 4 : 2) !== 0
  const fileLagMs = pick(operated, [0, 300, 3000, 30_000])
  const wipes = hasMembershipFile && operated.next(3) === 0 ? drawWipes(operated, chaosMs) : []
  const bare = new SeededPrng(seed + BARE_STREAM)
  const isBare = !hasMembershipFile && !reconfigures && members > 1 && bare.next(2) === 0
  const lateMs = isBare && bare.next(2) === 0 ? bare.next(10_000) : 0
  const bareWipes = isBare ? drawWipes(bare, chaosMs) : []
  const disks = new SeededPrng(seed + DISKS_STREAM)
  const losesDisks = disks.next(4) === 0 && members > 1
  const laterMs = losesDisks && disks.next(2) === 0 ? disks.next(10_000) : 0
  const losses = losesDisks ? drawDiskLosses(disks, { chaosMs, isWholeOnly: reconfigures }) : []
  const operations = new SeededPrng(seed + OPERATIONS_STREAM)
  const drawsOperations = operations.next(4) === 0
  const operates = forced.operates ?? drawsOperations
  return {
    seed,
    members,
    // In runs that change the request limit, the limit applies as given, whatever the encoding
    // adds.
    settings: {
      ...settings,
      ...(compacts ? { autoCompaction: drawCompaction(history) } : {}),
      ...(operates ? { knownLevel: LEVEL_MAX, requestOverheadBytes: 100 } : {}),
    },
    compacts,
    leases: false,
    watches: false,
    isOdd: false,
    hasUsers: false,
    electionMs,
    diskSpeed: {
      fsyncMs: pick(prng, [0.2, 1, 1, 5, 20]),
      changeMs: pick(prng, [0.05, 0.5, 2]),
    },
    turnMs: pick(prng, [0, 0.01, 0.1, 1]),
    network: drawNetwork(prng),
    workload: drawWorkload(prng),
    chaosMs,
    reconfigures,
    operates,
    hasMembershipFile,
    fileLagMs,
    // A member's first start contacts its peers at their initial URLs, so none may have moved by
    // then.
    lateMs: operates && reconfigures ? 0 : Math.max(lateMs, laterMs),
    faults: [
      ...drawAllFaults(prng, { members, chaosMs, electionMs }, reconfigures ? others : undefined),
      ...wipes,
      ...bareWipes,
      ...losses,
      ...(operates ? drawOperations(operations, { chaosMs, moves: reconfigures }) : []),
    ].toSorted((a, b) => a.atMs - b.atMs),
    clocksDiffer: prng.next(3) === 0,
  }
}

/**
 * Draws small limits, so that a short run reaches them: segments fill, snapshots become due, and
 * in-flight windows fill.
 */
function drawSettings(prng: Prng, heartbeatMs: number, electionMs: number): NodeSettings {
  const base = nodeSettings({
    ...BASE_SETTINGS,
    heartbeatMs,
    electionMs,
    requestBytesMax: 64 * KIB,
    snapshotLogBytes: pick(prng, [2, 8, 32, 128]) * KIB,
    quotaBytes: Number.POSITIVE_INFINITY,
  })
  const tailBytes = pick(prng, [0, 128, 512]) * KIB
  return {
    ...base,
    // The level is raised only where the plan says so.
    knownLevel: 0,
    raisesNewCluster: false,
    // More messages would change what every recorded seed does. Scenarios test the exchange.
    clockIntervalMs: 0,
    segmentBytes: pick(prng, [16, 32, 64]) * KIB,
    tailBytesMax: () => tailBytes,
    batchBytesMax: pick(prng, [256, 4 * KIB, 1024 * KIB]),
    raft: {
      ...base.raft,
      maxBytesPerMessage: pick(prng, [200, 2 * KIB, 1024 * KIB]),
      maxInflightMessages: pick(prng, [1, 4, 256]),
      maxInflightBytes: pick(prng, [1, 64, 8192]) * KIB,
      maxCommittedBytesPerReady: pick(prng, [300, 4 * KIB, 4096 * KIB]),
      maxUncommittedBytes: pick(prng, [2, 64, 65_536]) * KIB,
      maxPendingReads: pick(prng, [2, 10_000]),
    },
  }
}

/**
 * The retention leaves some history at the end of a run of a minute or two, for the checkers that
 * read it.
 */
function drawCompaction(prng: Prng): AutoCompaction {
  return { mode: 'periodic', retentionMs: pick(prng, [0, 2000, 10_000, 30_000]) }
}

function drawNetwork(prng: Prng): NetworkProfile {
  const delayMinMs = pick(prng, [0.05, 0.2, 1, 5])
  return {
    delayMinMs,
    delayMaxMs: delayMinMs + pick(prng, [0.1, 1, 10, 60]),
    lost: pick(prng, [0, 0, 2, 20, 100]),
    doubled: pick(prng, [0, 0, 10, 100]),
    reorders: prng.next(3) === 0,
    duplicateLateMs: pick(prng, [10, 1000, 30_000]),
    holds: prng.next(2) === 0,
  }
}

function drawWorkload(prng: Prng): WorkloadProfile {
  const clients = pick(prng, [2, 4, 8])
  return {
    clients,
    keys: pick(prng, [1, 3, 10]),
    thinkMs: clients * pick(prng, [50, 150, 400]),
    timeoutMs: pick(prng, [500, 2000, 5000]),
    puts: pick(prng, [30, 50, 80]),
    deletes: pick(prng, [0, 5, 15]),
    serializable: 5,
    valueBytes: pick(prng, [0, 64, 600]),
  }
}

function drawAllFaults(
  prng: Prng,
  options: Parameters<typeof drawFaults>[1],
  others: Prng | undefined,
): readonly Fault[] {
  const faults = drawFaults(prng, options)
  return others === undefined ? faults : mixed(faults, drawMembership(others, options.chaosMs))
}

/**
 * Merges the faults, leaving out disk corruption, because the majority of disks changes during the
 * run.
 */
function mixed(faults: readonly Fault[], changes: readonly Fault[]): readonly Fault[] {
  const harmless = faults.filter(({ action }) => action.type !== 'rot')
  return [...harmless, ...changes].toSorted((a, b) => a.atMs - b.atMs)
}

export function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.next(choices.length)]!
}
