// Runs programs against a simulated cluster through the production client, while members crash,
// stop and are partitioned, and messages are lost and delayed. One seed determines the whole run.

import type { ClientDependencies } from '../client/rpc-client.ts'
import { RpcClient } from '../client/rpc-client.ts'
import type { Channel } from '../client/channel.ts'
import { allCheckers } from './checkers/all.ts'
import { SimCluster } from './cluster.ts'
import { FaultInjector } from './faults/faults.ts'
import { FrontEnd } from './front-end.ts'
import { type Plan, planOf } from './plan.ts'
import { ProgramChannel } from './program-channel.ts'

/** The faults that an application must tolerate. Damaged disks are a matter for operators. */
const FAULTS: ReadonlySet<string> = new Set(
  `kill killAll stop pause pauseLeader killLeader partition isolate isolateLeader cutLink swizzle reset storm slowDisk jumpClock
  transfer`.split(/\s+/),
)
const SETTLE_MS = 60_000

interface ProgramsOptions {
  readonly leases: boolean
  /** Changes the plan that the seed has drawn. */
  readonly adjust?: (plan: Plan) => Plan
}

export class Programs {
  readonly cluster: SimCluster
  readonly #plan: Plan
  readonly #frontEnd: FrontEnd
  #ids = 0
  /** True once all faults are healed, which tells the programs to finish. */
  isOver = false

  constructor(seed: number, { leases, adjust = (plan) => plan }: ProgramsOptions) {
    const forced = {
      reconfigures: false,
      operates: false,
      overlaps: false,
      hasUsers: false,
      leases,
    }
    const { applicationsRestMs: _, ...plan } = planOf(seed, {
      deadlines: false,
      ...forced,
      comparesStates: false,
      strain: 'none',
      trims: false,
    })
    this.#plan = adjust({
      ...plan,
      faults: plan.faults.filter(({ action }) => FAULTS.has(action.type)),
    })
    this.cluster = new SimCluster({ plan: this.#plan, checkers: allCheckers(), traceLevel: 'off' })
    const { world } = this.cluster
    this.#frontEnd = new FrontEnd({ world, prng: this.cluster.fork(), electionMs: plan.electionMs })
  }

  /** How long `run` injects faults. */
  get chaosMs(): number {
    return this.#plan.chaosMs
  }

  /**
   * Runs the programs under faults, and then until all have ended. Rejects with the first error of
   * a program or a checker.
   */
  async run(programs: readonly (() => Promise<void>)[]): Promise<void> {
    for (const member of this.cluster.members) member.start()
    const injector = new FaultInjector(this.cluster)
    injector.schedule(this.#plan.faults)
    const running = programs.map((program) => program())
    for (const one of running) one.catch((error: unknown) => this.cluster.world.fail(error))
    await this.#advance(this.#plan.chaosMs)
    injector.healAll()
    this.isOver = true
    await this.settle(Promise.all(running), 'a healthy cluster does not answer every program')
  }

  /** Advances time until `work` has settled. Throws with the message `otherwise` if it does not. */
  async settle<T>(work: Promise<T>, otherwise: string): Promise<T> {
    const ended: T[] = []
    work.then(
      (result) => ended.push(result),
      (error: unknown) => this.cluster.world.fail(error),
    )
    await this.#advance(SETTLE_MS, () => ended.length > 0)
    if (ended.length === 0) throw new Error(otherwise)
    return ended[0]!
  }

  /**
   * Creates a client that tries member `first` first. With `isInside`, it uses only that member.
   */
  rpcClientOf(first: number, isInside = false): RpcClient {
    return this.rpcClientOver(this.channelOf(first, isInside))
  }

  rpcClientOver(channel: Channel): RpcClient {
    const { world } = this.cluster
    const clock = { monotonicMs: () => world.nowMs, wallMs: () => world.nowMs }
    const after = (delayMs: number, callback: () => void): { cancel(): void } => {
      return world.schedule({ delayMs, run: () => world.act(callback) })
    }
    const timers: ClientDependencies['timers'] = {
      after,
      endOfTurn: (callback) => void after(0, callback),
      every: () => {
        throw new Error('no simulated program has a timer that goes on')
      },
    }
    const newId = (): string => String(++this.#ids).padStart(16, '0')
    return new RpcClient(channel, { clock, timers, newId })
  }

  /** Creates a bare channel, for callers that build their own client. */
  channelOf(first: number, isInside = false): ProgramChannel {
    return new ProgramChannel(this.#frontEnd, this.cluster.members, { first, isInside })
  }

  async #advance(ms: number, isDone?: () => boolean): Promise<void> {
    const { world } = this.cluster
    await world.run(world.nowMs + ms, isDone)
    if (world.failure !== undefined) throw world.failure
  }
}
