// Programs with BullMQ's store on a simulated cluster. They use the production client, and a scenario
// can step between a program and its client to lose, delay or repeat requests.

import { isDeepStrictEqual, inspect } from 'node:util'
import { SeededPrng } from '../../../../lib/prng.ts'
import { PauseMeter } from '../../../../member/src/client/running-time.ts'
import type { Rules } from '../../../../member/src/sdk/adapters/bullmq/store/batch.ts'
import { Host } from '../../../../member/src/sdk/adapters/bullmq/store/host.ts'
import { layoutOf } from '../../../../member/src/sdk/adapters/bullmq/store/layout.ts'
import { Store } from '../../../../member/src/sdk/adapters/bullmq/store/store.ts'
import { ClusterHandle } from '../../../../member/src/sdk/adapters/cluster-handle.ts'
import { Cluster } from '../../../../member/src/sdk/cluster.ts'
import type { Keys, Written } from '../../../../member/src/sdk/index.ts'
import { CheckFailure } from '../../../../member/src/simulator/checkers/checker.ts'
import type { Plan } from '../../../../member/src/simulator/plan.ts'
import { Programs } from '../../../../member/src/simulator/programs.ts'
import { BASE_SETTINGS, nodeSettings } from '../../../../member/src/store/node/settings.ts'

export const LAYOUT = layoutOf('t')
export const MIB = 2 ** 20
const CHAOS_MS = 20_000

export type Network = (send: () => Promise<Written>, keys: readonly string[]) => Promise<Written>
export type Scenario = (seed: number) => Promise<void>

export interface ProgramOptions {
  readonly network?: Network
  readonly timeoutMs?: number
  /** The program's watches deliver nothing, as if they lagged. */
  readonly isDeaf?: boolean
}

export class QueueWorld {
  readonly programs: Programs
  readonly prng: SeededPrng
  readonly warnings: string[] = []
  /** The keys as another client sees them. */
  readonly kv: Keys
  #idCount = 0

  /** Without faults, the cluster is one quick member. */
  constructor(seed: number, { hasFaults = false, quotaBytes = Infinity } = {}) {
    const limits = {
      quotaBytes,
      compactAtQuota: true,
      requestBytesMax: 2 * MIB,
      snapshotLogBytes: 64 * MIB,
    }
    const adjust = (plan: Plan): Plan => ({
      ...plan,
      settings: {
        ...plan.settings,
        ...(hasFaults
          ? {}
          : nodeSettings({
              ...BASE_SETTINGS,
              ...limits,
              heartbeatMs: plan.electionMs / 10,
              electionMs: plan.electionMs,
            })),
        ...limits,
        clockIntervalMs: 0,
      },
      chaosMs: hasFaults ? CHAOS_MS : 0,
      faults: plan.faults.filter(({ atMs }) => hasFaults && atMs < CHAOS_MS),
      ...(hasFaults ? {} : { members: 1, diskSpeed: { fsyncMs: 1, changeMs: 0.2 }, turnMs: 0.01 }),
    })
    this.programs = new Programs(seed, { leases: true, adjust })
    this.prng = new SeededPrng(seed)
    this.kv = this.#connect().kv
  }

  get nowMs(): number {
    return this.programs.cluster.nowMs
  }

  sleep(delayMs: number): Promise<void> {
    return this.programs.cluster.world.sleep(delayMs)
  }

  async until(holds: () => boolean): Promise<void> {
    while (!holds()) await this.sleep(10)
  }

  /** A failure of the work fails the run. */
  background(work: Promise<unknown>): void {
    work.catch((error: unknown) => this.programs.cluster.world.fail(error))
  }

  start(
    rules: Rules,
    { network = (send) => send(), timeoutMs = 30_000, isDeaf }: ProgramOptions = {},
  ) {
    const cluster = this.#connect()
    const real = cluster.kv
    const kv = {
      get: real.get.bind(real),
      delete: real.delete.bind(real),
      list: real.list.bind(real),
      touch: real.touch.bind(real),
      usage: real.usage.bind(real),
      trimHistory: real.trimHistory.bind(real),
      put: (key, value, options) => network(() => real.put(key, value, options), [String(key)]),
      write: (writes, options) =>
        network(
          () => real.write(writes, options),
          writes.map(({ key }) => String(key)),
        ),
    } satisfies Partial<Keys>
    const watch: Cluster['watch'] = (options) =>
      cluster.watch(isDeaf === true ? { ...options, prefix: 'other/' } : options)
    const { world } = this.programs.cluster
    const after = (delayMs: number, callback: () => void) =>
      world.schedule({ delayMs, run: () => world.act(callback) })
    const logger = { info() {}, warn: (_: object, text: string) => void this.warnings.push(text) }
    const clock = { monotonicMs: () => world.nowMs, wallMs: () => Math.floor(world.nowMs) }
    const pauses = new PauseMeter({ monotonicMs: () => clock.monotonicMs(), after })
    const host = new Host(
      new ClusterHandle('test', { kv: kv as Keys, times: { pauses }, watch } as Cluster),
      { name: LAYOUT.name, timeoutMs, logger },
      {
        clock,
        timers: { after, endOfTurn: (callback) => void after(0, callback) },
        prng: this.prng,
        newId: () => `id${++this.#idCount}`,
      },
    )
    const store = new Store(host, rules)
    store.retain()
    return { kv, store }
  }

  #connect(): Cluster {
    return new Cluster(this.programs.rpcClientOf(++this.#idCount), 'program')
  }
}

/** The script has a minute of simulated time, on a cluster without faults of its own. */
export function scripted(
  script: (world: QueueWorld) => Promise<void>,
  quotaBytes = Infinity,
): Scenario {
  return (seed) => {
    const world = new QueueWorld(seed, { quotaBytes })
    return world.programs.run([() => world.sleep(3000).then(() => script(world))])
  }
}

export function check(rule: string, holds: boolean, seen?: unknown): void {
  if (!holds) throw new CheckFailure(rule, `${rule}: ${inspect(seen)}`)
}

export function checkEqual(rule: string, actual: unknown, expected: unknown): void {
  check(rule, isDeepStrictEqual(actual, expected), { actual, expected })
}

export const upTo = (length: number) => Array.from({ length }, (_, i) => i)
