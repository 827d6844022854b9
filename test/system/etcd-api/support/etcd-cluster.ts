// Runs real etcd processes on loopback, with the same interface as process-cluster.ts.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DEADLINE_MS, eventually } from '../../../support/eventually.ts'
import { PlainHttp } from '../../../support/plain-http.ts'
import { freePorts } from '../../../support/process-cluster.ts'
import { QUICK_GO } from '../../../support/quick-go.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { findProgram } from '../../../support/tools.ts'

/** The path of etcd, if it is installed. */
export const ETCD = findProgram('etcd')

/** The nightly part `etcd` runs the API tests against etcd itself, which shows that they are right. */
export const IS_ETCD = process.env['RAFTBASE_TEST_SYSTEM'] === 'etcd'
export const SYSTEM = IS_ETCD ? 'etcd' : 'raftbase'

if (IS_ETCD && ETCD === undefined) throw new Error('cannot test against etcd: install etcd')

/** One pass on etcd confirms a test, whatever races etcd has. raftbase never gets a second try. */
export const RETRIES = IS_ETCD ? 2 : 0

const http = new PlainHttp()

export interface EtcdProcess {
  readonly name: string
  readonly clientPort: number
  readonly peerPort: number
  child: ChildProcess | undefined
}

export class EtcdCluster {
  readonly members: readonly EtcdProcess[]
  /** The initial members. By default these are all members. */
  bootstrapMembers: readonly EtcdProcess[]
  readonly #directory: string
  readonly #extraFlags: readonly string[]

  private constructor(
    members: readonly EtcdProcess[],
    directory: string,
    extraFlags: readonly string[],
  ) {
    this.members = members
    this.bootstrapMembers = members
    this.#directory = directory
    this.#extraFlags = extraFlags
  }

  static async create(count: number, extraFlags: readonly string[] = []): Promise<EtcdCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'raftbase-etcd-'))
    const ports = await freePorts(count * 2)
    const members = Array.from({ length: count }, (_, i): EtcdProcess => {
      const [clientPort, peerPort] = ports.slice(i * 2) as [number, number]
      return { name: `e${i + 1}`, clientPort, peerPort, child: undefined }
    })
    return new EtcdCluster(members, directory, extraFlags)
  }

  startAll(): void {
    for (const member of this.bootstrapMembers) this.start(member)
  }

  start(member: EtcdProcess): ChildProcess {
    const url = `http://127.0.0.1:${member.clientPort}`
    const isInitialMember = this.bootstrapMembers.includes(member)
    const known = isInitialMember ? this.bootstrapMembers : this.members
    const peerUrls = known.map(({ name, peerPort }) => `${name}=http://127.0.0.1:${peerPort}`)
    const flags = [
      `--name=${member.name}`,
      `--data-dir=${join(this.#directory, member.name)}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=http://127.0.0.1:${member.peerPort}`,
      `--initial-advertise-peer-urls=http://127.0.0.1:${member.peerPort}`,
      `--initial-cluster=${peerUrls.join(',')}`,
      `--initial-cluster-state=${isInitialMember ? 'new' : 'existing'}`,
      '--log-level=error',
    ]
    const env = { ...process.env, ...QUICK_GO }
    const { child } = new TestProcess(ETCD!, [...flags, ...this.#extraFlags], {
      env,
      stdio: 'ignore',
    })
    child.on('exit', () => {
      if (member.child === child) member.child = undefined
    })
    member.child = child
    return child
  }

  async kill(member: EtcdProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    const { child } = member
    if (child === undefined) throw new Error(`${member.name} does not run`)
    const exited = once(child, 'exit')
    child.kill(signal)
    const [code] = (await exited) as [number | null]
    return code
  }

  /**
   * Waits until all of `among` (default: all running members) agree on a leader that is one of
   * them, and returns it.
   */
  agreedLeader(
    options: { readonly among?: readonly EtcdProcess[]; readonly timeoutMs?: number } = {},
  ): Promise<EtcdProcess> {
    return eventually(
      'a leader all agree on',
      async () => {
        const among = options.among ?? this.members.filter(({ child }) => child !== undefined)
        const views = await Promise.all(among.map(viewOf))
        const leader = views[0]?.leader
        if (leader === undefined || views.some((view) => view?.leader !== leader)) return undefined
        return among[views.findIndex((view) => view?.id === leader)]
      },
      { timeoutMs: options.timeoutMs ?? DEADLINE_MS, everyMs: 20 },
    )
  }

  async destroy(): Promise<void> {
    const running = this.members.filter(({ child }) => child !== undefined)
    await Promise.all(running.map((member) => this.kill(member)))
    await rm(this.#directory, { recursive: true, force: true })
  }
}

/** Returns a member's ID and the leader that it knows. */
async function viewOf({
  clientPort,
}: EtcdProcess): Promise<{ readonly id: string; readonly leader: string | undefined } | undefined> {
  try {
    const origin = `http://127.0.0.1:${clientPort}`
    const path = '/v3/maintenance/status'
    const { body } = await http.send({ origin, method: 'POST', path, body: '{}', timeoutMs: 1000 })
    const status = JSON.parse(body) as { header: { member_id: string }; leader?: string }
    return { id: status.header.member_id, leader: status.leader }
  } catch {
    return undefined // The member is not up. The caller retries until its deadline.
  }
}
