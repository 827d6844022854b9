// Real member processes on loopback with ports and directories of their own: started, killed, stopped and asked by tests.
// Everything they print is kept and shown when a wait fails.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../member/src/cli/dev/members.ts'
import { BUNDLED_MEMBER } from './bundled-member.ts'
import { DEADLINE_MS, eventually } from './eventually.ts'
import { freePorts } from './free-ports.ts'
import { pollJson } from './poll.ts'

export { freePorts }

/** Between two questions to a member that does not listen yet: it needs the processor more than the one who asks. */
const STARTING_MS = 40

/** For a whole run of tests: `RAFTBASE_TEST_FLAGS=-client-http2=node`. */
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
  /** What the others are told; differs from `peerPort` when a proxy stands between. */
  advertisedPeerPort: number
  readonly apiPort: number
  readonly dataDir: string
  readonly api: string
  child: ChildProcess | undefined
  /** What its next process runs instead of the members of this version. */
  program: string | undefined
  /** A module that its next process loads before the member of this version. */
  preload: URL | undefined
  /** Variables of the next process beside this one's. */
  environment: Readonly<Record<string, string>>
  /** A program and its arguments that start the next process instead of this test. */
  launcher: readonly string[]
  /** Everything the current and earlier processes of this member printed. */
  output: string
}

export class ProcessCluster {
  readonly members: readonly MemberProcess[]
  readonly directory: string
  readonly extraFlags: readonly string[]
  /** Whom the cluster is made of: all of them unless a test says otherwise. */
  founders: readonly MemberProcess[]
  /** Of members that join: the initial cluster that their settings name, as it was when they were added. */
  readonly joining = new Map<MemberProcess, string>()
  /** Of founders that have moved: the peer port that the cluster was made with. */
  readonly #foundedAt = new Map<MemberProcess, number>()
  /** What the members run. */
  program = BUNDLED_MEMBER
  /** Of their Node.js: as `raftbase dev` and the image start it. */
  nodeFlags: readonly string[] = NODE_FLAGS

  private constructor(members: MemberProcess[], directory: string, extraFlags: readonly string[]) {
    this.members = members
    this.founders = members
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

  /** What the cluster was made of, wherever they are now. */
  get initialMembers(): readonly { readonly name: string; readonly peerUrls: readonly string[] }[] {
    return this.founders.map((member) => {
      const port = this.#foundedAt.get(member) ?? member.advertisedPeerPort
      return { name: member.name, peerUrls: [`http://127.0.0.1:${port}`] }
    })
  }

  /** Its next process advertises another peer port. It has data by which it goes otherwise. */
  move(member: MemberProcess, port: number): void {
    if (this.founders.includes(member) && !this.#foundedAt.has(member))
      this.#foundedAt.set(member, member.advertisedPeerPort)
    member.advertisedPeerPort = port
    if (this.joining.has(member)) this.joining.set(member, this.describe(this.founders))
  }

  /** As an initial cluster. */
  describe(members: readonly MemberProcess[]): string {
    return members.map((m) => `${m.name}=http://127.0.0.1:${m.advertisedPeerPort}`).join(',')
  }

  member(name: string): MemberProcess {
    const member = this.members.find((m) => m.name === name)
    if (member === undefined) throw new Error(`no member ${name}`)
    return member
  }

  flags(member: MemberProcess): string[] {
    const moved = this.#foundedAt.has(member) ? this.describe(this.founders) : undefined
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

  /** Starts the member's process without waiting for it to answer. */
  start(member: MemberProcess, flags: readonly string[] = this.flags(member)): ChildProcess {
    const node = [process.execPath, ...this.nodeFlags, member.program ?? this.program]
    const [program, ...args] = [...member.launcher, ...node, ...flags]
    const child = spawn(program!, args, {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: {
        ...inherited(),
        ...NODE_ENVIRONMENT,
        ...member.environment,
        TEST_PRELOAD: member.preload?.href,
      },
    })
    const keep = (chunk: Buffer): void => {
      member.output += chunk.toString()
    }
    child.stdout!.on('data', keep)
    child.stderr!.on('data', keep)
    child.on('exit', (code, signal) => {
      const at = new Date().toISOString()
      member.output += `[${at} exit code=${code} signal=${signal}]\n`
      if (member.child === child) member.child = undefined
    })
    member.child = child
    return child
  }

  startAll(): void {
    for (const member of this.founders) this.start(member)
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

  /** The leader all of `among` (default: all that run) agree on and that is one of them. */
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

  /** Kills what still runs, frozen or not. */
  async stopProcesses(): Promise<void> {
    await Promise.all(
      this.running.map((member) => {
        member.child?.kill('SIGCONT')
        return this.kill(member)
      }),
    )
  }

  /** Kills what still runs and removes the data. */
  async destroy(): Promise<void> {
    await this.stopProcesses()
    await rm(this.directory, { recursive: true, force: true })
  }
}

/** This process' environment without what would configure a member. Members have a compile cache of their own. */
function inherited(): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env).filter(
    ([name]) => !name.startsWith('RAFTBASE_') && name !== 'NODE_COMPILE_CACHE',
  )
  return Object.fromEntries(entries)
}
