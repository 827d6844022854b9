// What a store does about its past: the gap in writes while a gigabyte is snapshotted and compacted (P19), and the memory that
// minutes of history take under a steady load.

import {
  checkNoElection,
  checkNoFailure,
  checkRevision,
  currentStatuses,
} from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { type Memory, memoryOf } from '../cluster/counters.ts'
import { drive, observe } from '../cluster/observe.ts'
import { WrongResult } from '../errors.ts'
import type { Keys } from '../generator/keys.ts'
import { puts, reads } from '../generator/workloads.ts'
import { repeatPairs, type Samples, takeTurns } from '../turns.ts'
import { fill } from './fill.ts'
import { START_SECONDS } from './life.ts'
import { type Scene, startAll } from './scene.ts'
import { filledSides, type Side } from './steady.ts'

const LARGE_COUNT = 100_000
const LARGE_VALUE_BYTES = 10_000
/** raftbase writes a snapshot of its own once its log has grown by half the state. */
const OVERWRITTEN_PART = 0.55
/** etcd's file holds the state, the history and free pages: more than its default quota. */
const QUOTA = `--quota-backend-bytes=${8 * 2 ** 30}`
const LARGE_PUTS = { connections: 1, inFlight: 16 }

/** Returns the number of revisions that it has made. */
async function keepHouse({ cluster, keys }: Side): Promise<number> {
  const leader = await cluster.leader()
  const calls = Math.ceil(keys.count * OVERWRITTEN_PART)
  checkNoFailure(await drive([leader], { ...LARGE_PUTS, workload: puts(keys), calls }))
  const bytes = await leader.client.snapshot()
  if (bytes < keys.count * keys.valueBytes) {
    throw new WrongResult(`a snapshot of ${cluster.system.name} has only ${bytes} bytes`)
  }
  await leader.client.compact((await leader.client.status()).revision)
  return calls
}

async function longestGap(side: Side, probes: Keys): Promise<Samples> {
  const { cluster, keys } = side
  const witnesses = cluster.members.map(({ witness }) => witness)
  const leader = await cluster.leader()
  const before = await currentStatuses(witnesses)
  let isOver = false
  let lastMs = performance.now()
  let gapMs = 0
  const [written, run] = await Promise.all([
    keepHouse(side).finally(() => (isOver = true)),
    drive([leader], {
      connections: 1,
      inFlight: 4096,
      perSecond: 500,
      workload: puts(probes),
      until: () => isOver,
      onAcknowledged(_plannedMs, nowMs) {
        gapMs = Math.max(gapMs, nowMs - lastMs)
        lastMs = nowMs
      },
    }),
  ])
  await cluster.quiet()
  await cluster.serving()
  const after = await currentStatuses(witnesses)
  checkNoElection(before, after)
  checkNoFailure(run)
  checkRevision(after[0]!.revision - before[0]!.revision - written, run)
  for (const witness of witnesses)
    await Promise.all([keys, probes].map((of) => of.readBack(witness)))
  return { P19: { value: gapMs, run } }
}

const writeGaps: Scene = {
  keys: ['P19'],
  estimateSeconds: ({ pairs, scale }) => START_SECONDS + scale * (110 + 75 * pairs),
  run: (stage) =>
    stage.onFresh(stage.systems, { flags: [QUOTA] }, async (clusters) => {
      await startAll(clusters)
      const sides = await filledSides(clusters, () => stage.newKeys(LARGE_COUNT, LARGE_VALUE_BYTES))
      return takeTurns(sides, stage.settings.pairs, (side) => longestGap(side, stage.newKeys()))
    }),
}

const RETENTION_SECONDS = 300
/** Both systems compact once a retention, so history is longest just before the second time. */
const HISTORY_SECONDS = 2.2 * RETENTION_SECONDS
const LIGHT_LOAD = { connections: 1, inFlight: 1024, perSecond: 300 }

/** The most that any member holds, looked at every second. */
async function mostMemory(cluster: Cluster, keys: Keys, seconds: number): Promise<Samples> {
  await fill(cluster, keys, { singly: keys.count })
  const leader = await cluster.leader()
  const pids = cluster.members.map((member) => cluster.pid(member))
  let most: Memory = { residentMb: 0, anonymousMb: 0 }
  const onSend = (count: number) => {
    if (count % LIGHT_LOAD.perSecond !== 0) return
    most = [most, ...pids.map(memoryOf)].reduce((a, b) => (b.residentMb > a.residentMb ? b : a))
  }
  const reading = reads(keys, { isSerializable: false })
  const [run, read] = await Promise.all([
    observe(cluster, { ...LIGHT_LOAD, seconds, workload: puts(keys) }),
    drive([leader], { ...LIGHT_LOAD, seconds, workload: reading, onSend }),
  ])
  checkNoFailure(read)
  return { history: { value: most.residentMb, anonymousMb: most.anonymousMb, run } }
}

/** The load is light and long, so both systems run at the same time, and once. */
const history: Scene = {
  keys: ['history'],
  estimateSeconds: ({ scale }) => START_SECONDS + 3 + HISTORY_SECONDS * scale,
  run(stage) {
    const { scale } = stage.settings
    const flags = [`--auto-compaction-retention=${Math.ceil(RETENTION_SECONDS * scale)}s`]
    return repeatPairs(stage.systems, 1, (systems) =>
      stage.onFresh(systems, { flags }, async (clusters) => {
        await startAll(clusters)
        const seconds = HISTORY_SECONDS * scale
        return Promise.all(clusters.map((each) => mostMemory(each, stage.newKeys(5000), seconds)))
      }),
    )
  },
}

export const HOUSEKEEPING_SCENES: readonly Scene[] = [writeGaps, history]
