// Brings a store to a number of keys, each written once.

import { checkNoFailure } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { drive, USUAL_LOAD } from '../cluster/observe.ts'
import type { Keys } from '../generator/keys.ts'
import { batches, puts } from '../generator/workloads.ts'

const BATCH = 16
const BATCHES_IN_FLIGHT = 32

/**
 * Transactions are quicker, but etcd keeps its last thousands of entries in memory and replays them at a start. So where that
 * would count against it, the last `singly` keys come in single puts.
 */
export async function fill(cluster: Cluster, keys: Keys, options: { singly: number }) {
  const leader = await cluster.leader()
  const calls = Math.floor(Math.max(0, keys.count - options.singly) / BATCH)
  const workload = batches(keys, BATCH)
  checkNoFailure(
    await drive([leader], { ...USUAL_LOAD, inFlight: BATCHES_IN_FLIGHT, workload, calls }),
  )
  const rest = keys.count - calls * BATCH
  checkNoFailure(await drive([leader], { ...USUAL_LOAD, workload: puts(keys), calls: rest }))
  for (const { witness } of cluster.members) await keys.readBack(witness)
}

/** Of `fill` on both systems. */
export function fillSeconds(count: number, singly: number): number {
  return Math.min(count, singly) / 8000 + Math.max(0, count - singly) / 35_000
}
