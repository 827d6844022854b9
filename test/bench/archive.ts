// Measures an encrypted archive in a directory: its lag, its cost to writers, and a large restore.
// The values are random, so compression does not flatter the figures. After `make bundle`:
//   node test/bench/archive.ts [lag|cost|restore]... --seconds=10 --pairs=6 --megabytes=1000
// With --nice, the archiver runs under nice(1).

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import type { BackupRestored } from '../../lib/contracts/backup-result.ts'
import { type Timeline, timelinesOf } from '../../member/src/server/archive/catalog.ts'
import { NODE_ENVIRONMENT } from '../../member/src/tools/cli/dev/members.ts'
import { eventually } from '../support/eventually.ts'
import { checkNoFailure } from './compare/cluster/checks.ts'
import { Cluster } from './compare/cluster/cluster.ts'
import { memoryOf, processCounters } from './compare/cluster/counters.ts'
import { drive, USUAL_LOAD } from './compare/cluster/drive.ts'
import { BUNDLED, raftbase, REPOSITORY } from './compare/cluster/systems.ts'
import { Workspace } from './compare/cluster/workspace.ts'
import { Keys } from './compare/generator/keys.ts'
import { Fields, revisionOf } from './compare/generator/protobuf.ts'
import { puts, type Workload } from './compare/generator/workloads.ts'
import { inTurn, spread, sum } from './compare/statistics.ts'
import { report } from './support.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '10' },
    pairs: { type: 'string', default: '6' },
    nice: { type: 'boolean' },
    megabytes: { type: 'string', default: '1000' },
  },
})
const [seconds, pairs, megabytes] = [whole('seconds'), whole('pairs'), whole('megabytes')]
const NOISE = randomBytes(32 * 2 ** 20)
const workspace = new Workspace().removeAtExit()
const keyFile = join(workspace.directory, 'key')
writeFileSync(keyFile, randomBytes(32).toString('hex'), { mode: 0o600 })

function whole(name: 'seconds' | 'pairs' | 'megabytes'): number {
  if (/^[1-9]\d*$/.test(values[name])) return Number(values[name])
  throw new Error(`--${name}=${values[name]} is not a whole number above zero`)
}

function randomPuts({ count = 10_000, valueBytes = 256 } = {}): Workload {
  const plain = puts(new Keys({ name: 'put', count, valueBytes }))
  const next = (retried?: number): number => {
    const stamp = plain.next(retried)
    const from = (stamp * valueBytes) % (NOISE.length - valueBytes)
    NOISE.copy(plain.request, plain.request.length - valueBytes, from)
    return stamp
  }
  return { ...plain, next }
}

async function write(
  cluster: Cluster,
  workload: Workload,
  length: { calls: number } | { seconds: number } | { seconds: number; perSecond: number },
) {
  const load = await drive([await cluster.leader()], { ...USUAL_LOAD, workload, ...length })
  checkNoFailure(load)
  return load
}

async function startCluster(size: number): Promise<Cluster> {
  const flags = [`--quota-backend-bytes=${2 ** 32}`]
  const cluster = await Cluster.plan(workspace, raftbase(), { size, flags })
  await cluster.start()
  await write(cluster, randomPuts(), { seconds: 1 })
  await compact(cluster)
  return cluster
}

async function compact(cluster: Cluster): Promise<void> {
  const { client } = await cluster.leader()
  await client.compact((await client.status()).revision)
  await cluster.quiet()
}

function locationOf(cluster: Cluster): string {
  return join(cluster.directory, 'archive')
}

function spawnCommand(cluster: Cluster, name: string, flags: readonly string[]) {
  const nice = values.nice === true ? ['nice'] : []
  const program = [...nice, process.execPath, '--expose-gc', join(REPOSITORY, BUNDLED)]
  const words = ['archive', name, locationOf(cluster), `--encryption-key-file=${keyFile}`]
  return workspace.spawn([...program, ...words, ...flags], {
    env: NODE_ENVIRONMENT,
    stdio: ['ignore', name === 'run' ? 'inherit' : 'pipe', 'inherit'],
  })
}

async function startArchiver(cluster: Cluster) {
  const endpoints = cluster.members.map(({ ports }) => `127.0.0.1:${ports.api}`).join(',')
  const child = spawnCommand(cluster, 'run', [`--endpoints=${endpoints}`])
  await archived(cluster)
  return { pid: child.pid!, stop: async () => child.kill('SIGKILL') && once(child, 'exit') }
}

/** Resolves once the archive has the cluster's revision. A gap would spoil every figure. */
async function archived(cluster: Cluster): Promise<Timeline> {
  const { revision } = await (await cluster.leader()).client.status()
  const location = locationOf(cluster)
  const probe = () => {
    if (!existsSync(location)) return false
    const names = readdirSync(location, { recursive: true, encoding: 'utf8' })
    const [timeline] = timelinesOf(names.map((name) => ({ name, sizeBytes: 0 })))
    if (timeline?.gaps[0] !== undefined) throw new Error('the archiver fell behind and left a gap')
    return (timeline?.windows[0]?.to.revision ?? 0) >= revision && timeline
  }
  return eventually(`revision ${revision} in the archive`, probe, { timeoutMs: 300_000 })
}

async function lag(): Promise<void> {
  const cluster = await startCluster(3)
  const archiver = await startArchiver(cluster)
  const acknowledged: { revision: number; atMs: number }[] = []
  const fields = new Fields()
  const check: Workload['check'] = (_stamp, bytes, start, end) => {
    acknowledged.push({ revision: revisionOf(fields.open(bytes, start, end)), atMs: Date.now() })
  }
  const load = await write(cluster, { ...randomPuts(), check }, { seconds, perSecond: 5000 })
  // A file's ctime is the time at which it was renamed into place.
  const files = (await archived(cluster)).files.map(({ name, revision }) => {
    return { revision, atMs: statSync(join(locationOf(cluster), name)).ctimeMs }
  })
  const { median, max } = spread(
    acknowledged.map((put) => files.find((file) => file.revision >= put.revision)!.atMs - put.atMs),
  )
  const what = `lag at ${Math.round(load.acknowledged / load.seconds)} puts/s`
  report({ what: `median ${what}`, value: median, goal: 1000, bound: 'most', unit: 'ms' })
  report({ what: `longest ${what}`, value: max, goal: 1000, bound: 'most', unit: 'ms' })
  await archiver.stop()
  await cluster.remove()
}

function cpuUsOf(pids: readonly number[]): number {
  return sum(pids.map((pid) => processCounters(pid).ticksCpuUs))
}

/** Returns puts per second. Each run has a new cluster, so that no side keeps a lucky one. */
async function peak(side: 'with' | 'without'): Promise<number> {
  const cluster = await startCluster(3)
  const archiver = side === 'with' ? await startArchiver(cluster) : undefined
  await write(cluster, randomPuts(), { seconds: seconds / 2 })
  const settle = () => Promise.all([cluster.quiet(), archiver && archived(cluster)])
  await settle()
  const groups = [cluster.members.map((one) => cluster.pid(one)), archiver ? [archiver.pid] : []]
  const before = groups.map(cpuUsOf)
  const load = await write(cluster, randomPuts(), { seconds })
  await settle()
  const [members, own] = groups.map((pids, i) =>
    ((cpuUsOf(pids) - before[i]!) / load.acknowledged).toFixed(1),
  )
  const perSecond = load.acknowledged / load.seconds
  const cost = archiver
    ? `, archiver ${own} us (${memoryOf(archiver.pid).residentMb.toFixed(0)} MB)`
    : ''
  console.log(
    `${side} an archiver: ${perSecond.toFixed(0)} puts/s; CPU a put: members ${members} us${cost}`,
  )
  await archiver?.stop()
  await cluster.remove()
  return perSecond
}

async function costToWriters(): Promise<void> {
  const losses: number[] = []
  for (let pair = 0; pair < pairs; pair++) {
    const rates = { with: 0, without: 0 }
    for (const side of inTurn(['with', 'without'] as const, pair)) rates[side] = await peak(side)
    losses.push(100 * (1 - rates.with / rates.without))
  }
  const { median, min, max } = spread(losses)
  const what = `lost peak throughput, median of pairs from ${min.toFixed(1)} to ${max.toFixed(1)}`
  report({ what, value: median, goal: 10, bound: 'most', unit: '%', digits: 1 })
}

/** The base has values of 1,000 bytes, and each key is changed once afterwards. */
async function restore(): Promise<void> {
  const count = megabytes * 1000
  const cluster = await startCluster(1)
  await write(cluster, randomPuts({ count, valueBytes: 1000 }), { calls: count })
  const archiver = await startArchiver(cluster)
  await write(cluster, randomPuts({ count }), { calls: count })
  const { bases, to } = (await archived(cluster)).windows[0]!
  await archiver.stop()
  await cluster.stop(cluster.members[0]!, 'SIGKILL')
  const fromMs = performance.now()
  const flags = [`--to=${to.revision}`, `--data-dir=${join(cluster.directory, 'restored')}`]
  const output = await text(spawnCommand(cluster, 'restore', [...flags, '--output=json']).stdout!)
  const value = (performance.now() - fromMs) / 1000
  if ((JSON.parse(output) as BackupRestored).source.revision !== to.revision)
    throw new Error(output)
  const what = `restore of ${megabytes} MB and ${to.revision - bases.at(-1)!.revision} changes`
  report({ what, value, goal: 20, bound: 'most', unit: 's', digits: 1 })
  await cluster.remove()
}

const PARTS = new Map(Object.entries({ lag, cost: costToWriters, restore }))
for (const name of positionals.length > 0 ? positionals : PARTS.keys()) {
  const part = PARTS.get(name)
  if (part === undefined) throw new Error(`there is no part '${name}': choose lag, cost or restore`)
  await part()
}
