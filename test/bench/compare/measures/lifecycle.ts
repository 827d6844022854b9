// Measures the first start, the restart of a follower, memory use, and failover.

import { setTimeout as sleep } from 'node:timers/promises'
import { checkNoElection, checkRevision, currentStatuses } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { type Memory, memoryOf } from '../cluster/counters.ts'
import { drive, fill } from '../cluster/drive.ts'
import { Keys } from '../generator/keys.ts'
import { puts } from '../generator/workloads.ts'
import type { Sample } from '../results.ts'
import { mean } from '../statistics.ts'
import type { Measure } from './bench.ts'

const KEY_COUNT = 10_000
const OFFERED_PER_SECOND = 200
const BEFORE_KILL_MS = 1000
const HEARTBEAT_MS = 100
const FAILOVER_SECONDS_MAX = 30

export function meanMemory(members: readonly Memory[]) {
  return {
    residentMb: mean(members.map(({ residentMb }) => residentMb)),
    anonymousMb: mean(members.map(({ anonymousMb }) => anonymousMb)),
  }
}

/** Starts the cluster, and returns the time until any member acknowledges a put. */
async function timeFirstStart(cluster: Cluster): Promise<number> {
  const key = Buffer.from('first')
  const startMs = performance.now()
  for (const member of cluster.members) cluster.launch(member)
  const times = cluster.members.map(async ({ client }) => {
    await cluster.retry(() => client.put(key, key))
    return performance.now() - startMs
  })
  return Math.min(...(await Promise.all(times)))
}

/** Stops a follower, and returns the time from its next start to a linearizable read through it. */
export async function timeRestart(cluster: Cluster, keys: Keys): Promise<number> {
  await cluster.quiet()
  const follower = await cluster.follower()
  const before = await currentStatuses(cluster.members)
  await cluster.stop(follower, 'SIGTERM')
  const startMs = performance.now()
  cluster.launch(follower)
  await cluster.retry(() => follower.client.get(keys.key(0)))
  const ms = performance.now() - startMs
  checkNoElection(before, await currentStatuses(cluster.members))
  await keys.readBack(follower.client)
  return ms
}

async function failover(cluster: Cluster): Promise<Sample> {
  const keys = new Keys({ name: 'failover', count: KEY_COUNT })
  const leader = await cluster.leader()
  const follower = await cluster.follower()
  const [before] = await currentStatuses([follower])
  let killedMs = Infinity
  let recoveredMs = Infinity
  // The kill falls anywhere between two heartbeats.
  const killed = sleep(BEFORE_KILL_MS + HEARTBEAT_MS * Math.random()).then(() => {
    const exited = cluster.stop(leader, 'SIGKILL')
    killedMs = performance.now()
    return exited
  })
  const load = await drive([follower], {
    connections: 1,
    inFlight: OFFERED_PER_SECOND * FAILOVER_SECONDS_MAX,
    perSecond: OFFERED_PER_SECOND,
    seconds: FAILOVER_SECONDS_MAX,
    workload: puts(keys),
    until: () => recoveredMs < Infinity,
    onAcknowledged(plannedMs, nowMs) {
      if (plannedMs > killedMs) recoveredMs = Math.min(recoveredMs, nowMs)
    },
  })
  await killed
  cluster.launch(leader)
  await cluster.serving()
  const [after] = await currentStatuses([follower])
  checkRevision(after!.revision - before!.revision, load)
  for (const { client } of cluster.members) await keys.readBack(client)
  await cluster.quiet()
  return { values: { failoverMs: recoveredMs - killedMs } }
}

export const FAILOVER: Measure = {
  name: 'failover',
  minutes: 1,
  figures: { failoverMs: { title: 'From kill -9 of the leader to the next put', unit: 'ms' } },
  async run(bench) {
    const clusters = await bench.startSides({}, async (cluster) => {
      await fill(cluster, new Keys({ name: 'warm-up', count: bench.scaled(KEY_COUNT) }))
      return cluster
    })
    return bench.alternate(clusters, failover)
  },
}

export const SMALL_STORE: Measure = {
  name: 'small-store',
  minutes: 1,
  figures: {
    startMs: { title: 'New cluster, from start to the first put', unit: 'ms' },
    restartMs: { title: '10,000 keys, restart of a follower', unit: 'ms' },
    residentMb: { title: '10,000 keys, resident memory', unit: 'MiB' },
    anonymousMb: { title: '10,000 keys, anonymous memory', unit: 'MiB' },
  },
  run: (bench) =>
    bench.alternateOnNewClusters(async (cluster) => {
      const startMs = await timeFirstStart(cluster)
      const keys = new Keys({ name: 'small', count: bench.scaled(KEY_COUNT) })
      await fill(cluster, keys)
      await cluster.quiet()
      const memory = meanMemory(cluster.members.map((member) => memoryOf(cluster.pid(member))))
      return { values: { startMs, ...memory, restartMs: await timeRestart(cluster, keys) } }
    }),
}
