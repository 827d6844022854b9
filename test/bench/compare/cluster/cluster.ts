// Members of one system as processes on the loopback address: started, asked who leads, killed, started again, removed.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../support/free-ports.ts'
import { messageOf } from '../errors.ts'
import { Client, type Witness } from '../generator/client.ts'
import { sum } from '../statistics.ts'
import { processCounters } from './counters.ts'
import type { Ports, System } from './systems.ts'
import type { Workspace } from './workspace.ts'

const WAIT_MS_MAX = 120_000
const RETRY_MS = 5
const STOP_MS_MAX = 15_000
/** Members are quiet when together they take less than this part of a core for so long. */
const QUIET_CORES = 0.15
const QUIET_MS = 60
const QUIET_WAIT_MS_MAX = 5000

export interface ClusterOptions {
  readonly size?: number
  /** For each member, of whichever system. */
  readonly flags?: readonly string[]
}

export interface Member {
  readonly name: string
  readonly ports: Ports
  readonly client: Client
  readonly witness: Witness
}

export class Cluster {
  readonly system: System
  readonly members: readonly Member[]
  readonly directory: string
  readonly #workspace: Workspace
  readonly #flags: readonly string[]
  readonly #processes = new Map<Member, ChildProcess>()

  /** One for each system, on ports that differ. Starts nothing yet. */
  static async plan(
    workspace: Workspace,
    systems: readonly System[],
    options: ClusterOptions = {},
  ) {
    const { size = 3, flags = [] } = options
    const free = [...(await freePorts(3 * size * systems.length))]
    return systems.map((system) => {
      const members = Array.from({ length: size }, (_, i): Member => {
        const ports = { client: free.pop()!, peer: free.pop()!, api: free.pop()! }
        const client = new Client(ports.client)
        return { name: `n${i + 1}`, ports, client, witness: new Client(ports.client) }
      })
      return new Cluster({ workspace, system, members, flags })
    })
  }

  private constructor(parts: {
    workspace: Workspace
    system: System
    members: readonly Member[]
    flags: readonly string[]
  }) {
    this.system = parts.system
    this.members = parts.members
    this.directory = mkdtempSync(join(parts.workspace.directory, 'cluster-'))
    this.#workspace = parts.workspace
    this.#flags = parts.flags
  }

  /** Returns when all members serve. */
  async start(): Promise<void> {
    for (const member of this.members) this.launch(member)
    await this.serving()
  }

  async serving(): Promise<void> {
    const key = Buffer.from('ready')
    for (const { witness } of this.members) await this.retry(() => witness.get(key))
  }

  launch(member: Member): void {
    const clientUrl = `http://127.0.0.1:${member.ports.client}`
    const command = [
      ...this.system.command(member.ports),
      `--name=${member.name}`,
      `--data-dir=${join(this.directory, member.name)}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl(member)}`,
      `--initial-advertise-peer-urls=${peerUrl(member)}`,
      `--initial-cluster=${this.members.map((each) => `${each.name}=${peerUrl(each)}`).join(',')}`,
      `--initial-cluster-token=${basename(this.directory)}`,
      ...this.#flags,
    ]
    const log = openSync(this.#logPath(member), 'a')
    // No variable of the caller tunes one side: not ETCD_…, RAFTBASE_…, GOGC or NODE_OPTIONS.
    const env = this.system.environment
    const child = this.#workspace.spawn(command, { env, stdio: ['ignore', log, log] })
    closeSync(log)
    this.#processes.set(member, child)
  }

  /** The signal is sent before this returns its promise. */
  async stop(member: Member, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#processes.get(member)
    this.#processes.delete(member)
    member.client.close()
    member.witness.close()
    if (child === undefined || hasEnded(child)) return
    const deadline = setTimeout(() => child.kill('SIGKILL'), STOP_MS_MAX)
    child.kill(signal)
    await once(child, 'exit')
    clearTimeout(deadline)
  }

  async remove(signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
    await Promise.all(this.members.map((member) => this.stop(member, signal)))
    await rm(this.directory, { recursive: true, force: true })
  }

  pid(member: Member): number {
    this.#assertAlive()
    const pid = this.#processes.get(member)?.pid
    if (pid === undefined) throw new Error(`${member.name} of ${this.system.name} is not running`)
    return pid
  }

  /** The one member that says it leads, once all are in its term. */
  leader(): Promise<Member> {
    return this.retry(async () => {
      const statuses = await Promise.all(this.members.map(({ witness }) => witness.status()))
      const leader = this.members[statuses.findIndex(({ isLeader }) => isLeader)]
      if (leader !== undefined && statuses.every(({ term }) => term === statuses[0]!.term)) {
        return leader
      }
      throw new Error('the members agree on no leader')
    })
  }

  async follower(): Promise<Member> {
    const leader = await this.leader()
    return this.members.find((member) => member !== leader) ?? leader
  }

  /** Waits for what a load left to do, such as a snapshot: it belongs to that load, and must not slow the other side. */
  async quiet(): Promise<void> {
    const cpuUs = () =>
      sum(this.members.map((member) => processCounters(this.pid(member)).threadsCpuUs))
    for (let waitedMs = 0; waitedMs < QUIET_WAIT_MS_MAX; waitedMs += QUIET_MS) {
      const before = cpuUs()
      await sleep(QUIET_MS)
      if (cpuUs() - before < QUIET_CORES * QUIET_MS * 1000) return
    }
  }

  /** Tries until it succeeds, a member ends, or two minutes are over. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    const deadlineMs = performance.now() + WAIT_MS_MAX
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        this.#assertAlive()
        if (performance.now() > deadlineMs || this.#processes.size === 0) {
          throw new Error(`${this.system.name}: ${messageOf(error)}`, { cause: error })
        }
        await sleep(RETRY_MS)
      }
    }
  }

  #assertAlive(): void {
    for (const [member, child] of this.#processes) {
      if (!hasEnded(child)) continue
      const log = readFileSync(this.#logPath(member), 'utf8').slice(-2000)
      const end = child.exitCode ?? child.signalCode
      throw new Error(`${member.name} of ${this.system.name} ended (${end}):\n${log}`)
    }
  }

  #logPath(member: Member): string {
    return join(this.directory, `${member.name}.log`)
  }
}

function peerUrl(member: Member): string {
  return `http://127.0.0.1:${member.ports.peer}`
}

function hasEnded(child: ChildProcess): boolean {
  return child.exitCode !== null || child.signalCode !== null
}
