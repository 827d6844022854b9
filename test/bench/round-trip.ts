// Measures a backup and restore as a user does them. A member under continuous writes serves 1 GB
// over HTTP to `raftbase snapshot save`, followed by `snapshot verify`, `snapshot restore` and the
// start of the restored member. It prints how long each step takes, and how the save affected the
// member's writes and event loop. Run it with `node test/bench/round-trip.ts [megabytes]`.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import type { AddressInfo } from 'node:net'
import { systemClock, systemTimers } from '../../lib/clock.ts'
import { createLogger } from '../../lib/telemetry/logger.ts'
import { Registry } from '../../lib/telemetry/metrics.ts'
import { admissionLimits } from '../../member/src/config/limits.ts'
import { Admission } from '../../member/src/store/node/requests/admission.ts'
import { Keys } from '../../member/src/store/node/requests/keys.ts'
import { createRestApp } from '../../member/src/server/rest/app.ts'
import { ByteBudget } from '../../member/src/net/budget/byte-budget.ts'
import { MemberCluster } from '../support/member-cluster.ts'
import { freePorts } from '../support/process-cluster.ts'
import { Observation, ROW_HEADINGS } from './observation.ts'
import { report } from './support.ts'

const VALUE_BYTES = 1000
const GOAL_MEGABYTES = Number(process.argv[2] ?? 1000)
const IN_FLIGHT = 64
/**
 * Few writers leave the machine capacity for the save. Only the gaps between writes are compared.
 */
const PACED_IN_FLIGHT = 4
const LAUNCHER = join(import.meta.dirname, '../../member/raftbase.js')
const value = new Uint8Array(VALUE_BYTES).fill(120)

const cluster = await MemberCluster.onDisk({ count: 1 })
const member = await cluster.startAll()
const admission = new Admission({
  limits: admissionLimits(1000),
  clock: systemClock,
  timers: systemTimers,
  read: () => Promise.resolve(),
})
const app = createRestApp({
  budget: new ByteBudget(),
  node: Object.assign(member, {
    keys: new Keys(() => member),
    serving: member,
    mustServe: () => member,
  }),
  admission,
  log: createLogger({ level: 'silent' }),
  metrics: new Registry(),
})
await app.listen({ host: '127.0.0.1', port: 0 })
const endpoint = `http://127.0.0.1:${(app.server.address() as AddressInfo).port}`
const encoder = new TextEncoder()
let next = 0
let observation = new Observation()

async function write(signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const key = encoder.encode(`key-${String(next++).padStart(28, '0')}`)
    await member.put({ key, value }, { timeoutMs: 30_000 })
    observation.acknowledged()
  }
}

/** Writes until `done` resolves. */
async function writing<T>(inFlight: number, done: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const stop = new AbortController()
  const writers = Array.from({ length: inFlight }, () => write(stop.signal))
  const result = await done(stop.signal)
  stop.abort()
  await Promise.all(writers)
  return result
}

/** Runs a command that must succeed, and returns its duration in milliseconds. */
async function timed(...argv: string[]): Promise<number> {
  const startMs = performance.now()
  const child = spawn(process.execPath, [LAUNCHER, ...argv], {
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  const [code] = (await once(child, 'exit')) as [number]
  if (code !== 0) throw new Error(`${argv.join(' ')}: exit code ${code}`)
  return performance.now() - startMs
}

const wait = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))
const rows: string[] = []
await writing(IN_FLIGHT, async () => {
  while (member.status().stateBytes < GOAL_MEGABYTES * 1e6) await wait(10)
})
while (member.isSavingSnapshot) await wait(10)
const file = join(cluster.platform.directory, 'state.snap')
const saveMs = await writing(PACED_IN_FLIGHT, async () => {
  observation.end()
  observation = new Observation()
  await wait(5000)
  observation.end()
  rows.push(observation.row('nothing else'))
  observation = new Observation()
  const ms = await timed('snapshot', 'save', file, '--endpoints', endpoint)
  observation.end()
  rows.push(observation.row('snapshot save'))
  return ms
})
const { keyCount } = member.status()
await app.close()
const megabytes = Math.round((await stat(file)).size / 1e6)
const verifyMs = await timed('snapshot', 'verify', file)
const [peer, api, client] = await freePorts(3)
const at = [
  '-name=r1',
  `-data-dir=${join(cluster.platform.directory, 'r1')}`,
  '-initial-cluster-token=bench',
]
const advertised = `-initial-advertise-peer-urls=http://127.0.0.1:${peer}`
const restoreMs = await timed('snapshot', 'restore', file, ...at, advertised)
const startMs = performance.now()
const listens = [`-client-url=http://127.0.0.1:${client}`, `-api-addr=127.0.0.1:${api}`]
const flags = [...at, ...listens, `-peer-url=http://127.0.0.1:${peer}`]
const restored = spawn(process.execPath, [LAUNCHER, ...flags], { stdio: 'ignore' })
const read = `http://127.0.0.1:${api}/v1/kv/key-${'0'.repeat(28)}`
while ((await fetch(read).catch(() => undefined))?.status !== 200) await wait(5)
const firstReadMs = performance.now() - startMs
restored.kill('SIGKILL')
await once(restored, 'exit')

console.log(`| ${PACED_IN_FLIGHT} writes of ${VALUE_BYTES} B in flight ${ROW_HEADINGS}`)
for (const row of rows) console.log(row)
console.log(`a file of ${megabytes} MB with ${keyCount} keys or a few less:`)
for (const [what, ms] of [
  ['snapshot save', saveMs],
  ['snapshot verify', verifyMs],
  ['snapshot restore', restoreMs],
  ['start of the restored member to its first linearizable read', firstReadMs],
] as const) {
  console.log(`  ${what}: ${(ms / 1000).toFixed(1)} s, ${Math.round(megabytes / (ms / 1000))} MB/s`)
}
report({
  what: `longest turn of the event loop while ${megabytes} MB were handed out, CPU time`,
  value: observation.longestTurnMs,
  goal: 50,
  bound: 'most',
  unit: 'ms',
  digits: 1,
})
await cluster.destroy()
