// Runs the commands of one entry: a program's own, and those that others have requested. The entry
// also writes a receipt for each of these programs, so that no command takes effect twice.

import type { Draft } from './draft.ts'
import { RECEIPTS } from './layout.ts'

/** Commands and outcomes are JSON, because they may pass between programs. */
export interface Command {
  readonly name: string
  readonly queue: string
  readonly args: unknown
}

export interface Outcome {
  readonly value?: unknown
  readonly error?: { readonly message: string; readonly code?: number | undefined }
  /** The command did not run, for lack of space. */
  readonly isFull?: true
}

export type Numbered<T> = readonly (readonly [number: number, item: T])[]

export interface Rules {
  /** A program runs only the requests of programs with the same version. */
  readonly version: number
  /** Returns one of GROWTH. */
  growthOf(command: Command): number
  run(draft: Draft, command: Command, nowMs: number): unknown
}

export interface Request {
  readonly writer: string
  readonly version: number
  /** The wall time at which the request was made. */
  readonly sentMs: number
  /** These begin with the writer's oldest command that has no outcome. */
  readonly commands: Numbered<Command>
}

export interface Receipt {
  /** No command of the writer up to this number may run any more. */
  readonly through: number
  /** A writer that ran its own commands remembers their outcomes by the ID of the entry. */
  readonly outcomes: Numbered<Outcome> | string
}

/** Returns the writer's receipt if it covers the first of these commands. */
export function receiptFor(
  draft: Draft,
  writer: string,
  commands: Numbered<Command>,
): Receipt | undefined {
  const receipt = draft.get(RECEIPTS, writer) as Receipt | undefined
  return (receipt?.through ?? 0) >= (commands[0]?.[0] ?? Infinity) ? receipt : undefined
}

export class Batch {
  /** The highest growth among the commands that wrote something. */
  growth = 0
  readonly #draft: Draft
  readonly #options: { readonly rules: Rules; readonly nowMs: number; readonly growthMax: number }

  constructor(
    draft: Draft,
    options: { readonly rules: Rules; readonly nowMs: number; readonly growthMax: number },
  ) {
    this.#draft = draft
    this.#options = options
  }

  run(commands: Numbered<Command>): Numbered<Outcome> {
    return commands.map(([number, command]) => [number, this.#runOne(command)])
  }

  serve({ writer, commands }: Request): void {
    if (receiptFor(this.#draft, writer, commands) !== undefined) return
    this.acknowledge(writer, commands, this.run(commands))
  }

  acknowledge(writer: string, commands: Numbered<Command>, outcomes: Receipt['outcomes']): void {
    const through = commands.at(-1)?.[0]
    if (through !== undefined) this.#draft.set(RECEIPTS, writer, { through, outcomes })
  }

  /** A command that throws has no effect. */
  #runOne(command: Command): Outcome {
    const { rules, nowMs, growthMax } = this.#options
    const draft = this.#draft
    const { savepoint } = draft
    const growth = rules.growthOf(command)
    if (growth > growthMax) return { isFull: true }
    try {
      const value = rules.run(draft, command, nowMs)
      if (draft.savepoint > savepoint) this.growth = Math.max(this.growth, growth)
      return { value }
    } catch (error) {
      draft.rollBack(savepoint)
      const { message, code } = error as NonNullable<Outcome['error']>
      return { error: { message, code } }
    }
  }
}
