// Measures an embedded member as its program sees it: puts and linearizable reads of 256 B, one at
// a time and concurrently, with one member and with three in one process. Run it with `node
// test/bench/embedded.ts [seconds]`.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type EmbeddedMember, startMember } from '../../member/src/sdk/index.ts'
import { freePorts } from '../support/free-ports.ts'
import { quantile, report } from './support.ts'

const SECONDS = Number(process.argv[2] ?? 3)
const MANY = 256
const VALUE = Buffer.alloc(256, 120)
const GOAL_MS = 1

type Call = (member: EmbeddedMember, number: number) => Promise<unknown>

const CALLS: readonly (readonly [string, Call])[] = [
  ['put', ({ kv }, number) => kv.put(`key-${number % 10_000}`, VALUE)],
  ['get', ({ kv }, number) => kv.get(`key-${number % 10_000}`)],
]

async function startAll(directory: string, count: number): Promise<readonly EmbeddedMember[]> {
  const ports = await freePorts(3 * count)
  const names = Array.from({ length: count }, (_, i) => `n${i + 1}`)
  const peerUrls = names.map((_, i) => `http://127.0.0.1:${ports[3 * i]}`)
  const initialCluster = Object.fromEntries(names.map((name, i) => [name, peerUrls[i]!]))
  return Promise.all(
    names.map((name, i) =>
      startMember({
        name,
        dataDir: join(directory, String(count), name),
        peerUrl: peerUrls[i],
        clientUrl: `http://127.0.0.1:${ports[3 * i + 1]}`,
        apiAddr: `127.0.0.1:${ports[3 * i + 2]}`,
        initialCluster,
      }),
    ),
  )
}

/** Returns the duration of each call in milliseconds, sorted. */
async function measure(member: EmbeddedMember, call: Call, inFlight: number): Promise<number[]> {
  const times: number[] = []
  const endMs = performance.now() + 1000 * SECONDS
  let number = 0
  const one = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const startMs = performance.now()
      await call(member, number++)
      times.push(performance.now() - startMs)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, one))
  return times.toSorted((a, b) => a - b)
}

const directory = await mkdtemp(join(tmpdir(), 'raftbase-bench-'))
console.log(`| members | call | one at a time, p50 | a second, ${MANY} at a time |`)
console.log('| --- | --- | --- | --- |')
try {
  for (const count of [1, 3]) {
    const members = await startAll(directory, count)
    const member = members[0]!
    for (const [name, call] of CALLS) {
      await measure(member, call, MANY)
      const alone = quantile(await measure(member, call, 1), 0.5)
      const many = (await measure(member, call, MANY)).length / SECONDS
      console.log(`| ${count} | ${name} | ${alone.toFixed(2)} ms | ${Math.round(many)} |`)
      if (count === 3 && name === 'put') {
        const what = 'put of 256 B from a program, three members inside it, p50, one in flight'
        report({ what, value: alone, goal: GOAL_MS, bound: 'most', unit: 'ms', digits: 2 })
      }
    }
    await Promise.all(members.map((one) => one.close()))
  }
} finally {
  await rm(directory, { recursive: true, force: true })
}
