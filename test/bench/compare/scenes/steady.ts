// Steady loads: puts, reads, lists and transactions, at full speed and at planned rates. P1 to P9, P18 and P20.

import type { Cluster } from '../cluster/cluster.ts'
import { drive, observe, type Run, type RunOptions, USUAL_LOAD } from '../cluster/observe.ts'
import { KEY_BYTES, type Keys } from '../generator/keys.ts'
import { lists, puts, reads, updates, type Workload } from '../generator/workloads.ts'
import { spread, sum } from '../statistics.ts'
import { type Outcome, type Samples, takeTurns } from '../turns.ts'
import { fill } from './fill.ts'
import { dropHistory, type Scene, type Stage, turnsSeconds } from './scene.ts'

const ONE_AT_A_TIME = { connections: 1, inFlight: 1, perSecond: 250 }
/** So many calls that an open loop does not wait for a place, and fewer on a connection than either system allows. */
const OPEN_LOOP = { connections: 4, inFlight: 16_384 }
/** History beyond this is dropped between runs, well before a quota is reached. */
const HISTORY_BYTES_MAX = 500e6

export interface Side {
  readonly cluster: Cluster
  readonly keys: Keys
}

export interface Steady {
  readonly workload: (side: Side) => Workload | Promise<Workload>
  readonly load?: Partial<RunOptions>
  readonly samples: (run: Run, side: Side) => Samples | Promise<Samples>
}

export async function filledSides(
  clusters: readonly Cluster[],
  newKeys: () => Keys,
): Promise<readonly Side[]> {
  const sides = clusters.map((cluster) => ({ cluster, keys: newKeys() }))
  for (const { cluster, keys } of sides) await fill(cluster, keys, { singly: 0 })
  return sides
}

/** Warms each side up with the same load, and then lets them take turns. */
export async function steadyTurns(
  stage: Stage,
  sides: readonly Side[],
  steady: Steady,
): Promise<Outcome> {
  const { seconds, pairs } = stage.settings
  const optionsFor = async (side: Side) =>
    ({
      ...USUAL_LOAD,
      seconds,
      ...steady.load,
      workload: await steady.workload(side),
    }) as RunOptions
  for (const side of sides) {
    const leader = await side.cluster.leader()
    const options = await optionsFor(side)
    // A slow load would leave raftbase's code uncompiled.
    const closed = options.inFlight === 1 ? { perSecond: undefined } : {}
    await drive([leader], { ...options, ...closed })
    await side.cluster.quiet()
  }
  const compactedAt = new Map(sides.map((side) => [side, side.keys.count]))
  return takeTurns(sides, pairs, async (side) => {
    const { cluster, keys } = side
    const historyBytes = (keys.nextStamp - compactedAt.get(side)!) * (KEY_BYTES + keys.valueBytes)
    if (historyBytes > HISTORY_BYTES_MAX) {
      await dropHistory(cluster)
      compactedAt.set(side, keys.nextStamp)
    }
    return steady.samples(await observe(cluster, await optionsFor(side)), side)
  })
}

/** On 10,000 keys in the shared clusters. */
function steadyScene(keys: readonly string[], steady: Steady, valueBytes = 256): Scene {
  return {
    keys,
    estimateSeconds: turnsSeconds,
    run: (stage) =>
      stage.onShared(async (clusters) => {
        const sides = await filledSides(clusters, () => stage.newKeys(10_000, valueBytes))
        return steadyTurns(stage, sides, steady)
      }),
  }
}

export function figure(key: string, value: (run: Run) => number): (run: Run) => Samples {
  return (run) => ({ [key]: { value: value(run), run } })
}

export const perSecond = (run: Run): number => run.perSecond
const p50 = (run: Run) => run.latencyMs.p50

export const putting = ({ keys }: Side): Workload => puts(keys)
const reading = ({ keys }: Side) => reads(keys, { isSerializable: false })

async function updating({ cluster, keys }: Side): Promise<Workload> {
  if (keys.mayBeNewer) {
    const stored = await (await cluster.leader()).client.list(keys.range)
    for (const [index, { value, modRevision }] of stored.entries()) {
      keys.acknowledge(value.readUInt32BE(), modRevision, index)
    }
  }
  return updates(keys)
}

const fullSpeedPuts = steadyScene(['P1', 'P2', 'P18'], {
  workload: putting,
  samples(run) {
    const bytes = run.diskBytes ?? sum(run.members.map(({ dirtiedBytes }) => dirtiedBytes))
    return {
      P1: { value: run.perSecond, run },
      P2: { value: run.cpuUsPerCall, run },
      P18: { value: bytes / run.acknowledged, run },
    }
  },
})

const peakPuts: Scene = {
  ...fullSpeedPuts,
  async run(stage) {
    const outcome = await fullSpeedPuts.run(stage)
    stage.peakPerSecond = spread(outcome.pairs.map((pair) => pair.at(-1)!['P1']!.value)).median
    return outcome
  },
}

const halfPeakPuts: Scene = {
  keys: ['P4'],
  estimateSeconds: turnsSeconds,
  run: (stage) =>
    stage.onShared(async (clusters) => {
      const sides = await filledSides(clusters, () => stage.newKeys())
      if (stage.peakPerSecond === undefined) {
        const samples = figure('peak', perSecond)
        const { pairs } = await steadyTurns(stage, sides.slice(-1), { workload: putting, samples })
        stage.peakPerSecond = spread(pairs.map(([only]) => only!['peak']!.value)).median
      }
      return steadyTurns(stage, sides, {
        workload: putting,
        load: { ...OPEN_LOOP, perSecond: stage.peakPerSecond / 2 },
        samples: figure('P4', (run) => run.latencyMs.p99),
      })
    }),
}

const overload: Scene = {
  keys: ['P20-etcd', 'P20-own'],
  estimateSeconds: (settings) =>
    turnsSeconds(settings) + 2 * settings.pairs * (2 * settings.seconds + 1.5),
  run: (stage) =>
    stage.onShared(async (clusters) =>
      steadyTurns(stage, await filledSides(clusters, () => stage.newKeys()), {
        workload: putting,
        async samples(peak, { cluster, keys }) {
          const run = await observe(cluster, {
            ...OPEN_LOOP,
            workload: puts(keys),
            perSecond: 3 * peak.perSecond,
            seconds: 2 * stage.settings.seconds,
            dropsWhenFull: true,
            mayFail: true,
          })
          const share = { value: (100 * run.perSecond) / peak.perSecond, run }
          return { 'P20-etcd': { value: run.perSecond, run }, 'P20-own': share }
        },
      }),
    ),
}

export const STEADY_SCENES: readonly Scene[] = [
  peakPuts,
  steadyScene(['P3'], { workload: putting, load: ONE_AT_A_TIME, samples: figure('P3', p50) }),
  halfPeakPuts,
  steadyScene(['P5'], { workload: reading, samples: figure('P5', perSecond) }),
  steadyScene(['P6'], { workload: reading, load: ONE_AT_A_TIME, samples: figure('P6', p50) }),
  steadyScene(['P7'], {
    workload: ({ keys }) => reads(keys, { isSerializable: true }),
    samples: figure('P7', perSecond),
  }),
  steadyScene(
    ['P8'],
    {
      workload: ({ keys }) => lists(keys),
      load: { connections: 1, inFlight: 1 },
      samples(run, { keys }) {
        const megabytes = (keys.count * (KEY_BYTES + keys.valueBytes)) / 2 ** 20
        return { P8: { value: run.perSecond * megabytes, run } }
      },
    },
    1024,
  ),
  steadyScene(['P9'], { workload: updating, samples: figure('P9', perSecond) }),
  overload,
]
