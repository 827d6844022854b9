// What an application says about its state machine, judged before anything is applied.

import { isDeepStrictEqual, types } from 'node:util'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { Json } from './entry.ts'
import { checkArgument, checkOptions, FUNCTION, isWhole, type Kind, type Kinds } from './options.ts'

export interface MachineDefinition<State, Command, Result> {
  /** The same in every program. */
  readonly name: string
  /**
   * The newest rules that this program knows, 1 at first. Newer ones than before are in force from `activate` on, which ends the
   * machine in programs that do not know them.
   */
  readonly version: number
  readonly initial: () => State
  /**
   * Changes the state and returns what `propose` resolves with; what it throws, `propose` rejects with. Deterministic: no clock, no
   * randomness, nothing from outside. `version` is that of the rules in force.
   */
  readonly apply: (state: State, command: Command, version: number) => Result
  /** The state as JSON, for others to begin from; itself, unless these two say otherwise. */
  readonly snapshot?: (state: State) => Json | object
  readonly restore?: (snapshot: Json) => State
}

const CALL = 'machine'

const SYNCHRONOUS: Kind = {
  accepted:
    'a function that returns its result, and no promise of it: commands are applied in one order',
  isIt: (value) =>
    typeof value === 'function' &&
    !types.isAsyncFunction(value) &&
    !types.isGeneratorFunction(value),
}

const NEEDED = {
  name: {
    accepted: 'text that is not empty, without a slash',
    isIt: (value) => typeof value === 'string' && /^[^/]+$/.test(value),
  },
  version: { accepted: 'a whole number, 1 at first', isIt: isWhole(1) },
  initial: FUNCTION,
  apply: SYNCHRONOUS,
} as const satisfies Record<string, Kind>

const KINDS: Kinds<MachineDefinition<never, never, never>> = {
  ...NEEDED,
  snapshot: SYNCHRONOUS,
  restore: SYNCHRONOUS,
}

/** Throws INVALID_ARGUMENT. */
export function checkDefinition<State, Command, Result>(
  definition: MachineDefinition<State, Command, Result>,
): void {
  checkOptions(CALL, definition, KINDS)
  for (const name of ['name', 'version', 'initial', 'apply'] as const) {
    checkArgument(CALL, name, definition[name], NEEDED[name])
  }
  mustBeKept(definition)
}

export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  )
}

/** A state that JSON changes would be another one in the next program. */
function mustBeKept<State, Command, Result>(
  definition: MachineDefinition<State, Command, Result>,
): void {
  if (definition.snapshot !== undefined && definition.restore !== undefined) return
  if (isKept(definition.initial())) return
  throw new RaftbaseError('INVALID_ARGUMENT', 'the state is not JSON: give snapshot and restore', {
    details: { field: 'initial' },
  })
}

function isKept(state: unknown): boolean {
  try {
    return isDeepStrictEqual(JSON.parse(JSON.stringify(state) ?? 'null'), state)
  } catch {
    // A bigint, or an object that holds itself.
    return false
  }
}
