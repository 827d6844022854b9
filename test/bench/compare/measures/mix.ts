// Measures a synthetic mix of the requests that Kubernetes sends, over mutual TLS and through all
// members: updates of Leases and larger objects, reads, pages of a list, and 500 watchers.

import { checkNoFailure } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { drive, fill } from '../cluster/drive.ts'
import { acknowledgedWrites } from '../cluster/observe.ts'
import { spanSnapshots } from '../cluster/snapshot-span.ts'
import type { KeyRange } from '../generator/client.ts'
import { Keys } from '../generator/keys.ts'
import { Watchers } from '../generator/watchers.ts'
import { mixed, pages, reads, updates, type Workload } from '../generator/workloads.ts'
import type { Bench, Measure } from './bench.ts'

/** The weights are calls out of 500. Reads and lists go to the first kind. */
const KINDS = [
  { name: 'pods', count: 2500, valueBytes: 4096, weight: 75 },
  { name: 'leases', count: 2000, valueBytes: 500, weight: 225 },
  { name: 'endpoints', count: 2000, valueBytes: 2048, weight: 60 },
  { name: 'nodes', count: 500, valueBytes: 20_480, weight: 15 },
]
const READ_WEIGHT = 124
const PAGE_WEIGHT = 1
const PAGE_LIMIT = 500
/** Each kind has one watcher of all its keys and one per slice, so a write causes two events. */
const SLICES = 124
const EVENTS_PER_WRITE = 2
const OPEN_LOOP_IN_FLIGHT = 2048

interface Pace {
  readonly seconds: number
  readonly perSecond?: number
  readonly inFlight?: number
  readonly until?: () => boolean
}

function workloadOf(keySets: readonly Keys[]): Workload {
  return mixed([
    ...keySets.map((keys, i) => ({ workload: updates(keys), weight: KINDS[i]!.weight })),
    { workload: reads(keySets[0]!), weight: READ_WEIGHT },
    { workload: pages(keySets[0]!, PAGE_LIMIT), weight: PAGE_WEIGHT },
  ])
}

function watchedRanges(keys: Keys): readonly KeyRange[] {
  const bound = (slice: number) => keys.key(Math.floor((slice * keys.count) / SLICES))
  const slices = Array.from({ length: SLICES }, (_, i) => ({ key: bound(i), end: bound(i + 1) }))
  return [{ key: bound(0), end: bound(SLICES) }, ...slices]
}

/** The load's duration includes the wait for its last watch event. */
async function watchedLoad(cluster: Cluster, keySets: readonly Keys[], pace: Pace) {
  const watchers = new Watchers(cluster.members.map(({ endpoint }) => endpoint))
  try {
    // A member that is still applying earlier writes would report them to the new watchers.
    await cluster.serving()
    await watchers.open(keySets.flatMap(watchedRanges))
    const writesBefore = acknowledgedWrites(keySets)
    const workload = workloadOf(keySets)
    const startMs = performance.now()
    const load = await drive(cluster.members, { connections: 3, inFlight: 256, ...pace, workload })
    checkNoFailure(load)
    await watchers.delivered(EVENTS_PER_WRITE * (acknowledgedWrites(keySets) - writesBefore))
    return { ...load, seconds: (performance.now() - startMs) / 1000 }
  } finally {
    watchers.close()
  }
}

function startSides(bench: Bench) {
  return bench.startSides({ hasTls: true }, async (cluster) => {
    const keySets = KINDS.map((kind) => new Keys(kind))
    for (const keys of keySets) await fill(cluster, keys)
    await watchedLoad(cluster, keySets, { seconds: bench.warmUpSeconds })
    const run = async (pace: Pace) => {
      for (const keys of keySets) if (keys.mayBeNewer) await fill(cluster, keys)
      return bench.observe(cluster, {
        writes: keySets,
        load: (leader) =>
          watchedLoad(cluster, keySets, {
            ...pace,
            ...spanSnapshots(cluster, leader, pace.seconds),
          }),
      })
    }
    return { system: cluster.system, run }
  })
}

export const MIX: Measure = {
  name: 'mix',
  minutes: 4,
  figures: { perSecond: { title: 'Kubernetes mix, requests', unit: '/s' } },
  async run(bench) {
    return bench.alternate(await startSides(bench), async (side) => {
      const run = await side.run({ seconds: bench.settings.seconds })
      return { values: { perSecond: run.perSecond }, run }
    })
  },
}

export const MIX_LATENCY: Measure = {
  name: 'mix-latency',
  minutes: 4,
  figures: { p99: { title: "Kubernetes mix, p99 at half of etcd's peak", unit: 'ms' } },
  async run(bench) {
    const { seconds } = bench.settings
    const sides = await startSides(bench)
    const reference = sides.at(-1)!
    const peak = await bench.turns.repeatIfSpoiled(reference, () => reference.run({ seconds }))
    const pace = { seconds, perSecond: peak.perSecond / 2, inFlight: OPEN_LOOP_IN_FLIGHT }
    return bench.alternate(sides, async (side) => {
      const run = await side.run(pace)
      return { values: { p99: run.latencyMs.p99 }, run }
    })
  },
}
