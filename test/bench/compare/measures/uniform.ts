// Measures loads of one kind of request: peak throughput, and the latency of one put at a time.

import type { Cluster } from '../cluster/cluster.ts'
import { drive, fill, USUAL_LOAD } from '../cluster/drive.ts'
import { spanSnapshots } from '../cluster/snapshot-span.ts'
import { Keys } from '../generator/keys.ts'
import { puts, reads, updates, type Workload } from '../generator/workloads.ts'
import type { Bench, Measure } from './bench.ts'

const KEY_COUNT = 10_000
const ONE_AT_A_TIME = { connections: 1, inFlight: 1, perSecond: 250 }
const LONE_PUT_WARM_UP_SECONDS = 60

interface Throughput {
  readonly name: string
  readonly title: string
  readonly workload?: (keys: Keys) => Workload
  readonly count?: number
  readonly valueBytes?: number
  readonly inFlight?: number
  readonly hasTls?: boolean
  readonly needsNewClusters?: boolean
}

/** Fills and warms up a cluster, and returns a side that takes samples from it. */
async function prepare(bench: Bench, cluster: Cluster, options: Throughput) {
  const { workload: workloadOf = puts, inFlight = USUAL_LOAD.inFlight } = options
  const keys = new Keys({ count: KEY_COUNT, ...options })
  const loadFor = (seconds: number) => ({
    ...USUAL_LOAD,
    inFlight,
    seconds,
    workload: workloadOf(keys),
  })
  await fill(cluster, keys)
  await drive([await cluster.leader()], loadFor(bench.warmUpSeconds))
  const sample = async () => {
    // Transactions need every key's revision, which is unknown after a failed write.
    if (keys.mayBeNewer) await fill(cluster, keys)
    const load = loadFor(bench.settings.seconds)
    const writes = load.workload.writes ?? []
    const run = await bench.observe(cluster, {
      writes,
      load(leader) {
        const span = writes.length > 0 ? spanSnapshots(cluster, leader, load.seconds) : {}
        return drive([leader], { ...load, ...span })
      },
    })
    return { values: { perSecond: run.perSecond }, run }
  }
  return { system: cluster.system, sample }
}

function throughput(options: Throughput): Measure {
  const { name, title, needsNewClusters = false } = options
  return {
    name,
    minutes: needsNewClusters ? 5 : 4,
    figures: { perSecond: { title, unit: '/s' } },
    async run(bench) {
      if (needsNewClusters) {
        return bench.alternateOnNewClusters(async (cluster) => {
          await cluster.start()
          return (await prepare(bench, cluster, options)).sample()
        })
      }
      const sides = await bench.startSides(options, (cluster) => prepare(bench, cluster, options))
      return bench.alternate(sides, (side) => side.sample())
    },
  }
}

const SMALL_VALUES: readonly Throughput[] = [
  { name: 'puts', title: 'Puts of 256 B' },
  { name: 'txns', title: 'Transactions of 256 B', workload: updates },
  { name: 'reads', title: 'Linearizable reads of 256 B', workload: reads },
]

function withTls(plain: Throughput): Throughput {
  return { ...plain, name: `${plain.name}-tls`, title: `${plain.title}, mutual TLS`, hasTls: true }
}

export const THROUGHPUTS: readonly Measure[] = [
  ...SMALL_VALUES,
  ...SMALL_VALUES.map(withTls),
  { name: 'puts-4k', title: 'Puts of 4 KiB', valueBytes: 4096 },
  { name: 'puts-64k', title: 'Puts of 64 KiB', valueBytes: 65_536, count: 1000, inFlight: 64 },
  // Each etcd member keeps 5,000 entries in memory, which over several runs would exhaust the machine.
  {
    name: 'puts-1m',
    title: 'Puts of 1 MiB',
    valueBytes: 2 ** 20,
    count: 64,
    inFlight: 16,
    needsNewClusters: true,
  },
].map(throughput)

export const LONE_PUT: Measure = {
  name: 'lone-put',
  minutes: 5,
  figures: {
    p50: { title: 'One put at a time, p50', unit: 'ms' },
    p99: { title: 'One put at a time, p99', unit: 'ms' },
  },
  async run(bench) {
    const sides = await bench.startSides({}, async (cluster) => {
      return { system: cluster.system, cluster, keys: new Keys({ name: 'lone', count: KEY_COUNT }) }
    })
    // The load is light, so both sides warm up together. With a single slot, each loop would block the other between calls.
    const warmUp = {
      ...ONE_AT_A_TIME,
      inFlight: 2,
      seconds: bench.scaled(LONE_PUT_WARM_UP_SECONDS),
    }
    await Promise.all(
      sides.map(async ({ cluster, keys }) =>
        drive([await cluster.leader()], { ...warmUp, workload: puts(keys) }),
      ),
    )
    return bench.alternate(sides, async ({ cluster, keys }) => {
      const load = { ...ONE_AT_A_TIME, seconds: bench.settings.seconds, workload: puts(keys) }
      const run = await bench.observe(cluster, {
        writes: [keys],
        load: (leader) => drive([leader], load),
      })
      return { values: { p50: run.latencyMs.p50, p99: run.latencyMs.p99 }, run }
    })
  },
}
