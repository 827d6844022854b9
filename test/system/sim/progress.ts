// Checks that a faulty minority blocks nobody. Each member has an embedded program and a client that
// began there. While the fault lasts, all but the minority's embedded programs must get locks and
// messages within a bound, and must own the leadership, the schedule and all partitions.
//
// The bound is the TTL plus four election timeouts, or nine with cut links, and then 2.5 s for each
// step.

import { isTransient } from '../../../member/src/client/failures.ts'
import type { RpcClient } from '../../../member/src/client/rpc-client.ts'
import { Machine } from '../../../member/src/sdk/machine/machine.ts'
import { Cluster } from '../../../member/src/sdk/cluster.ts'
import { isLockLost } from '../../../member/src/sdk/lock-loss.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { ELECTION_MS, Scenario } from './scenario.ts'
import { rpcClientOf } from './served-clients.ts'

const TTL = { ttlSeconds: 4 }
const PARTITIONS = 10
/** The TTL, and the time to notice the fault and to elect a leader. */
const SETTLE_MS = 1000 * TTL.ttlSeconds + 4 * ELECTION_MS
/** From then on, everything must happen in each period of this length. */
const PERIOD_MS = 2500
const PERIODS = 2

interface Fault {
  begin(member: SimMember, scenario: Scenario): void
  /** The additional time for a fault that is noticed only by a longer silence. */
  readonly extraMs?: number
}

export const FAULTS = {
  crash: { begin: (member) => member.crash(undefined) },
  fullDisk: { begin: (member) => member.disk.fill() },
  hungDisk: { begin: (member) => member.disk.hang() },
  isolation: { begin: (member, scenario) => scenario.cutOff(member, 'both'), extraMs: 5000 },
  lostInput: { begin: (member, scenario) => scenario.cutOff(member, 'in'), extraMs: 5000 },
  lostOutput: { begin: (member, scenario) => scenario.cutOff(member, 'out'), extraMs: 5000 },
} as const satisfies Record<string, Fault>

export type FaultName = keyof typeof FAULTS

/**
 * With an odd seed the minority includes the leader. Of four seeds, the last two have five members.
 * Rejects with the failure of a check.
 */
export async function checkProgress(name: FaultName, seed: number): Promise<void> {
  const count = (seed - 1) % 4 < 2 ? 3 : 5
  const settings = { segmentBytes: 16 * 1024 }
  const scenario = await Scenario.started({ seed, members: count, settings, isQuiet: true })
  const { members, leader, followers } = scenario
  const minority = (seed % 2 === 1 ? [leader, ...followers] : followers).slice(0, (count - 1) / 2)
  // These start first, so that they hold what must move.
  const affected = minority.map((home) => new Program(scenario, { home, isEmbedded: true }))
  await scenario.pass(ELECTION_MS)
  const others = members.flatMap((home) =>
    (minority.includes(home) ? [false] : [false, true]).map(
      (isEmbedded) => new Program(scenario, { home, isEmbedded }),
    ),
  )
  await scenario.pass(ELECTION_MS + scenario.prng.next(2000))
  await mustProgress(scenario, [...affected, ...others], 'before the fault')

  const fault: Fault = FAULTS[name]
  for (const member of minority) fault.begin(member, scenario)
  await scenario.until('a log without space', () => minority.every(hasBegun), 60_000)
  await scenario.pass(SETTLE_MS + (fault.extraMs ?? 0))
  for (let i = 0; i < PERIODS; i++)
    await mustProgress(scenario, others, `in period ${i} of ${name}`)

  scenario.healAll()
  for (const member of minority) {
    member.disk.freeSpace()
    member.disk.release()
    member.start()
  }
  await scenario.pass(SETTLE_MS)
  await mustProgress(scenario, [...affected, ...others], 'after the fault')
}

/** A full disk has no effect until the log has used the space that it has set aside. */
function hasBegun({ disk, member }: SimMember): boolean {
  return !disk.isFull || member!.driver.isDiskFull
}

async function mustProgress(scenario: Scenario, programs: readonly Program[], when: string) {
  for (const { done } of programs) done.clear()
  await scenario.pass(PERIOD_MS)
  const ofEach = ['lock', 'message', 'command', `list of ${programs.length} instances`]
  const partitions = Array.from({ length: PARTITIONS }, (_, i) => `partition ${i}`)
  const missing = [
    ...programs.flatMap(({ name, done }) =>
      ofEach.filter((what) => !done.has(what)).map((what) => `${what} for ${name}`),
    ),
    ...['leadership', 'tick', ...partitions].filter(
      (what) => !programs.some(({ done }) => done.has(what)),
    ),
  ]
  if (missing.length > 0) throw new CheckFailure('progress', `${when}: no ${missing.join(', no ')}`)
}

class Program {
  readonly name: string
  /** The kinds of progress that this program has made in the current period. */
  readonly done = new Set<string>()
  readonly #world: Scenario['cluster']['world']

  constructor(scenario: Scenario, place: Parameters<typeof rpcClientOf>[1]) {
    this.name = `the ${place.isEmbedded ? 'program' : 'client'} of ${place.home.name}`
    this.#world = scenario.cluster.world
    const rpc = rpcClientOf(scenario.cluster, place)
    const cluster = new Cluster(rpc, this.name)
    cluster.registration.start(TTL)
    const work = (what: string, signal: AbortSignal) =>
      this.#repeat(async () => this.done.add(what), signal)
    const onError = (error: unknown): void => this.#mustBeOutage(error)
    Promise.all([
      this.#repeat(() => cluster.lock('l', () => this.done.add('lock'), TTL)),
      this.#repeat(() => cluster.publish('t', 'hello')),
      this.#repeat(async () =>
        this.done.add(`list of ${(await cluster.instances()).length} instances`),
      ),
      cluster.lead('l', ({ signal }) => work('leadership', signal), TTL),
      cluster.schedule('s', '* * * * * *', () => this.done.add('tick'), { ...TTL, onError }),
      cluster.partitions(
        'p',
        PARTITIONS,
        (held) => work(`partition ${held.partition}`, held.signal),
        { onError },
      ),
      this.#subscribe(cluster),
      this.#runMachine(rpc, cluster),
    ]).catch((error: unknown) => this.#world.fail(error))
  }

  async #subscribe(cluster: Cluster): Promise<void> {
    for await (const _ of cluster.subscribe('t')) this.done.add('message')
  }

  async #runMachine(rpc: RpcClient, { kv }: Cluster): Promise<void> {
    const definition = {
      name: 'm',
      version: 1,
      initial: () => ({ sum: 0 }),
      apply: (state: { sum: number }, amount: number) => (state.sum += amount),
    }
    const host = { onSnapshotFailure: (error: unknown) => this.#mustBeOutage(error) }
    const machine = await Machine.open(rpc, kv, definition, host, {})
    await this.#repeat(() => machine.propose(1).then(() => this.done.add('command')))
  }

  async #repeat(act: () => Promise<unknown>, signal?: AbortSignal): Promise<void> {
    for (;;) {
      if (signal?.aborted === true) return
      await act().catch((error: unknown) => this.#mustBeOutage(error))
      await this.#world.sleep(PERIOD_MS / 3)
    }
  }

  #mustBeOutage(error: unknown): void {
    if (!isTransient(error) && !isLockLost(error)) this.#world.fail(error)
  }
}
