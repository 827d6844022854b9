// Measures three members that hold 4 GiB each. The systems run one after the other, because
// raftbase's memory would push etcd's file out of the page cache. Each takes one long load, because
// snapshots are rare at this size and the median of short runs would hide their cost.

import type { Cluster, Member } from '../cluster/cluster.ts'
import { drive, fill, USUAL_LOAD } from '../cluster/drive.ts'
import { spanSnapshots } from '../cluster/snapshot-span.ts'
import { Keys } from '../generator/keys.ts'
import { puts } from '../generator/workloads.ts'
import type { Sample } from '../results.ts'
import type { Bench, Measure } from './bench.ts'
import { meanMemory, timeRestart } from './lifecycle.ts'

const KEY_COUNT = 2 ** 20
const VALUE_BYTES = 4096
const RESTARTS_MAX = 3

async function overwrite(bench: Bench, cluster: Cluster, keys: Keys): Promise<Sample> {
  const seconds = bench.settings.pairs * bench.settings.seconds
  let gapMs = 0
  const load = (leader: Member) => {
    let acknowledgedMs = performance.now()
    return drive([leader], {
      ...USUAL_LOAD,
      workload: puts(keys),
      ...spanSnapshots(cluster, leader, seconds),
      onAcknowledged(_plannedMs, nowMs) {
        gapMs = Math.max(gapMs, nowMs - acknowledgedMs)
        acknowledgedMs = nowMs
      },
    })
  }
  const run = await bench.observe(cluster, { writes: [keys], load })
  return { values: { perSecond: run.perSecond, gapMs, ...meanMemory(run.members) }, run }
}

async function measureCluster(bench: Bench, cluster: Cluster): Promise<Sample[]> {
  const { turns, settings } = bench
  const keys = new Keys({ name: 'large', count: bench.scaled(KEY_COUNT), valueBytes: VALUE_BYTES })
  await cluster.start()
  await fill(cluster, keys)
  await cluster.quiet()
  const samples = [await turns.repeatIfSpoiled(cluster, () => overwrite(bench, cluster, keys))]
  for (let i = 0; i < Math.min(settings.pairs, RESTARTS_MAX); i++) {
    const restartMs = await turns.repeatIfSpoiled(cluster, () => timeRestart(cluster, keys))
    console.log(`  ${cluster.system.name} restarted in ${restartMs.toFixed(0)} ms`)
    samples.push({ values: { restartMs } })
  }
  return samples
}

export const LARGE_STORE: Measure = {
  name: 'large-store',
  minutes: 20,
  figures: {
    perSecond: { title: '4 GiB of state, puts of 4 KiB', unit: '/s' },
    gapMs: { title: '4 GiB of state, longest gap in writes', unit: 'ms' },
    restartMs: { title: '4 GiB of state, restart of a follower', unit: 'ms' },
    residentMb: { title: '4 GiB of state, resident memory', unit: 'MiB' },
    anonymousMb: { title: '4 GiB of state, anonymous memory', unit: 'MiB' },
  },
  async run(bench) {
    const samples: Sample[][] = []
    for (const system of bench.systems) {
      const run = () => bench.withOnlyCluster(system, (cluster) => measureCluster(bench, cluster))
      samples.push(await bench.turns.repeatIfSpoiled({ system }, run))
    }
    return samples
  },
}
