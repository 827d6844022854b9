// Runs the commands of one entry: a program's own, and those that others have requested. The entry
// also writes a receipt for each of these programs, so that no command takes effect twice.

import type { Draft } from './draft.ts'
import { RECEIPTS } from './layout.ts'

/** A batch takes no more commands after this much of `Draft.work`, so that it blocks nobody for long. */
const WORK_MAX = 2000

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
  growthOf(draft: Draft, command: Command, nowMs: number): number
  /** Estimates the cost of a command, where that of one small job is 1. */
  weightOf(command: Command): number
  run(draft: Draft, command: Command, nowMs: number): unknown
}

export interface Request {
  readonly writer: string
  readonly version: number
  /** Programs of release 0.5.0 watch no inbox. */
  readonly hasInbox?: true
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

  /** Runs the first command, and further ones while they have used less than `part` of the work left. */
  run(commands: Numbered<Command>, part = 1): Numbered<Outcome> {
    const draft = this.#draft
    const workMax = draft.work + part * (WORK_MAX - draft.work)
    const outcomes: [number, Outcome][] = []
    for (const [number, command] of commands) {
      outcomes.push([number, this.#runOne(command)])
      if (draft.work >= workMax) break
    }
    return outcomes
  }

  /** Gives each request an equal part of the work. Returns those for which none was left. */
  serve(requests: readonly Request[]): readonly Request[] {
    for (const [i, { writer, commands }] of requests.entries()) {
      if (this.#draft.work >= WORK_MAX) return requests.slice(i)
      if (receiptFor(this.#draft, writer, commands) !== undefined) continue
      // The last part is for the serving program's own commands.
      const outcomes = this.run(commands, 1 / (requests.length - i + 1))
      this.acknowledge(writer, outcomes, outcomes)
    }
    return []
  }

  acknowledge(writer: string, ran: Numbered<Outcome>, outcomes: Receipt['outcomes']): void {
    const through = ran.at(-1)?.[0]
    if (through !== undefined) this.#draft.set(RECEIPTS, writer, { through, outcomes })
  }

  /** A command that throws has no effect. */
  #runOne(command: Command): Outcome {
    const { rules, nowMs, growthMax } = this.#options
    const draft = this.#draft
    const { savepoint } = draft
    const growth = rules.growthOf(draft, command, nowMs)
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
