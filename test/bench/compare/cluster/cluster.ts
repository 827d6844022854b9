// Runs the members of one system as processes on loopback. It starts, kills, restarts and removes
// them, and finds the leader.

import type { ChildProcess } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../../../support/free-ports.ts'
import { messageOf } from '../errors.ts'
import { Client } from '../generator/client.ts'
import type { Endpoint } from '../generator/grpc-connection.ts'
import { quiet } from './counters.ts'
import { type Credentials, tlsFlags, writeCredentials } from './credentials.ts'
import type { Ports, System } from './systems.ts'
import { hasEnded, stopProcess, type Workspace } from './workspace.ts'

const WAIT_MS_MAX = 300_000
const PORTS_PER_MEMBER = 4
const RETRY_MS = 5

export interface ClusterOptions {
  readonly size?: number
  /** Requires mutual TLS of clients and peers. */
  readonly hasTls?: boolean
  /** Extra flags for each member, whichever system it runs. */
  readonly flags?: readonly string[]
}

export interface Member {
  readonly name: string
  readonly ports: Ports
  readonly client: Client
  readonly endpoint: Endpoint
  readonly clientUrl: string
  readonly peerUrl: string
}

export class Cluster {
  readonly system: System
  readonly members: readonly Member[]
  readonly directory: string
  readonly credentials: Credentials | undefined
  readonly #workspace: Workspace
  readonly #flags: readonly string[]
  readonly #processes = new Map<Member, ChildProcess>()

  /** Chooses ports and a directory, but starts nothing. */
  static async plan(workspace: Workspace, system: System, options: ClusterOptions = {}) {
    const free = await freePorts(PORTS_PER_MEMBER * (options.size ?? 3))
    return new Cluster({ ...options, workspace, system, free: [...free] })
  }

  private constructor(
    parts: ClusterOptions & { workspace: Workspace; system: System; free: number[] },
  ) {
    const { workspace, free, flags = [], hasTls = false } = parts
    this.system = parts.system
    this.directory = mkdtempSync(join(workspace.directory, 'cluster-'))
    this.credentials = hasTls ? writeCredentials(this.directory) : undefined
    this.#workspace = workspace
    this.#flags = [...flags, ...(this.credentials ? tlsFlags(this.credentials) : [])]
    const url = (port: number) => `${hasTls ? 'https' : 'http'}://127.0.0.1:${port}`
    this.members = Array.from({ length: free.length / PORTS_PER_MEMBER }, (_, i) => {
      const ports = {
        client: free.pop()!,
        peer: free.pop()!,
        api: free.pop()!,
        metrics: free.pop()!,
      }
      const endpoint = { port: ports.client, secureContext: this.credentials?.secureContext }
      const urls = { clientUrl: url(ports.client), peerUrl: url(ports.peer) }
      return { name: `n${i + 1}`, ports, endpoint, client: new Client(endpoint), ...urls }
    })
  }

  /** Returns when all members serve. */
  async start(): Promise<void> {
    for (const member of this.members) this.launch(member)
    await this.serving()
  }

  async serving(): Promise<void> {
    const key = Buffer.from('ready')
    for (const { client } of this.members) await this.retry(() => client.get(key))
  }

  launch(member: Member): void {
    const { clientUrl, peerUrl, ports } = member
    const command = [
      ...this.system.command(ports),
      `--name=${member.name}`,
      `--data-dir=${join(this.directory, member.name)}`,
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--listen-metrics-urls=http://127.0.0.1:${ports.metrics}`,
      `--initial-cluster=${this.members.map((each) => `${each.name}=${each.peerUrl}`).join(',')}`,
      `--initial-cluster-token=${basename(this.directory)}`,
      ...this.#flags,
    ]
    const log = openSync(this.#logPath(member), 'a')
    // The caller's environment is not passed on, so ETCD_…, RAFTBASE_…, GOGC or NODE_OPTIONS cannot
    // tune one side.
    const env = this.system.environment
    const ipc = this.system.hasIpc ? (['ipc'] as const) : []
    const child = this.#workspace.spawn(command, { env, stdio: ['ignore', log, log, ...ipc] })
    closeSync(log)
    this.#processes.set(member, child)
  }

  /** The signal is sent before this returns its promise. */
  async stop(member: Member, signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#processes.get(member)
    this.#processes.delete(member)
    member.client.close()
    if (child !== undefined) await stopProcess(child, signal)
  }

  async remove(signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
    await Promise.all(this.members.map((member) => this.stop(member, signal)))
    await rm(this.directory, { recursive: true, force: true })
  }

  process(member: Member): ChildProcess {
    this.#assertAlive()
    const child = this.#processes.get(member)
    if (child?.pid !== undefined) return child
    throw new Error(`${member.name} of ${this.system.name} is not running`)
  }

  pid(member: Member): number {
    return this.process(member).pid!
  }

  /** Counts the snapshots that a member has saved, according to its log. */
  snapshotCount(member: Member): number {
    const log = readFileSync(this.#logPath(member), 'latin1')
    return log.split(`"${this.system.snapshotMessage}"`).length - 1
  }

  /** Returns the member that reports itself as the leader, once all members are in its term. */
  leader(): Promise<Member> {
    return this.retry(async () => {
      const statuses = await Promise.all(this.members.map(({ client }) => client.status()))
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

  /**
   * Waits for the work that a load left behind, such as a snapshot. That work belongs to the load,
   * and must not slow the other side.
   */
  quiet(): Promise<void> {
    return quiet(this.members.map((member) => this.pid(member)))
  }

  /** Retries until the attempt succeeds, a member exits, or five minutes have passed. */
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
