// Real member processes on loopback, each with its own ports and directory, which tests start,
// kill, stop and query. Their output is kept, and shown when a wait fails.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../member/src/tools/cli/dev/members.ts'
import { BUNDLED_MEMBER } from './bundled-member.ts'
import { DEADLINE_MS, eventually } from './eventually.ts'
import { freePorts } from './free-ports.ts'
import { pollJson } from './poll.ts'
import { TestProcess } from './test-process.ts'

export { freePorts }

/**
 * The pause between polls of a member that is not listening yet. The member needs the CPU more than
 * the test does.
 */
const STARTING_MS = 40

/** Extra flags for a whole test run, such as `RAFTBASE_TEST_FLAGS=-client-http2=node`. */
const TEST_FLAGS = (process.env['RAFTBASE_TEST_FLAGS'] ?? '')
  .split(' ')
  .filter((flag) => flag !== '')

export interface NodeView {
  readonly id: string
  readonly name: string
  readonly status: string
}

export interface MemberProcess {
  readonly name: string
  readonly clientPort: number
  readonly peerPort: number
  /** The port that peers connect to. It differs from `peerPort` when a proxy is in between. */
  advertisedPeerPort: number
  readonly apiPort: number
  readonly dataDir: string
  readonly api: string
  child: ChildProcess | undefined
  /** The program that its next process runs instead of the current version. */
  program: string | undefined
  /** A module that its next process preloads, if it runs the current version. */
  preload: URL | undefined
  /** Environment variables for the next process, in addition to the inherited ones. */
  environment: Readonly<Record<string, string>>
  /** A wrapper command, with its arguments, through which the next process is started. */
  launcher: readonly string[]
  /** Everything the current and earlier processes of this member printed. */
  output: string
}

export class ProcessCluster {
  readonly members: readonly MemberProcess[]
  readonly directory: string
  readonly extraFlags: readonly string[]
  /** The members that bootstrap the cluster. The default is all members. */
  bootstrapMembers: readonly MemberProcess[]
  /**
   * For each member that joins: the initial cluster in its settings, as it was when the member was
   * added.
   */
  readonly joining = new Map<MemberProcess, string>()
  /**
   * For each initial member that has moved: the peer port that the cluster was bootstrapped with.
   */
  readonly #initialPeerPorts = new Map<MemberProcess, number>()
  /** The program that the members run. */
  program = BUNDLED_MEMBER
  /** The members' Node.js flags, the same as in `raftbase dev` and the image. */
  nodeFlags: readonly string[] = NODE_FLAGS

  private constructor(members: MemberProcess[], directory: string, extraFlags: readonly string[]) {
    this.members = members
    this.bootstrapMembers = members
    this.directory = directory
    this.extraFlags = extraFlags
  }

  static async create(count: number, extraFlags: readonly string[] = []): Promise<ProcessCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'raftbase-cluster-'))
    const ports = await freePorts(count * 3)
    const members = Array.from({ length: count }, (_, i): MemberProcess => {
      const [clientPort, peerPort, apiPort] = ports.slice(i * 3, i * 3 + 3) as [
        number,
        number,
        number,
      ]
      const name = `n${i + 1}`
      const api = `http://127.0.0.1:${apiPort}`
      const dataDir = join(directory, name)
      return {
        name,
        clientPort,
        peerPort,
        advertisedPeerPort: peerPort,
        apiPort,
        dataDir,
        api,
        child: undefined,
        program: undefined,
        preload: undefined,
        environment: {},
        launcher: [],
        output: '',
      }
    })
    return new ProcessCluster(members, directory, extraFlags)
  }

  get token(): string {
    return this.directory.slice(-12)
  }

  get initialCluster(): string {
    return this.initialMembers.map(({ name, peerUrls: [url] }) => `${name}=${url}`).join(',')
  }

  /** The initial members with their original peer URLs, even if they have moved since. */
  get initialMembers(): readonly { readonly name: string; readonly peerUrls: readonly string[] }[] {
    return this.bootstrapMembers.map((member) => {
      const port = this.#initialPeerPorts.get(member) ?? member.advertisedPeerPort
      return { name: member.name, peerUrls: [`http://127.0.0.1:${port}`] }
    })
  }

  /**
   * Makes the member's next process advertise another peer port. Its other settings come from its
   * data directory.
   */
  move(member: MemberProcess, port: number): void {
    if (this.bootstrapMembers.includes(member) && !this.#initialPeerPorts.has(member))
      this.#initialPeerPorts.set(member, member.advertisedPeerPort)
    member.advertisedPeerPort = port
    if (this.joining.has(member)) this.joining.set(member, this.describe(this.bootstrapMembers))
  }

  /** Formats the members as a value for `-initial-cluster`. */
  describe(members: readonly MemberProcess[]): string {
    return members.map((m) => `${m.name}=http://127.0.0.1:${m.advertisedPeerPort}`).join(',')
  }

  member(name: string): MemberProcess {
    const member = this.members.find((m) => m.name === name)
    if (member === undefined) throw new Error(`no member ${name}`)
    return member
  }

  flags(member: MemberProcess): string[] {
    const moved = this.#initialPeerPorts.has(member)
      ? this.describe(this.bootstrapMembers)
      : undefined
    const existing = this.joining.get(member) ?? moved
    return [
      `-name=${member.name}`,
      `-data-dir=${member.dataDir}`,
      `-client-url=http://127.0.0.1:${member.clientPort}`,
      `-peer-url=http://127.0.0.1:${member.peerPort}`,
      `-advertise-peer-url=http://127.0.0.1:${member.advertisedPeerPort}`,
      `-api-addr=127.0.0.1:${member.apiPort}`,
      `-initial-cluster=${existing ?? this.initialCluster}`,
      `-initial-cluster-token=${this.token}`,
      ...(existing === undefined ? [] : ['-initial-cluster-state=existing']),
      ...this.extraFlags,
      ...(member.program === undefined ? TEST_FLAGS : []),
    ]
  }

  /** Starts the member's process without waiting for it to respond. */
  start(member: MemberProcess, flags: readonly string[] = this.flags(member)): ChildProcess {
    const node = [process.execPath, ...this.nodeFlags, member.program ?? this.program]
    const [program, ...args] = [...member.launcher, ...node, ...flags]
    const { child } = new TestProcess(program!, args, {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: {
        ...inherited(),
        ...NODE_ENVIRONMENT,
        ...member.environment,
        TEST_PRELOAD: member.preload?.href,
      },
      onOutput: (text) => (member.output += text),
    })
    child.on('exit', (code, signal) => {
      const at = new Date().toISOString()
      member.output += `[${at} exit code=${code} signal=${signal}]\n`
      if (member.child === child) member.child = undefined
    })
    member.child = child
    return child
  }

  startAll(): void {
    for (const member of this.bootstrapMembers) this.start(member)
  }

  /** Sends the signal and resolves once the process is gone. */
  async kill(member: MemberProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    const { child } = member
    if (child === undefined) throw new Error(`${member.name} does not run`)
    const exited = once(child, 'exit')
    child.kill(signal)
    const [code] = (await exited) as [number | null]
    return code
  }

  get running(): MemberProcess[] {
    return this.members.filter((member) => member.child !== undefined)
  }

  async nodes(member: MemberProcess): Promise<NodeView[] | undefined> {
    return (await pollJson<{ nodes: NodeView[] }>(`${member.api}/cluster/nodes`))?.nodes
  }

  /**
   * Waits until all of `among` (default: all running members) agree on a leader that is one of
   * them.
   */
  async agreedLeader(
    options: { among?: readonly MemberProcess[]; timeoutMs?: number } = {},
  ): Promise<MemberProcess> {
    return eventually(
      'a leader all agree on',
      async () => {
        const among = options.among ?? this.running
        const views = await Promise.all(among.map((member) => this.nodes(member)))
        if (views.includes(undefined)) await sleep(STARTING_MS)
        const leaders = views.map((view) => view?.find((node) => node.status === 'leader')?.name)
        const first = leaders[0]
        if (first === undefined || leaders.some((name) => name !== first)) return undefined
        return among.find((member) => member.name === first)
      },
      { timeoutMs: options.timeoutMs ?? DEADLINE_MS, explain: () => this.outputs() },
    )
  }

  outputs(): string {
    return this.members.map((m) => `--- ${m.name}\n${m.output.slice(-6000)}`).join('\n')
  }

  /** Kills the remaining processes, including frozen ones. */
  async stopProcesses(): Promise<void> {
    await Promise.all(
      this.running.map((member) => {
        member.child?.kill('SIGCONT')
        return this.kill(member)
      }),
    )
  }

  /** Kills the remaining processes and removes the data. */
  async destroy(): Promise<void> {
    await this.stopProcesses()
    await rm(this.directory, { recursive: true, force: true })
  }
}

/** Returns this process's environment without the variables that configure a member. */
function inherited(): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env).filter(([name]) => !name.startsWith('RAFTBASE_'))
  return Object.fromEntries(entries)
}
