// Connects the generator to the members of a cluster, to run a load or to fill the store.

import { GrpcConnection } from '../generator/grpc-connection.ts'
import type { Keys } from '../generator/keys.ts'
import { type LoadOptions, type LoadResult, runLoad } from '../generator/load.ts'
import { batches, puts } from '../generator/workloads.ts'
import { checkNoFailure } from './checks.ts'
import type { Cluster, Member } from './cluster.ts'

export const USUAL_LOAD = { connections: 4, inFlight: 256 } as const

const FILL_BATCH = 16
const FILL_BYTES_IN_FLIGHT = 4 * 2 ** 20
/** etcd keeps its latest entries in memory and replays them at a start, so large ones would count against it. */
const FILL_SINGLE_PUTS = 10_000

export interface DriveOptions extends Omit<LoadOptions, 'channels'> {
  readonly connections: number
}

/** Runs a load on new connections, which are spread over the given members. */
export async function drive(
  members: readonly Member[],
  options: DriveOptions,
): Promise<LoadResult> {
  const channels = Array.from(
    { length: options.connections },
    (_, i) => new GrpcConnection(members[i % members.length]!.endpoint),
  )
  try {
    return await runLoad({ ...options, channels })
  } finally {
    for (const channel of channels) channel.close()
  }
}

/** Writes every key once: in transactions for speed, and the last ones in single puts. */
export async function fill(cluster: Cluster, keys: Keys): Promise<void> {
  const batchCount = Math.floor(Math.max(0, keys.count - FILL_SINGLE_PUTS) / FILL_BATCH)
  for (const { workload, calls } of [
    { workload: batches(keys, FILL_BATCH), calls: batchCount },
    { workload: puts(keys), calls: keys.count - batchCount * FILL_BATCH },
  ]) {
    const inFlight = Math.min(
      USUAL_LOAD.inFlight,
      Math.ceil(FILL_BYTES_IN_FLIGHT / workload.request.length),
    )
    checkNoFailure(
      await drive([await cluster.leader()], { ...USUAL_LOAD, inFlight, workload, calls }),
    )
  }
  keys.mayBeNewer = false
}
