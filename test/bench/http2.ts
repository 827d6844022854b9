// Compares our HTTP/2 with node:http2 by the CPU time that a member spends on a gRPC call:
// `node test/bench/http2.ts`. Two single-member clusters differ only in `-client-http2` and take
// turns under the same load. The figures include the whole call, not only its transport.

import {
  encodePutRequest,
  encodeRangeRequest,
  newPutRequest,
  newRangeRequest,
} from '../../member/src/wire/kv.gen.ts'
import { GrpcClient } from '../system/etcd-api/support/grpc-client.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { cpuUsBetween, processCounters } from './compare/cluster/counters.ts'
import { inTurn } from './compare/statistics.ts'

const PAIRS = 5
const CALLS = 20_000
const IN_FLIGHT = 64

const key = Buffer.alloc(32, 'k')
const REQUESTS = {
  Put: encodePutRequest(newPutRequest({ key, value: Buffer.alloc(256, 'v') })),
  Range: encodeRangeRequest(newRangeRequest({ key })),
}

async function cpuUsPerCall(
  cluster: ProcessCluster,
  method: keyof typeof REQUESTS,
): Promise<number> {
  const { clientPort, child } = cluster.members[0]!
  const client = new GrpcClient(`http://127.0.0.1:${clientPort}`)
  const before = processCounters(child!.pid!)
  let left = CALLS
  const call = async (): Promise<void> => {
    while (left-- > 0) {
      const { code, message } = await client.ask(`/etcdserverpb.KV/${method}`, REQUESTS[method])
      if (code !== 0) throw new Error(`${method} failed: ${message}`)
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, call))
  client.close()
  return cpuUsBetween(before, processCounters(child!.pid!)) / CALLS
}

function medianAndRange(values: readonly number[]): string {
  const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(1))
  return `${sorted[sorted.length >> 1]} (${sorted[0]} to ${sorted.at(-1)})`
}

const SIDES = ['own', 'node'] as const
const clusters = {
  own: await ProcessCluster.create(1, ['-client-http2=own']),
  node: await ProcessCluster.create(1, ['-client-http2=node']),
}
try {
  for (const side of SIDES) clusters[side].startAll()
  for (const side of SIDES) await clusters[side].agreedLeader()
  console.log('| Call | ours, us | node:http2, us | ratio |\n| --- | --- | --- | --- |')
  for (const method of ['Put', 'Range'] as const) {
    // The first round warms up the compiler and is not counted.
    for (const side of SIDES) await cpuUsPerCall(clusters[side], method)
    const us = { own: [] as number[], node: [] as number[] }
    for (let pair = 0; pair < PAIRS; pair++) {
      for (const side of inTurn(SIDES, pair))
        us[side].push(await cpuUsPerCall(clusters[side], method))
    }
    const ratios = us.node.map((value, pair) => value / us.own[pair]!)
    console.log(`| ${method} | ${[us.own, us.node, ratios].map(medianAndRange).join(' | ')} |`)
  }
} finally {
  for (const side of SIDES) await clusters[side].destroy()
}
