// Measures the time from a signal to one of 30 instances until the others have started all of its
// share of 1,024 partitions. That instance has its own process, and the others share three. Run it
// with `node test/bench/partitions.ts [ttlSeconds] [rounds]`.

import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { PartitionPrograms } from '../system/faults/support/partition-programs.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { quantile, report } from './support.ts'

const TTL_SECONDS = Number(process.argv[2] ?? 10)
const ROUNDS = Number(process.argv[3] ?? 5)
const COUNT = 1024
const OTHERS = [10, 10, 9]
const SHARE = Math.floor(COUNT / 30)
const PATIENCE_MS = 60_000

async function until(isMet: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + PATIENCE_MS
  while (!isMet()) {
    if (performance.now() > deadlineMs) throw new Error('the partitions did not settle')
    await sleep(20)
  }
}

async function takeOver(others: readonly ChildProcess[], signal: NodeJS.Signals, round: number) {
  const held = (): number => new Set(others.flatMap((one) => programs.partitionsOf(one))).size
  const victim = programs.start()
  await until(() => programs.partitionsOf(victim).length === SHARE && held() === COUNT - SHARE)
  // The rounds are spread over the interval between two renewals of the lease.
  await sleep(300 + ((round / ROUNDS) * 1000 * TTL_SECONDS) / 3)
  programs.events.length = 0
  const sentMs = Date.now()
  victim.kill(signal)
  await until(() => held() === COUNT)
  const starts = programs.eventsOf('started')
  return { ms: Math.max(...starts.map(({ atMs }) => atMs)) - sentMs, moves: starts.length }
}

const cluster = await ProcessCluster.create(3)
const endpoints = cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
const programs = new PartitionPrograms({ endpoints, count: COUNT, ttlSeconds: TTL_SECONDS })
try {
  cluster.startAll()
  await cluster.agreedLeader()
  const others = OTHERS.map((clients) => programs.start(clients))
  await until(() =>
    others.every((one, i) => programs.partitionsOf(one).length >= SHARE * OTHERS[i]!),
  )
  for (const [signal, goal] of [
    ['SIGTERM', 200],
    ['SIGKILL', 3000],
  ] as const) {
    const results = []
    for (let round = 0; round < ROUNDS; round++) results.push(await takeOver(others, signal, round))
    const times = results.map(({ ms }) => ms).toSorted((a, b) => a - b)
    const what = `median takeover after ${signal} with ttlSeconds ${TTL_SECONDS}`
    report({ what, value: quantile(times, 0.5), goal, bound: 'most', unit: 'ms' })
    console.log(
      `  times: ${times.join(', ')}; moves: ${results.map(({ moves }) => moves).join(', ')}`,
    )
  }
} finally {
  await programs.killAll()
  await cluster.destroy()
}
