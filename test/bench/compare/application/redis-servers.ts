// Finds redis-server, and starts it alone with its defaults or as a durable primary with replicas.

import { type ChildProcess, execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { freePorts } from '../../../support/free-ports.ts'
import { findProgram } from '../cluster/systems.ts'
import type { Bench, ServerProgram } from '../measures/bench.ts'

const START_MS_MAX = 60_000
const POLL_MS = 50
const REPLICAS = 2
/** The log replaces the periodic dumps. The last flag only shortens the start. */
const DURABLE = [
  ['--appendonly', 'yes'],
  ['--appendfsync', 'always'],
  ['--save', ''],
  ['--repl-diskless-sync-delay', '0'],
].flat()

/** Returns the program that REDIS_SERVER names, or else the one on the PATH, if there is one. */
export function findRedis(environment: NodeJS.ProcessEnv): ServerProgram | undefined {
  const program = findProgram(environment, { name: 'redis-server', variable: 'REDIS_SERVER' })
  if (program === undefined) return undefined
  const output = execFileSync(program, ['--version'], { encoding: 'utf8', timeout: 30_000 })
  const version = /^Redis server v=(\S+)/.exec(output)?.[1]
  if (version !== undefined && version.localeCompare('7.2', 'en', { numeric: true }) >= 0)
    return { program, version }
  throw new Error(
    `${program} is not Redis 7.2 or later, which has WAITAOF: set REDIS_SERVER to such a binary`,
  )
}

/** Returns the primary's port, once every replica fsyncs its writes. */
export async function startRedis(
  bench: Bench,
  { program, isDurable }: { program: string; isDurable: boolean },
): Promise<{ port: number; servers: readonly ChildProcess[] }> {
  const ports = await freePorts(isDurable ? 1 + REPLICAS : 1)
  const primary = ports[0]!
  const servers: ChildProcess[] = []
  for (const port of ports) {
    const directory = mkdtempSync(join(bench.workspace.directory, 'redis-'))
    const log = join(directory, 'log')
    const place = ['--bind', '127.0.0.1', '--port', `${port}`, '--dir', directory]
    const role = port === primary ? [] : ['--replicaof', '127.0.0.1', `${primary}`]
    const command = [program, ...place, '--logfile', log, ...(isDurable ? DURABLE : []), ...role]
    const server = bench.spawn(command, { env: {}, stdio: ['ignore', 'ignore', 'inherit'] })
    servers.push(server)
    await untilLogged(server, log)
  }
  if (isDurable) await untilReplicated(primary)
  return { port: primary, servers }
}

export async function untilLogged(server: ChildProcess, log: string): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const text = readFileSync(log, { encoding: 'utf8', flag: 'a+' })
    if (/ready to accept connections/i.test(text)) return
    if (server.exitCode !== null || waitedMs > START_MS_MAX)
      throw new Error(`${server.spawnfile} did not start:\n${text.slice(-2000)}`)
    await sleep(POLL_MS)
  }
}

async function untilReplicated(port: number): Promise<void> {
  const client = new Redis({ host: '127.0.0.1', port })
  try {
    // A write from before a replica has connected would not need its fsync.
    await client.wait(REPLICAS, START_MS_MAX)
    await client.set('ready', '')
    const [, replicas] = (await client.call('waitaof', 1, REPLICAS, START_MS_MAX)) as number[]
    if (replicas !== REPLICAS)
      throw new Error(`only ${replicas} replicas of Redis fsync its writes`)
  } finally {
    client.disconnect()
  }
}
