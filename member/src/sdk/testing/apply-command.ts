// Applies one command to a machine's state without a cluster. It runs the replica that a real
// machine uses, so commands, states and timers are copied and checked in the same way.

import type { Json } from '../entry.ts'
import {
  checkDefinition,
  type MachineContext,
  type MachineDefinition,
} from '../machine/definition.ts'
import { detach } from '../machine/isolation.ts'
import type { Item } from '../machine/layout.ts'
import { commandLine, type Outcome, Replica } from '../machine/replica.ts'
import { copyValue } from '../machine/state-codec/state-codec.ts'
import { checkOptions, FUNCTION, isWhole, type Validators } from '../options.ts'

export interface ApplyOptions<State> {
  /** The state before the command, by default the initial one. `apply` receives a copy. */
  readonly state?: State | undefined
  /** The value of `context.now`. The default is 0. */
  readonly now?: number | undefined
  /** Replaces `context.random`, whose numbers otherwise depend only on `now`. */
  readonly random?: (() => number) | undefined
  /** The active version of the rules. The default is the newest. */
  readonly version?: number | undefined
}

export interface SetTimer<Command> {
  readonly name: string
  /** The time from which the timer fires, in milliseconds since the Unix epoch. */
  readonly dueMs: number
  readonly command: Command
}

export interface Applied<State, Command, Result> {
  readonly result: Result
  /** The state after the command. */
  readonly state: State
  /** The timers that the command has set, in the order in which they would fire. */
  readonly timers: readonly SetTimer<Command>[]
  /** The names of the timers that it has cleared and not set again. */
  readonly clearedTimers: readonly string[]
}

/**
 * Calls the machine's `apply` once, and throws what it throws.
 * @example
 * import { applyCommand } from 'raftbase/testing'
 *
 * const { result, state } = applyCommand(STOCK, { count: 2 }, { state: { left: 5 } })
 */
export function applyCommand<State, Command, Result>(
  definition: MachineDefinition<State, Command, Result>,
  command: NoInfer<Command>,
  options: ApplyOptions<NoInfer<State>> = {},
): Applied<State, Command, Result> {
  checkDefinition(definition)
  checkOptions('applyCommand', options, validatorsFor(definition.version))
  const { state, now = 0, random, version = definition.version } = options
  const cleared = new Set<string>()
  const observed = (context: MachineContext<Command>): MachineContext<Command> => ({
    ...context,
    random: random ?? context.random,
    clearTimer(name) {
      context.clearTimer(name)
      cleared.add(name)
    },
  })
  const replica = new Replica<State, Command, Result>({
    ...definition,
    initial: () => (state === undefined ? definition.initial() : copyOf(state, definition)),
    apply: (own, given, active, context) => definition.apply(own, given, active, observed(context)),
  })
  replica.version = version
  const lines = [commandLine(command)]
  const entry = { key: String(now), revision: 1, bytes: 0, header: { now }, lines }
  const outcomes: Outcome[] = []
  Array.from(replica.apply(entry, (outcome) => outcomes.push(outcome)))
  const { hasThrown, value } = outcomes[0]!
  if (hasThrown) throw value
  const timers = replica.timers
    .toSorted((a, b) => a.dueMs - b.dueMs || a.order - b.order)
    .map(({ name, dueMs, line }) => {
      return { name, dueMs, command: (JSON.parse(line) as Item).command as Command }
    })
  for (const { name } of timers) cleared.delete(name)
  const result = detach(value) as Result
  return { result, state: replica.state, timers, clearedTimers: [...cleared] }
}

/** The replica copies plain data, but only the definition can copy instances of its classes. */
function copyOf<State>(
  state: State,
  { snapshot, restore }: Pick<MachineDefinition<State, never, never>, 'snapshot' | 'restore'>,
): State {
  if (snapshot === undefined || restore === undefined) return state
  return restore(copyValue(snapshot(state), 'state') as Json)
}

function validatorsFor(newestVersion: number): Validators<ApplyOptions<unknown>> {
  return {
    state: { accepted: 'a state of the machine', isValid: () => true },
    now: { accepted: 'whole milliseconds since the Unix epoch', isValid: isWhole(0) },
    random: FUNCTION,
    version: {
      accepted: `a version of the rules, from 1 to ${newestVersion}`,
      isValid: (value) => isWhole(1)(value) && (value as number) <= newestVersion,
    },
  }
}
