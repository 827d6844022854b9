// What members go through and what they weigh: the first start, a restart, the leader's death, memory at rest. P12 to P17.

import { setTimeout as sleep } from 'node:timers/promises'
import { checkNoElection, checkRevision, currentStatuses } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { memoryOf } from '../cluster/counters.ts'
import { drive } from '../cluster/observe.ts'
import type { Keys } from '../generator/keys.ts'
import { puts } from '../generator/workloads.ts'
import type { Sample } from '../results.ts'
import { mean } from '../statistics.ts'
import { repeatPairs, type Samples, takeTurns } from '../turns.ts'
import { fill, fillSeconds } from './fill.ts'
import { type Scene, type Stage, startAll } from './scene.ts'
import { withIdleWatchers } from './watching.ts'

const REST_SECONDS = 8
/** Of a cluster of each system. */
export const START_SECONDS = 3
export const SINGLY = 100_000

const OFFERED_PER_SECOND = 200
const BEFORE_KILL_MS = 300
const AFTER_RECOVERY_MS = 200
const FAILOVER_SECONDS_MAX = 30

function rest(stage: Stage): Promise<void> {
  return sleep(REST_SECONDS * 1000 * stage.settings.scale)
}

/** The mean of the members. */
function weigh(cluster: Cluster, members = cluster.members): Sample {
  const memories = members.map((member) => memoryOf(cluster.pid(member)))
  return {
    value: mean(memories.map(({ residentMb }) => residentMb)),
    anonymousMb: mean(memories.map(({ anonymousMb }) => anonymousMb)),
  }
}

/** Each cluster is prepared by itself and weighed after the same rest; one may rest while the next is prepared. */
async function weighAfterRest(
  stage: Stage,
  clusters: readonly Cluster[],
  prepare: (cluster: Cluster) => Promise<void>,
): Promise<readonly Sample[]> {
  const weights: Promise<Sample>[] = []
  for (const cluster of clusters) {
    await prepare(cluster)
    const beforeRestMb = weigh(cluster).value
    const weight = rest(stage).then(() => ({ ...weigh(cluster), beforeRestMb }))
    // A failure is reported below, or comes after that of a later preparation.
    weight.catch(() => undefined)
    weights.push(weight)
  }
  return Promise.all(weights)
}

/** Through whichever member is first. */
async function firstPutMs(cluster: Cluster): Promise<number> {
  const key = Buffer.from('first')
  const startMs = performance.now()
  for (const member of cluster.members) cluster.launch(member)
  const times = cluster.members.map(async ({ client }) => {
    await cluster.retry(() => client.put(key, key))
    return performance.now() - startMs
  })
  return Math.min(...(await Promise.all(times)))
}

/** A follower is stopped in order; the time runs from its new start to a linearizable read of a key that it holds. */
export async function restartMs(cluster: Cluster, keys: Keys): Promise<number> {
  const witnesses = cluster.members.map(({ witness }) => witness)
  const follower = await cluster.follower()
  const before = await currentStatuses(witnesses)
  await cluster.stop(follower, 'SIGTERM')
  const startMs = performance.now()
  cluster.launch(follower)
  await cluster.retry(() => follower.client.get(keys.key(0)))
  const ms = performance.now() - startMs
  checkNoElection(before, await currentStatuses(witnesses))
  await keys.readBack(follower.witness)
  await cluster.quiet()
  return ms
}

async function failover(cluster: Cluster, keys: Keys): Promise<Samples> {
  const leader = await cluster.leader()
  const follower = await cluster.follower()
  const [before] = await currentStatuses([follower.witness])
  let killedMs = Infinity
  let recoveredMs = Infinity
  // The kill falls anywhere between two heartbeats.
  const killed = sleep(BEFORE_KILL_MS + 100 * Math.random()).then(() => {
    const ended = cluster.stop(leader, 'SIGKILL')
    killedMs = performance.now()
    return ended
  })
  const run = await drive([follower], {
    connections: 1,
    inFlight: OFFERED_PER_SECOND * FAILOVER_SECONDS_MAX,
    perSecond: OFFERED_PER_SECOND,
    seconds: FAILOVER_SECONDS_MAX,
    workload: puts(keys),
    until: () => performance.now() > recoveredMs + AFTER_RECOVERY_MS,
    onAcknowledged(plannedMs, nowMs) {
      if (plannedMs > killedMs) recoveredMs = Math.min(recoveredMs, nowMs)
    },
  })
  await killed
  cluster.launch(leader)
  await cluster.serving()
  const [after] = await currentStatuses([follower.witness])
  checkRevision(after!.revision - before!.revision, run)
  for (const { witness } of cluster.members) await keys.readBack(witness)
  await cluster.quiet()
  return { P12: { value: recoveredMs - killedMs, run }, P13: { value: run.latencyMs.max, run } }
}

const failovers: Scene = {
  keys: ['P12', 'P13'],
  // etcd answers after seven seconds what it had passed on to the dead leader.
  estimateSeconds: ({ pairs }) => 2 + 11.5 * pairs,
  run: (stage) =>
    stage.onShared((clusters) =>
      takeTurns(clusters, stage.settings.pairs, (cluster) => failover(cluster, stage.newKeys())),
    ),
}

function onFreshPairs(
  stage: Stage,
  play: (clusters: readonly Cluster[]) => Promise<readonly Samples[]>,
) {
  return repeatPairs(stage.systems, stage.settings.pairs, (order) => stage.onFresh(order, {}, play))
}

const firstStarts: Scene = {
  keys: ['P14', 'P16'],
  estimateSeconds: ({ pairs, scale }) => pairs * (START_SECONDS + REST_SECONDS * scale),
  run: (stage) =>
    onFreshPairs(stage, async (clusters) => {
      const times: number[] = []
      const weights = await weighAfterRest(stage, clusters, async (cluster) => {
        times.push(await firstPutMs(cluster))
        await cluster.quiet()
      })
      return weights.map((P16, i) => ({ P14: { value: times[i]! }, P16 }))
    }),
}

function filledStores(count: number, keys: { memory: string; restart?: string }): Scene {
  const { memory, restart } = keys
  return {
    keys: Object.values(keys),
    estimateSeconds: ({ pairs, scale }) =>
      pairs * (START_SECONDS + 4 + REST_SECONDS * scale + fillSeconds(count * scale, SINGLY)),
    run: (stage) =>
      onFreshPairs(stage, async (clusters) => {
        const written = new Map(clusters.map((cluster) => [cluster, stage.newKeys(count)]))
        await startAll(clusters)
        const weights = await weighAfterRest(stage, clusters, (cluster) =>
          fill(cluster, written.get(cluster)!, { singly: SINGLY }),
        )
        const samples = weights.map((weight) => ({ [memory]: weight }))
        if (restart === undefined) return samples
        for (const [i, cluster] of clusters.entries()) {
          samples[i]![restart] = { value: await restartMs(cluster, written.get(cluster)!) }
        }
        return samples
      }),
  }
}

const idleWatchers: Scene = {
  keys: ['idle-watchers'],
  estimateSeconds: ({ pairs, scale }) => pairs * (START_SECONDS + 1 + REST_SECONDS * scale),
  run: (stage) =>
    onFreshPairs(stage, async (clusters) => {
      await startAll(clusters)
      return withIdleWatchers(stage, { clusters, count: 10_000 }, async () => {
        await rest(stage)
        const weights = clusters.map(async (cluster) => weigh(cluster, [await cluster.leader()]))
        return (await Promise.all(weights)).map((weight) => ({ 'idle-watchers': weight }))
      })
    }),
}

export const LIFE_SCENES: readonly Scene[] = [
  failovers,
  firstStarts,
  filledStores(100_000, { memory: 'P17-100k', restart: 'P15' }),
  filledStores(1_000_000, { memory: 'P17-1m' }),
  idleWatchers,
]
