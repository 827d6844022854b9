// Starts and stops the member processes of `raftbase dev`, reads their logs and reports their
// exits. Each has its own process group, so that Ctrl-C reaches only this process, and a lifeline,
// so that none outlives it.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createInterface } from 'node:readline'
import type { Timers } from '../../../../../lib/clock.ts'
import { codeOf } from '../../../../../lib/net/connection-reason.ts'
import type { PlannedProcess } from './plan.ts'
import { signalProgram, spawnProgram } from './program.ts'
import { LIFELINE_VARIABLE } from '../member/lifeline.ts'
import { type LogLine, parseLogLine } from '../output/log-line.ts'

const LIFELINE_FD = 3

/**
 * A member's process gets these flags here, in the launcher and in the image.
 */
export const NODE_FLAGS = [
  // Requests finish before their objects reach the old generation. This takes about 10 MB more
  // under load than the operator's value, 2.
  '--max-semi-space-size=8',
  // One thread collects the young generation without waking others.
  '--no-parallel-scavenge',
  // V8 does not start allocating requests in the old generation after a burst.
  '--no-allocation-site-pretenuring',
  // The old generation is collected when it has doubled instead of quadrupled, which takes more CPU.
  '--heap-growing-percent=100',
  // V8 would shrink the heap after 100 seconds without a full collection, even under load. That
  // pause is several times as long as an ordinary one, so the member does it only at rest.
  '--no-memory-reducer',
  // Buffers do not trigger a full collection every 20 MB. Unused ones stay longer, so this needs
  // the next flag.
  '--external-memory-accounted-in-global-limit',
  // The member collects after a minute without calls (five seconds the first time), and above 70% of
  // its memory limit. It also does after growing by 256 MiB or an eighth, whichever is more, unless
  // JavaScript objects exceed 128 MiB and would make the pause long.
  '--expose-gc',
] as const

/**
 * Returns those of NODE_FLAGS that this Node.js has, because it exits on a flag that V8 has
 * removed. A member works without them, so there are none if Node.js does not list its flags.
 */
export function supportedNodeFlags(): readonly string[] {
  const options = { encoding: 'utf8', timeout: 10_000 } as const
  const listed = spawnSync(process.execPath, ['--v8-options'], options).stdout ?? ''
  return NODE_FLAGS.filter((flag) => listed.includes(`  --${flag.replace(/^--(no-)?|=.*/g, '')} (`))
}

/**
 * A member also gets this, because separate malloc arenas cannot reuse each other's free memory.
 */
export const NODE_ENVIRONMENT = { MALLOC_ARENA_MAX: '1' } as const

export interface MemberEnd {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** The last fatal or error line, which usually gives the reason. */
  readonly lastError: LogLine | undefined
}

interface DevMembersOptions {
  readonly plan: readonly PlannedProcess[]
  /** Program and arguments that come before a member's flags. */
  readonly program: readonly [string, ...string[]]
  readonly timers: Timers
  readonly onLogLine: (member: PlannedProcess, line: LogLine) => void
  /** The user's program has printed a line. */
  readonly onOutput: (member: PlannedProcess, text: string, stream: 'stdout' | 'stderr') => void
  /** A member has exited, whether or not it was asked to. */
  readonly onEnd: (member: PlannedProcess, end: MemberEnd) => void
}

interface RunningMember {
  readonly plan: PlannedProcess
  readonly child: ChildProcess
  readonly ended: Promise<void>
}

export class DevMembers {
  readonly #options: DevMembersOptions
  readonly #running = new Map<string, RunningMember>()

  constructor(options: DevMembersOptions) {
    this.#options = options
  }

  isRunning(name: string): boolean {
    return this.#running.has(name)
  }

  start(): void {
    for (const plan of this.#options.plan) this.#start(plan)
  }

  /**
   * Stops all members, and returns the names of those that had to be killed. The clients get
   * `graceMs`, and then the members get as much again. The leader stops last, so that it does not
   * transfer leadership to a member that is stopping too.
   */
  async stop(options: {
    readonly graceMs: number
    readonly leader: string | undefined
  }): Promise<readonly string[]> {
    const { graceMs, leader } = options
    // Programs stop together, because each may need the majority to finish its work.
    const isLast = ({ plan }: RunningMember) => plan.name === leader && plan.program === undefined
    // Clients stop first, because they need the majority to release their locks.
    const clients = [...this.#running.values()].filter(({ plan }) => plan.argv === undefined)
    const killedClients = await this.#stopWithin(graceMs, [clients])
    const members = [...this.#running.values()]
    const groups = [members.filter((member) => !isLast(member)), members.filter(isLast)]
    return [...killedClients, ...(await this.#stopWithin(graceMs, groups))]
  }

  /** Stops one group after the other, and returns the names of the processes that were killed. */
  async #stopWithin(
    graceMs: number,
    groups: readonly (readonly RunningMember[])[],
  ): Promise<readonly string[]> {
    const running = (group: readonly RunningMember[]) =>
      group.filter(({ plan }) => this.isRunning(plan.name))
    let killed: readonly RunningMember[] = []
    const timer = this.#options.timers.after(graceMs, () => {
      killed = running(groups.flat())
      for (const member of killed) send(member, 'SIGKILL')
    })
    for (const group of groups) await stopAll(running(group))
    timer.cancel()
    return killed.map(({ plan }) => plan.name)
  }

  kill(): void {
    for (const member of this.#running.values()) send(member, 'SIGKILL')
  }

  #spawn(plan: PlannedProcess): ChildProcess {
    const environment = inheritedEnvironment()
    if (plan.program !== undefined) return spawnProgram(plan.program, environment)
    const [command, ...before] = this.#options.program
    return spawn(command, [...before, ...(plan.argv ?? [])], {
      detached: true,
      env: { ...NODE_ENVIRONMENT, ...environment, [LIFELINE_VARIABLE]: String(LIFELINE_FD) },
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    })
  }

  #start(plan: PlannedProcess): void {
    const child = this.#spawn(plan)
    const ended = Promise.withResolvers<void>()
    this.#running.set(plan.name, { plan, child, ended: ended.promise })
    let lastError: LogLine | undefined
    const onEnd = (end: Omit<MemberEnd, 'lastError'>) => {
      if (!this.#running.delete(plan.name)) return
      this.#options.onEnd(plan, { ...end, lastError })
      ended.resolve()
    }
    child.once('error', (error) => {
      const isMissing = child.pid === undefined && codeOf(error) === 'ENOENT'
      const message = isMissing
        ? `${child.spawnfile} is not found: check its name and the PATH`
        : error.message
      lastError ??= { level: 'error', message, fields: {} }
      if (child.pid === undefined) onEnd({ code: null, signal: null })
    })
    // `close` comes after the last line of the log, unlike `exit`.
    child.once('close', (code, signal) => onEnd({ code, signal }))
    if (plan.program !== undefined) {
      for (const stream of ['stdout', 'stderr'] as const) {
        const lines = createInterface({ input: child[stream]!, crlfDelay: Infinity })
        lines.on('line', (text) => this.#options.onOutput(plan, text, stream))
      }
      return
    }
    createInterface({ input: child.stderr!, crlfDelay: Infinity }).on('line', (text) => {
      const line = parseLogLine(text)
      if (line.level === 'fatal' || line.level === 'error') lastError = line
      this.#options.onLogLine(plan, line)
    })
  }
}

function send({ plan, child }: RunningMember, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (plan.program === undefined) child.kill(signal)
  else signalProgram(child, signal)
}

async function stopAll(members: readonly RunningMember[]): Promise<void> {
  for (const member of members) send(member, 'SIGTERM')
  await Promise.all(members.map((member) => member.ended))
}

/** Returns this process's environment without the settings that are meant for a single member. */
function inheritedEnvironment(): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('RAFTBASE_'))
  return Object.fromEntries(inherited)
}
