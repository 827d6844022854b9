// Times every pair of calls, each arriving 500 times a second at three members. It divides the
// median latency on shared keys by that of the slower call on unrelated keys. Run it with
// `node test/bench/call-pairs.ts [milliseconds for each measurement] [group] [call]`. The group is
// `kv` by default, or one of GROUPS. With a call, only its pairs are timed.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../member/src/sdk/connect.ts'
import { type Call, type Calls, GROUPS, keyCalls, pairsOf } from '../support/call-pairs.ts'
import { ProcessCluster } from '../support/process-cluster.ts'

const DURATION_MS = Number(process.argv[2] ?? 700)
const [GROUP = 'kv', ONLY] = process.argv.slice(3)
const PREFIXES = 50
const RATIO_MAX = 3

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!
}

/** One call is due each millisecond. Returns the median latency of the slower kind. */
async function measure(pair: readonly Call[], prefixCount: number): Promise<number> {
  const latencies: number[][] = [[], []]
  const made: Promise<unknown>[] = []
  const startMs = performance.now()
  for (let i = 0; i < DURATION_MS; i++) {
    while (performance.now() < startMs + i) await sleep(1)
    const prefix = `${i % prefixCount}/`
    const madeMs = performance.now()
    made.push(
      pair[i % 2]!(`${prefix}key`, prefix).then(() =>
        latencies[i % 2]!.push(performance.now() - madeMs),
      ),
    )
  }
  await Promise.all(made)
  return Math.max(...latencies.map(medianOf))
}

const groups = new Map(Object.entries({ kv: keyCalls, ...GROUPS }))
const callsOf = groups.get(GROUP)
if (callsOf === undefined) throw new Error(`the group must be one of ${[...groups.keys()].join()}`)
const cluster = await ProcessCluster.create(3)
try {
  cluster.startAll()
  await cluster.agreedLeader()
  await using client = connect({
    endpoints: cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`),
  })
  const calls: Calls = callsOf(client)
  // This warms up the compilers.
  for (const call of Object.values(calls)) await measure([keyCalls(client).put, call], PREFIXES)
  const ratios: number[] = []
  for (const names of pairsOf(calls)) {
    if (ONLY !== undefined && !names.includes(ONLY)) continue
    const pair = names.map((name) => calls[name]!)
    await Promise.all(Array.from({ length: PREFIXES }, (_, i) => client.kv.put(`${i}/key`, 1)))
    const unrelatedMs = await measure(pair, PREFIXES)
    const sharedMs = await measure(pair, 1)
    ratios.push(sharedMs / unrelatedMs)
    const figures = `${sharedMs.toFixed(1)} ms shared, ${unrelatedMs.toFixed(1)} ms unrelated`
    console.log(`${ratios.at(-1)!.toFixed(2)}  ${names.join(' and ')}: ${figures}`)
  }
  const worst = Math.max(...ratios).toFixed(2)
  console.log(
    `median ratio ${medianOf(ratios).toFixed(2)}, worst ${worst} (goal: at most ${RATIO_MAX})`,
  )
} finally {
  await cluster.destroy()
}
