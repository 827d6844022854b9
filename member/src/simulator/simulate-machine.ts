// Runs the state machine of an application on a simulated cluster: members crash, stop and are cut off, messages are lost and
// late, and programs come and go, all of it from one seed. At the end every program must have come to the same state, and each
// command that was acknowledged must have been applied once, with the result that its proposer was told.

import { isDeepStrictEqual } from 'node:util'
import { RaftbaseError } from '../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { Keys } from '../client/keys.ts'
import { Machine } from '../client/machine.ts'
import { checkDefinition, type MachineDefinition } from '../client/machine-definition.ts'
import { Programs } from './programs.ts'

export interface MachineSimulation<Command, State> {
  /** The same seed gives the same run. */
  readonly seed: number
  /** What a client proposes next: `draw(n)` is a number from 0 to n - 1. */
  readonly command: (draw: (bound: number) => number) => Command
  /** Judges the state at the end, and throws if it cannot be. */
  readonly check?: (state: State) => void
  /** 3 unless given. */
  readonly programs?: number
}

export interface MachineReport {
  readonly proposed: number
  readonly acknowledged: number
  readonly virtualSeconds: number
}

/** The command of the application with a number, by which it is found again. */
type Numbered<Command> = { readonly n: number; readonly command: Command }

interface Told {
  readonly n: number
  readonly outcome: 'done' | 'threw' | 'undone' | 'unknown'
  readonly result: unknown
}

const REST_MS = 400
/** So few that a run has several. */
const SNAPSHOT_EVERY = 20

/** Rejects with what is wrong, and the seed. */
export async function simulateMachine<State, Command, Result>(
  definition: MachineDefinition<State, Command, Result>,
  options: MachineSimulation<Command, State>,
): Promise<MachineReport> {
  try {
    checkDefinition(definition)
    return await new Simulation(definition, options).run()
  } catch (error) {
    throw new Error(`seed ${options.seed}: ${(error as Error).message}`, { cause: error })
  }
}

class Simulation<State, Command, Result> {
  readonly #definition: MachineDefinition<State, Command, Result>
  readonly #options: MachineSimulation<Command, State>
  readonly #programs: Programs
  readonly #prng: Prng
  readonly #told: Told[] = []
  #count = 0

  constructor(
    definition: MachineDefinition<State, Command, Result>,
    options: MachineSimulation<Command, State>,
  ) {
    this.#definition = definition
    this.#options = options
    this.#programs = new Programs(options.seed, { leases: false })
    this.#prng = new SeededPrng(options.seed)
  }

  async run(): Promise<MachineReport> {
    const { programs = 3 } = this.#options
    await this.#programs.run(Array.from({ length: programs }, (_, i) => () => this.#program(i)))
    await this.#programs.settle(this.#judge(), 'the state cannot be read in the end')
    return {
      proposed: this.#count,
      acknowledged: this.#told.filter(({ outcome }) => outcome === 'done' || outcome === 'threw')
        .length,
      virtualSeconds: Math.round(this.#programs.cluster.nowMs / 1000),
    }
  }

  /** Opens the machine, proposes for a while, ends, and begins again from what is kept. */
  async #program(number: number): Promise<void> {
    const { world } = this.#programs.cluster
    while (!this.#programs.isOver) {
      const machine = await this.#open(number)
      for (let left = 1 + this.#prng.next(60); left > 0 && !this.#programs.isOver; left--) {
        await world.sleep(1 + this.#prng.next(REST_MS))
        await this.#propose(machine)
      }
      machine.close()
    }
  }

  async #open(first: number): Promise<Machine<State, Numbered<Command>, Result>> {
    for (;;) {
      const caller = this.#programs.callerOf(first)
      try {
        return await Machine.open(caller, new Keys(caller), this.#numbered, SNAPSHOT_EVERY)
      } catch (error) {
        if (!(error instanceof RaftbaseError) || error.code === 'INTERNAL') throw error
        // Nobody answered for so long: a program is started again then.
        await this.#programs.cluster.world.sleep(1000)
      }
    }
  }

  async #propose(machine: Machine<State, Numbered<Command>, Result>): Promise<void> {
    const n = ++this.#count
    const command = this.#options.command((bound) => this.#prng.next(bound))
    try {
      this.#told.push({ n, outcome: 'done', result: await machine.propose({ n, command }) })
    } catch (error) {
      const outcome = outcomeOf(error)
      this.#told.push({ n, outcome, result: outcome === 'threw' ? String(error) : undefined })
    }
  }

  /** What the log says happened, compared with what everybody was told and has come to. */
  async #judge(): Promise<void> {
    const caller = this.#programs.callerOf(0)
    const keys = new Keys(caller)
    const entries = await Array.fromAsync(
      keys.list({ prefix: `machine/${this.#definition.name}/log/` }),
    )
    const expected = this.#definition.initial()
    const results = new Map<number, unknown>()
    for (const entry of entries.toSorted((a, b) => a.revision - b.revision)) {
      const { n, command } = (entry.json() as { readonly command: Numbered<Command> }).command
      if (results.has(n)) throw new Error(`command ${n} was applied twice`)
      results.set(
        n,
        resultOf(() => this.#definition.apply(expected, command, 1)),
      )
    }
    for (const { n, outcome, result } of this.#told) {
      if (outcome === 'unknown') continue
      if (outcome === 'undone' && results.has(n))
        throw new Error(`command ${n} was applied after it had failed`)
      if (outcome === 'undone') continue
      if (!results.has(n)) throw new Error(`command ${n} was acknowledged and is lost`)
      if (!isDeepStrictEqual(result, results.get(n)))
        throw new Error(`command ${n} has another result`)
    }
    for (const [i] of this.#programs.cluster.members.entries()) {
      const machine = await this.#open(i)
      const state = await machine.read((current) => structuredClone(current))
      machine.close()
      if (!isDeepStrictEqual(state, expected)) throw new Error('programs have come to other states')
    }
    this.#options.check?.(expected)
  }

  get #numbered(): MachineDefinition<State, Numbered<Command>, Result> {
    const { apply, ...rest } = this.#definition
    return { ...rest, apply: (state, { command }, version) => apply(state, command, version) }
  }
}

function outcomeOf(error: unknown): Told['outcome'] {
  if (!(error instanceof RaftbaseError)) return 'threw'
  return error.code === 'OUTCOME_UNKNOWN' || error.code === 'INTERNAL' ? 'unknown' : 'undone'
}

function resultOf(apply: () => unknown): unknown {
  try {
    return apply()
  } catch (error) {
    return String(error)
  }
}
