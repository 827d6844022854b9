// What one run is made of, all of it drawn from its seed before it begins: the cluster, how its disks and wires behave, its
// clients, and the faults with their times. A run with some of the faults left out is another run of the same plan: that is
// how a failure is shrunk.

import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { FEATURE_LEVEL } from '../apply/request.ts'
import type { AutoCompaction } from '../config/compaction-config.ts'
import { type NodeSettings, nodeSettings } from '../node/settings.ts'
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
  /** Between two requests of applications (applications.ts), at most; undefined: there are none. */
  readonly applicationsRestMs?: number
  /** Whether clients hold leases (lease-holders.ts). */
  readonly leases: boolean
  /** Whether clients watch keys (watchers.ts). */
  readonly watches: boolean
  /** Whether somebody sends requests of every kind, invalid ones too (odd-requests.ts). */
  readonly isOdd: boolean
  /** Whether authentication is turned on and off, and users come with it (users.ts). */
  readonly hasUsers: boolean
  /** How long faults come and go. */
  readonly chaosMs: number
  /** Whether history is compacted, by leaders and by somebody who asks for it. */
  readonly compacts: boolean
  /** Whether a client trims the history of state machines (trims.ts). */
  readonly trims?: boolean
  /** The condition that ends the run (strains.ts). Such a run also has narrow links among its faults. */
  readonly strain?: Strain
  /** Whether the membership changes. */
  readonly reconfigures: boolean
  /** Whether limits, versions, the feature level and, where the membership changes, addresses do. */
  readonly operates: boolean
  /** By time. */
  readonly faults: readonly Fault[]
  /** Whether its members have a membership file, and not their settings alone. */
  readonly hasMembershipFile: boolean
  /** How much later than the others the last founder starts. */
  readonly lateMs: number
  /** How late that file reaches them. */
  readonly fileLagMs: number
  /** Whether clocks run at different speeds. */
  readonly clocksDiffer: boolean
}

const KIB = 1024

/**
 * Seeds the random numbers of operations. It is chosen so that the seeds in seeds.txt draw none: they still mean the runs that
 * they were kept for.
 */
const OPERATIONS_STREAM = 2 ** 42 + 13

/**
 * Of the stream of disks that are lost, and founders that come late, where no membership file tells: chosen like the one above.
 */
const BARE_STREAM = 2 ** 46 + 36

/** Of the stream of disks that are lost in every way, and founders that come late beside that: chosen like those above. */
const DISKS_STREAM = 2 ** 47 + 1542

/** Of the stream of faults that follow the state, and of work that takes long: chosen like those above. */
const MOMENTS_STREAM = 2 ** 48 + 65

/** Requests that a member lets wait where work overlaps. */
const WAITING_MAX = 50

/** Of the stream of what clients of etcd's services do: chosen like those above. */
const SERVICES_STREAM = 2 ** 43 + 163_259_575

/** This stream decides whether members compare their states. It is chosen like those above. */
const COMPARISONS_STREAM = 2 ** 49 + 689

/** These streams decide on strains and on trims. They are chosen like those above. */
const STRAINS_STREAM = 2 ** 45 + 2 ** 43 + 11
const TRIMS_STREAM = 2 ** 45 + 2 ** 44 + 199

interface Forced {
  readonly strain?: Strain | 'none'
  readonly trims?: boolean
  readonly reconfigures?: boolean
  readonly compacts?: boolean
  readonly operates?: boolean
  readonly leases?: boolean
  readonly watches?: boolean
  readonly isOdd?: boolean
  readonly hasUsers?: boolean
  /** Whether faults follow the state, and snapshots take long under heavy writes. */
  readonly overlaps?: boolean
  readonly comparesStates?: boolean
}

/** What is forced is so instead of what the seed would have. */
export function planOf(seed: number, forced: Forced = {}): Plan {
  const plan = withStateCheck(drawPlan(seed, forced), forced)
  const prng = new SeededPrng(seed + MOMENTS_STREAM)
  const overlaps = prng.next(3) === 0
  const busy = withServices(
    (forced.overlaps ?? overlaps) ? withOverlappingWork(plan, prng) : plan,
    forced,
  )
  return withStrain(withTrims(busy, forced), forced)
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

/** Leases need a feature level, which a new cluster begins with unless levels are what the run is about. */
function withServices(plan: Plan, forced: Forced): Plan {
  const prng = new SeededPrng(plan.seed + SERVICES_STREAM)
  const drawsLeases = prng.next(2) === 0
  const drawsWatches = prng.next(2) === 0
  const leases = forced.leases ?? drawsLeases
  const watches = forced.watches ?? drawsWatches
  const drawsOdd = prng.next(4) === 0
  const isOdd = forced.isOdd ?? drawsOdd
  const drawsUsers = prng.next(2) === 1
  // Users need the level too, and odd requests come from nobody.
  const hasUsers = (forced.hasUsers ?? drawsUsers) && leases && !isOdd && !plan.operates
  const drawn = { ...plan, leases, watches, isOdd, hasUsers }
  if (!leases || plan.operates) return drawn
  const level = { knownLevel: FEATURE_LEVEL, raisesNewCluster: true }
  return { ...drawn, settings: { ...plan.settings, ...level } }
}

/** Writes fill one small segment after the other while snapshots are written and installed, and faults meet all of that. */
function withOverlappingWork(plan: Plan, prng: Prng): Plan {
  const { reconfigures, faults, settings, diskSpeed } = plan
  // More happens in each second.
  const chaosMs = Math.min(plan.chaosMs, 40_000)
  const moments = drawMoments(prng, { chaosMs, reconfigures })
  const snapshotMs = pick(prng, [20, 300, 3000])
  // No faster than a leader that sends one entry at a time gets it through: what waits would grow for ever.
  const roundMs = Math.ceil(20 * plan.network.delayMaxMs)
  const applicationsRestMs = Math.max(roundMs, pick(prng, [50, 500]))
  const valueBytes = pick(prng, [64, 600, 8000])
  const { clients } = plan.workload
  // What may wait in a member: more than its clients ever have under way, and far less than they send in all.
  const proposalBytesMax = WAITING_MAX * (valueBytes + 100)
  const tables = { proposalsMax: WAITING_MAX, proposalBytesMax, readsMax: WAITING_MAX }
  // One entry at a time over slow disks is less than the clients ask for, for ever: none of them would be answered in time.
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
    // Where limits of requests change they count as they are, whatever the encoding adds.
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
    // Whoever starts for the first time asks where the cluster began: nobody may have moved by then.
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

/** Small bounds, so that a short run meets them: segments end, snapshots are due, windows fill. */
function drawSettings(prng: Prng, heartbeatMs: number, electionMs: number): NodeSettings {
  const base = nodeSettings({
    heartbeatMs,
    electionMs,
    requestBytesMax: 64 * KIB,
    snapshotLogBytes: pick(prng, [2, 8, 32, 128]) * KIB,
    quotaBytes: Number.POSITIVE_INFINITY,
  })
  const tailBytes = pick(prng, [0, 128, 512]) * KIB
  return {
    ...base,
    // The level is raised where the plan says so.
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

/** Of a run of a minute or two some history is left at its end, for the checkers that look back. */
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

/** Damage at rest is left out: what a majority of disks is changes under way. */
function mixed(faults: readonly Fault[], changes: readonly Fault[]): readonly Fault[] {
  const harmless = faults.filter(({ action }) => action.type !== 'rot')
  return [...harmless, ...changes].toSorted((a, b) => a.atMs - b.atMs)
}

export function pick<T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.next(choices.length)]!
}
