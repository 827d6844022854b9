// One run of the transport simulator. Members exchange messages and snapshots under faults. Then
// everything heals, and every pair must reconnect and send many times its limits. Finally all
// members stop, and must leave nothing behind.

import { SeededPrng } from '../../../lib/prng.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import { describeFailure, type RunFailure } from '../sim/run.ts'
import { World } from '../../../member/src/simulator/environment/world.ts'
import type { Connection, Side } from './connection.ts'
import { Deliveries } from './deliveries.ts'
import { FaultInjector } from './faults.ts'
import { SimMember } from './member.ts'
import { SimNetwork } from './network.ts'
import { planOf, type TransportPlan } from './plan.ts'
import { Streams } from './streams.ts'

export interface RunResult {
  readonly seed: number
  readonly virtualMs: number
  /** This is undefined if the run passed. */
  readonly failure: RunFailure | undefined
  readonly counts: RunCounts
  /** The last lines of the run's trace. */
  readonly trace: readonly string[]
}

export interface RunCounts {
  readonly lives: number
  readonly messages: number
  readonly arrived: number
  readonly refused: number
  readonly bytes: number
  readonly snapshots: number
  readonly snapshotsTaken: number
  readonly events: number
}

/** After the faults, each link carries this many times the size of its send queue. */
const QUEUES_FILLED = 4
const TRACE_LINES_MAX = 200

export async function runSeed(seed: number): Promise<RunResult> {
  return new Run(planOf(seed)).run()
}

class Run {
  readonly #plan: TransportPlan
  readonly #world = new World()
  readonly #prng: SeededPrng
  readonly #network: SimNetwork
  readonly #deliveries: Deliveries
  readonly #streams = new Streams()
  readonly #members: readonly SimMember[]
  readonly #faults: FaultInjector
  readonly #trace: string[] = []
  #starts = 0
  #isCalm = false

  constructor(plan: TransportPlan) {
    this.#plan = plan
    const { seed, wire, limits } = plan
    const world = this.#world
    this.#prng = new SeededPrng(seed + 2 ** 40)
    const onClosed = (connection: Connection, by: Side): void => this.#onClosed(connection, by)
    this.#network = new SimNetwork({ world, prng: new SeededPrng(seed + 2 ** 41), wire, onClosed })
    this.#deliveries = new Deliveries({ limits, wire, now: () => world.nowMs })
    const parts = {
      world,
      network: this.#network,
      plan,
      deliveries: this.#deliveries,
      streams: this.#streams,
      nextProcessNumber: () => ++this.#starts,
      trace: (line: string) => this.#log(line),
    }
    this.#members = Array.from({ length: plan.members }, (_, i) => new SimMember(i + 1, parts))
    for (const member of this.#members) member.introduce(this.#members)
    this.#faults = new FaultInjector({ world, network: this.#network, members: this.#members })
  }

  async run(): Promise<RunResult> {
    let failure: RunFailure | undefined
    try {
      await this.#live()
    } catch (error) {
      failure = describeFailure(error)
    }
    const { queuedCount, arrivedCount, refusedCount, bytes } = this.#deliveries
    return {
      seed: this.#plan.seed,
      virtualMs: this.#world.nowMs,
      failure,
      counts: {
        lives: this.#starts,
        messages: queuedCount,
        arrived: arrivedCount,
        refused: refusedCount,
        bytes,
        snapshots: this.#streams.startedCount,
        snapshotsTaken: this.#streams.takenCount,
        events: this.#world.eventCount,
      },
      trace: this.#trace,
    }
  }

  async #live(): Promise<void> {
    const { chaosMs, faults } = this.#plan
    for (const member of this.#members) {
      member.start()
      this.#chatter(member)
      this.#upload(member)
    }
    this.#faults.schedule(faults, (line) => this.#log(line))
    await this.#advance(chaosMs)
    this.#log('everything heals')
    this.#isCalm = true
    this.#faults.heal()
    for (const member of this.#members) member.start()
    for (const member of this.#members) member.setPeers()
    await this.#meet()
    await this.#fillQueues()
    await this.#exchangeSnapshots()
    await this.#stop()
  }

  async #advance(ms: number, isDone?: () => boolean): Promise<void> {
    await this.#world.run(this.#world.nowMs + ms, isDone)
    if (this.#world.failure !== undefined) throw this.#world.failure
  }

  /** Makes the member send at random intervals until the faults end. */
  #chatter(member: SimMember): void {
    const { pauseMs, messagesPerTurnMax } = this.#plan.traffic
    const run = (): void => {
      if (this.#isCalm) return
      member.chat(1 + this.#prng.next(messagesPerTurnMax))
      this.#chatter(member)
    }
    const delayMs = 1 + this.#prng.next(pauseMs)
    this.#world.schedule({ delayMs, run: () => this.#world.act(run) })
  }

  #upload(member: SimMember): void {
    const run = (): void => {
      if (this.#isCalm) return
      void member.sendSnapshot(this.#otherThan(member), false)
      this.#upload(member)
    }
    const delayMs = 1 + this.#prng.next(this.#plan.traffic.snapshotPauseMs)
    this.#world.schedule({ delayMs, run: () => this.#world.act(run) })
  }

  #otherThan(member: SimMember): SimMember {
    const others = this.#members.filter((other) => other !== member)
    return others[this.#prng.next(others.length)]!
  }

  get #pairs(): readonly (readonly [SimMember, SimMember])[] {
    return this.#members.flatMap((one) =>
      this.#members.filter((other) => other !== one).map((other) => [one, other] as const),
    )
  }

  /** Checks that every pair of members reconnects in time, whatever happened before. */
  async #meet(): Promise<void> {
    const apart = (): string[] =>
      this.#pairs.filter(([a, b]) => !a.sees(b)).map(([a, b]) => `${a.host} ${b.host}`)
    const limitMs = this.#reunionMs()
    await this.#advance(limitMs)
    if (apart().length > 0) {
      throw new CheckFailure('reunion', `${apart().join(', ')} are apart after ${limitMs} ms`)
    }
  }

  /**
   * Returns the time to detect a dead connection, time out a hanging dial, back off and dial again.
   */
  #reunionMs(): number {
    const { limits, wire } = this.#plan
    const { keepAliveMs, keepAliveTimeoutMs, handshakeTimeoutMs, redialMaxMs } = limits
    const silentMs = keepAliveTimeoutMs + 2 * keepAliveMs
    return 2 * silentMs + 2 * handshakeTimeoutMs + 2 * redialMaxMs + 20 * wire.delayMaxMs + 100
  }

  /**
   * Makes each member send every other one many times its limits. Every accepted message must
   * arrive.
   */
  async #fillQueues(): Promise<void> {
    const { maxFrameBytes, sendQueueBytes } = this.#plan.limits
    const goal = QUEUES_FILLED * sendQueueBytes
    for (const [from, to] of this.#pairs) {
      let bytes = 0
      for (let idle = 0; bytes < goal; idle++) {
        const size =
          this.#prng.next(4) === 0 ? maxFrameBytes - 100 : this.#prng.next(maxFrameBytes - 100)
        if (from.say({ kind: 'append', to, bytes: size })) {
          bytes += size + 50
          idle = 0
          continue
        }
        if (idle > 1000) throw new CheckFailure('queue', `${from.host} sends ${to.host} no more`)
        await this.#advance(1 + this.#prng.next(20))
      }
    }
    await this.#advance(this.#emptyMs(), () => this.#waitingCount() === 0)
    const left = this.#waitingCount()
    if (left > 0) throw new CheckFailure('delivery', `${left} messages do not arrive`)
  }

  #waitingCount(): number {
    return this.#deliveries.waitingCount((connection) => connection.isOpen('dialler'))
  }

  /** Returns the time in which full queues drain. */
  #emptyMs(): number {
    const { limits, wire } = this.#plan
    const buffers = limits.sendQueueBytes / (0.75 * wire.bufferBytes) + 2
    return buffers * (wire.delayMaxMs + wire.bufferBytes / wire.bytesPerMs) + 100
  }

  async #exchangeSnapshots(): Promise<void> {
    await this.#advance(
      this.#plan.limits.snapshotInstallMs,
      () => this.#streams.runningCount() === 0,
    )
    for (const [from, to] of this.#pairs) {
      let wasTaken: boolean | undefined
      const send = async (): Promise<void> => {
        wasTaken = await from.sendSnapshot(to, true)
      }
      void send()
      await this.#advance(60_000, () => wasTaken !== undefined)
      if (wasTaken !== true) {
        const what = wasTaken === false ? 'is refused' : 'does not end'
        throw new CheckFailure('snapshot', `from ${from.host} to ${to.host} ${what}`)
      }
    }
  }

  async #stop(): Promise<void> {
    let left = this.#members.length
    for (const member of this.#members) void member.stop(STOP_GRACE_MS).then(() => left--)
    await this.#advance(2 * STOP_GRACE_MS, () => left === 0)
    if (left > 0) throw new CheckFailure('stop', `${left} members do not stop`)
  }

  /** Fails the run if the transport closes an undisturbed link. */
  #onClosed(connection: Connection, by: Side): void {
    const { from, to, isDisturbed } = connection
    const isAnswered = connection.isLink
    this.#log(`${from} to ${to}: closed by ${by}${isDisturbed ? '' : ', undisturbed'}`)
    if (isDisturbed || !isAnswered) return
    connection.isDisturbed = true
    const what = `the ${by} closed the link from ${from} to ${to}, and nothing was wrong`
    this.#world.fail(new CheckFailure('links', what))
  }

  #log(line: string): void {
    this.#trace.push(`${this.#world.nowMs.toFixed(2)} ${line}`)
    if (this.#trace.length > 2 * TRACE_LINES_MAX) this.#trace.splice(0, TRACE_LINES_MAX)
  }
}

const STOP_GRACE_MS = 1000
