// An application's definition of its state machine, which is validated before any command is
// applied.

import { types } from 'node:util'
import type { Json } from '../entry.ts'
import {
  checkArgument,
  checkOptions,
  FUNCTION,
  isWhole,
  type Validator,
  type Validators,
} from '../options.ts'

/** Deterministic replacements for `Date.now`, `Math.random` and `setTimeout` inside `apply`. */
export interface MachineContext<Command> {
  /** Milliseconds since the Unix epoch. It is the same in every program, and never decreases. */
  readonly now: number
  /**
   * Returns a number in [0, 1) that is the same in every program. It is not fit for secrets.
   * @example
   * const dice = 1 + Math.floor(6 * context.random())
   */
  readonly random: () => number
  /**
   * Applies `command` once, at `now + delayMs` or later. It replaces a timer of the same name.
   * Timers survive restarts. A command that throws is not retried.
   * @example
   * context.setTimer('reservation/17', 60_000, { count: -2 })
   */
  readonly setTimer: (name: string, delayMs: number, command: Command) => void
  /**
   * Cancels the timer with this name, if there is one.
   * @example
   * context.clearTimer('reservation/17')
   */
  readonly clearTimer: (name: string) => void
}

export interface MachineDefinition<State, Command, Result> {
  /** Programs that use the same name share one machine. */
  readonly name: string
  /**
   * The newest version of the rules that this program implements, starting at 1. A new version
   * takes effect with `activate`, which stops the machine in programs that lack it.
   */
  readonly version: number
  /**
   * Returns the first state. A state may hold primitives, BigInt, plain objects, arrays, Map, Set,
   * Date and bytes. Any other value stops the machine at its next snapshot with INTERNAL.
   */
  readonly initial: () => State
  /**
   * Mutates the state. `propose` resolves with its result or rejects with its error. It must be
   * deterministic, so take time and randomness from `context`. `version` is the active version.
   * Changes before a throw are not rolled back. Returning a promise stops the machine with
   * INTERNAL.
   */
  readonly apply: (
    state: State,
    command: Command,
    version: number,
    context: MachineContext<Command>,
  ) => Result
  /** Converts a state that holds instances of your own classes to JSON, without loss. */
  readonly snapshot?: (state: State) => Json | object
  /** Converts the result of `snapshot` back to a state. */
  readonly restore?: (snapshot: Json) => State
}

const CALL = 'machine'

const SYNCHRONOUS: Validator = {
  accepted: 'a synchronous function: commands are applied in a fixed order',
  isValid: (value) =>
    typeof value === 'function' &&
    !types.isAsyncFunction(value) &&
    !types.isGeneratorFunction(value),
}

const NEEDED = {
  name: {
    accepted: 'text that is not empty, without a slash',
    isValid: (value) => typeof value === 'string' && /^[^/]+$/.test(value),
  },
  version: { accepted: 'a whole number, 1 at first', isValid: isWhole(1) },
  initial: FUNCTION,
  apply: SYNCHRONOUS,
} as const satisfies Record<string, Validator>

const VALIDATORS: Validators<MachineDefinition<never, never, never>> = {
  ...NEEDED,
  snapshot: SYNCHRONOUS,
  restore: SYNCHRONOUS,
}

/** Throws INVALID_ARGUMENT. */
export function checkDefinition<State, Command, Result>(
  definition: MachineDefinition<State, Command, Result>,
): void {
  checkOptions(CALL, definition, VALIDATORS)
  for (const name of ['name', 'version', 'initial', 'apply'] as const) {
    checkArgument(CALL, name, definition[name], NEEDED[name])
  }
}

export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  )
}
