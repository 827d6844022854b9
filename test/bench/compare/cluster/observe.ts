// One checked run: a load on a cluster, with what it cost each member and the disk. Costs count until the members are quiet again.

import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import type { Channel } from '../generator/channel.ts'
import { GrpcConnection } from '../generator/grpc-connection.ts'
import { type ClosedLoop, type LoadResult, type OpenLoop, runLoad } from '../generator/load.ts'
import { sum } from '../statistics.ts'
import { checkNoElection, checkNoFailure, checkRevision, currentStatuses } from './checks.ts'
import type { Cluster, Member } from './cluster.ts'
import { cpuUsBetween, diskCounters, type Memory, memoryOf, processCounters } from './counters.ts'

export interface MemberCost extends Memory {
  readonly name: string
  readonly isLeader: boolean
  readonly cpuUs: number
  readonly dirtiedBytes: number
  /** As the member counts them. */
  readonly logFlushes: number
  /** The longest; raftbase only. */
  readonly eventLoopDelayMs: number | undefined
}

export interface Run extends LoadResult {
  readonly perSecond: number
  /** Of all members together, for each acknowledged call. */
  readonly cpuUsPerCall: number
  readonly members: readonly MemberCost[]
  /** Of the whole device, whoever wrote. */
  readonly diskBytes: number | undefined
  readonly diskFlushes: number | undefined
}

export type RunOptions = (Omit<ClosedLoop, 'channels'> | Omit<OpenLoop, 'channels'>) & {
  readonly connections: number
  /** The leader unless given. */
  readonly through?: readonly Member[]
  readonly connect?: (member: Member) => Channel
  /** For a load that is meant to be too much. */
  readonly mayFail?: boolean
  /** Waits for what the calls have caused, such as events of watches. */
  readonly effects?: (load: LoadResult) => Promise<void>
}

export const USUAL_LOAD = { connections: 4, inFlight: 256 } as const

/** Throws SpoiledRun or WrongResult. Nothing else may write to the cluster meanwhile. */
export async function observe(cluster: Cluster, options: RunOptions): Promise<Run> {
  try {
    return await runAndCheck(cluster, options)
  } catch (error) {
    if (error instanceof Error) error.message = `${cluster.system.name}: ${error.message}`
    throw error
  }
}

async function runAndCheck(cluster: Cluster, options: RunOptions): Promise<Run> {
  const witnesses = cluster.members.map(({ witness }) => witness)
  const through = options.through ?? [await cluster.leader()]
  const statusesBefore = await currentStatuses(witnesses)
  const metricsBefore = await scrape(cluster)
  const before = count(cluster)
  const load = await drive(through, options)
  const memories = cluster.members.map((member) => memoryOf(cluster.pid(member)))
  if (load.refused + load.unknown === 0) await options.effects?.(load)
  await cluster.quiet()
  const after = count(cluster)
  const metrics = await scrape(cluster)

  await cluster.serving()
  const statuses = await currentStatuses(witnesses)
  checkNoElection(statusesBefore, statuses)
  if (options.mayFail !== true) checkNoFailure(load)
  const { writes } = options.workload
  const grownBy = statuses[0]!.revision - statusesBefore[0]!.revision
  checkRevision(grownBy, writes === undefined ? { acknowledged: 0, unknown: 0 } : load)
  for (const witness of witnesses) await writes?.readBack(witness)

  const members = cluster.members.map(({ name }, i) => ({
    name,
    isLeader: statuses[i]!.isLeader,
    cpuUs: cpuUsBetween(before.members[i]!, after.members[i]!),
    dirtiedBytes: after.members[i]!.dirtiedBytes - before.members[i]!.dirtiedBytes,
    logFlushes: metrics[i]!.logFlushes - metricsBefore[i]!.logFlushes,
    eventLoopDelayMs: metrics[i]!.eventLoopDelayMs,
    ...memories[i]!,
  }))
  return {
    ...load,
    perSecond: load.acknowledged / load.seconds,
    cpuUsPerCall: sum(members.map(({ cpuUs }) => cpuUs)) / Math.max(1, load.acknowledged),
    members,
    diskBytes: before.disk && after.disk && after.disk.writtenBytes - before.disk.writtenBytes,
    diskFlushes: before.disk && after.disk && after.disk.flushes - before.disk.flushes,
  }
}

/** The load alone, on connections of its own. */
export async function drive(through: readonly Member[], options: RunOptions): Promise<LoadResult> {
  const { connect = (member) => new GrpcConnection(member.ports.client) } = options
  const channels = Array.from({ length: options.connections }, (_, i) =>
    connect(through[i % through.length]!),
  )
  try {
    return await runLoad({ ...options, channels })
  } finally {
    for (const channel of channels) channel.close()
  }
}

function count(cluster: Cluster) {
  const members = cluster.members.map((member) => processCounters(cluster.pid(member)))
  return { members, disk: diskCounters(cluster.directory) }
}

const LOG_FLUSHES =
  /^(?:raftbase_wal_flush_seconds|etcd_disk_wal_fsync_duration_seconds)_count (\S+)/m
const EVENT_LOOP_DELAY = /^raftbase_process_event_loop_delay_seconds\{quantile="1"\} (\S+)/m

function scrape(cluster: Cluster) {
  const pages = cluster.members.map(async ({ ports }) => {
    const url = `http://127.0.0.1:${cluster.system.metricsPort(ports)}/metrics`
    // Not `fetch`: its first call compiles a parser in the background, during the load.
    const request = get(url, { agent: false, signal: AbortSignal.timeout(30_000) })
    const [answer] = (await once(request, 'response')) as [IncomingMessage]
    const page = await text(answer)
    const flushes = LOG_FLUSHES.exec(page)?.[1]
    if (flushes === undefined) throw new Error(`${url} does not count the flushes of the log`)
    const delay = EVENT_LOOP_DELAY.exec(page)?.[1]
    const eventLoopDelayMs = delay === undefined ? undefined : Number(delay) * 1000
    return { logFlushes: Number(flushes), eventLoopDelayMs }
  })
  return Promise.all(pages)
}
