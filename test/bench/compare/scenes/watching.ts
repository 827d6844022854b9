// Watches: many streams that each get every put (P10, P11), and many watchers that get nothing.

import type { Cluster } from '../cluster/cluster.ts'
import { observe } from '../cluster/observe.ts'
import type { Keys } from '../generator/keys.ts'
import { Watchers } from '../generator/watchers.ts'
import { puts } from '../generator/workloads.ts'
import { SpoiledRun } from '../errors.ts'
import type { Sample } from '../results.ts'
import { type Samples, takeTurns } from '../turns.ts'
import { type Scene, type Stage, turnsSeconds } from './scene.ts'

/** Both within what etcd keeps up with on two cores, so that a delay is not that of a growing queue. */
const PUTS_PER_SECOND_MAX = 200
const EVENTS_PER_SECOND_MAX = 40_000
const WATCHERS_PER_IDLE_STREAM = 100

interface Watched {
  readonly eventsPerCpuSecond: Sample
  readonly delayP99: Sample
}

/** The puts go to the leader and the streams to a follower, whose whole CPU time counts as serving them. */
async function watchedPuts(
  cluster: Cluster,
  options: { keys: Keys; streams: number; seconds: number },
): Promise<Watched> {
  const { keys, streams, seconds } = options
  const serving = await cluster.follower()
  await serving.client.get(keys.key(0))
  const watchers = new Watchers(serving.ports.client)
  try {
    await watchers.open(Array.from({ length: streams }, () => [keys.range]))
    const run = await observe(cluster, {
      connections: 1,
      inFlight: 1024,
      perSecond: Math.min(PUTS_PER_SECOND_MAX, EVENTS_PER_SECOND_MAX / streams),
      seconds,
      workload: puts(keys),
      onSend: watchers.onSend,
      effects: (load) => watchers.delivered(load.acknowledged),
    })
    const { cpuUs } = run.members.find(({ name }) => name === serving.name)!
    return {
      eventsPerCpuSecond: { value: (watchers.events * 1e6) / cpuUs, run },
      delayP99: { value: watchers.delayMs.p99, run: { ...run, latencyMs: watchers.delayMs } },
    }
  } finally {
    watchers.close()
    await cluster.quiet()
  }
}

export function busyWatchers(
  keys: readonly string[],
  streams: number,
  samples: (watched: Watched) => Samples,
): Scene {
  return {
    keys,
    estimateSeconds: turnsSeconds,
    run: (stage) =>
      stage.onShared(async (clusters) => {
        const { seconds, pairs } = stage.settings
        const runOne = async (cluster: Cluster) =>
          samples(await watchedPuts(cluster, { keys: stage.newKeys(), streams, seconds }))
        const warmUp = await takeTurns(clusters, 1, runOne)
        const outcome = await takeTurns(clusters, pairs, runOne)
        return { ...outcome, thrownAway: [...warmUp.thrownAway, ...outcome.thrownAway] }
      }),
  }
}

export const WATCH_SCENE = busyWatchers(['P10', 'P11'], 200, (watched) => ({
  P10: watched.eventsPerCpuSecond,
  P11: watched.delayP99,
}))

/** While `play` runs, the leader of each cluster has `count` watchers, each of a key that nobody writes. */
export async function withIdleWatchers<T>(
  stage: Stage,
  options: { clusters: readonly Cluster[]; count: number },
  play: () => Promise<T>,
): Promise<T> {
  const { clusters, count } = options
  const keys = stage.newKeys(count, 4)
  const streams = Array.from({ length: keys.count / WATCHERS_PER_IDLE_STREAM }, (_, stream) =>
    Array.from({ length: WATCHERS_PER_IDLE_STREAM }, (_, i) => {
      return { key: keys.key(stream * WATCHERS_PER_IDLE_STREAM + i) }
    }),
  )
  const leaders = await Promise.all(clusters.map((cluster) => cluster.leader()))
  const all = leaders.map(({ ports }) => new Watchers(ports.client))
  try {
    for (const watchers of all) await watchers.open(streams)
    const outcome = await play()
    for (const [i, cluster] of clusters.entries()) {
      await all[i]!.delivered(0)
      if ((await cluster.leader()) !== leaders[i]) throw new SpoiledRun('an election')
    }
    return outcome
  } finally {
    for (const watchers of all) watchers.close()
  }
}
