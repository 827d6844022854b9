// The points of the growth series. Each has fresh clusters, or leaves the shared ones as they were, so none depends on another.

import type { RunOptions } from '../cluster/observe.ts'
import { pointKey, SERIES } from '../measures.ts'
import { takeTurns } from '../turns.ts'
import { fill, fillSeconds } from './fill.ts'
import { restartMs, SINGLY, START_SECONDS } from './life.ts'
import { type Scene, startAll, turnsSeconds } from './scene.ts'
import { figure, filledSides, perSecond, putting, steadyTurns } from './steady.ts'
import { busyWatchers, withIdleWatchers } from './watching.ts'

interface PutPoint {
  readonly size?: number
  readonly count?: number
  readonly valueBytes?: number
  readonly load?: Partial<RunOptions>
}

function putsAt(key: string, point: PutPoint): Scene {
  const { size = 3, count = 10_000, valueBytes = 256, load = {} } = point
  return {
    keys: [key],
    estimateSeconds: (settings) =>
      START_SECONDS + fillSeconds(count * settings.scale, 0) + turnsSeconds(settings),
    run: (stage) =>
      stage.onFresh(stage.systems, { size }, async (clusters) => {
        await startAll(clusters)
        const sides = await filledSides(clusters, () => stage.newKeys(count, valueBytes))
        return steadyTurns(stage, sides, {
          workload: putting,
          load,
          samples: figure(key, perSecond),
        })
      }),
  }
}

function restartsAt(count: number): Scene {
  const key = pointKey(SERIES.restarts, count)
  return {
    keys: [key],
    estimateSeconds: ({ pairs, scale }) =>
      START_SECONDS +
      fillSeconds(count * scale, SINGLY) +
      pairs * (2.5 + (count * scale) / 150_000),
    run: (stage) =>
      stage.onFresh(stage.systems, {}, async (clusters) => {
        await startAll(clusters)
        const sides = clusters.map((cluster) => ({ cluster, keys: stage.newKeys(count) }))
        for (const { cluster, keys } of sides) {
          await fill(cluster, keys, { singly: SINGLY })
          await cluster.quiet()
        }
        return takeTurns(sides, stage.settings.pairs, async ({ cluster, keys }) => ({
          [key]: { value: await restartMs(cluster, keys) },
        }))
      }),
  }
}

function unmatchedAt(count: number): Scene {
  const key = pointKey(SERIES.unmatched, count)
  return {
    keys: [key],
    estimateSeconds: (settings) => START_SECONDS + 1 + turnsSeconds(settings),
    run: (stage) =>
      stage.onFresh(stage.systems, {}, async (clusters) => {
        await startAll(clusters)
        const sides = await filledSides(clusters, () => stage.newKeys())
        const samples = figure(key, (run) => run.cpuUsPerCall)
        return withIdleWatchers(stage, { clusters, count }, () =>
          steadyTurns(stage, sides, { workload: putting, samples }),
        )
      }),
  }
}

function busyAt(streams: number): Scene {
  const key = pointKey(SERIES.watchers, streams)
  return busyWatchers([key], streams, ({ eventsPerCpuSecond }) => ({ [key]: eventsPerCpuSecond }))
}

const { keys, restarts, values, unmatched, watchers, connections, members, load } = SERIES

export const GROWTH_SCENES: readonly Scene[] = [
  ...keys.points.map((count) => putsAt(pointKey(keys, count), { count })),
  ...restarts.points.map(restartsAt),
  ...values.points.map((valueBytes) =>
    putsAt(pointKey(values, valueBytes), { valueBytes, count: 1000 }),
  ),
  ...unmatched.points.map(unmatchedAt),
  ...watchers.points.map(busyAt),
  ...connections.points.map((n) => putsAt(pointKey(connections, n), { load: { connections: n } })),
  ...members.points.map((size) => putsAt(pointKey(members, size), { size })),
  ...load.points.map((inFlight) =>
    putsAt(pointKey(load, inFlight), { load: { inFlight, mayFail: true } }),
  ),
]
