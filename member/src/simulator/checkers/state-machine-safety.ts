// State Machine Safety (§5.4.3), second half, and guarantee 9: members at the same applied index
// have the same state, byte for byte (HASH). States are compared periodically during the run, and
// for all members at its end.

import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import type { SimMember } from '../member.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'
import type { Operation } from './history.ts'

/** During the run, states are compared at multiples of this index. */
const EVERY = 16

export class StateMachineSafety implements Checker {
  readonly name = 'state-machine safety'
  readonly #states = new Map<number, { readonly state: string; readonly member: SimMember }>()
  readonly #seen = new Map<SimMember, number>()

  onEvent(member: SimMember): void {
    const { appliedIndex } = member.member!.stateMachine
    if (appliedIndex % EVERY !== 0) return
    if (this.#seen.get(member) === appliedIndex) return
    this.#seen.set(member, appliedIndex)
    this.#compare(member)
  }

  /** The members' own state check must not find a difference either. */
  onLog(member: SimMember, fields: Readonly<Record<string, unknown>>, message: string): void {
    if (message !== LOG_EVENTS.statesDiffer) return
    throw new CheckFailure(this.name, `${member.name} says: ${message} ${JSON.stringify(fields)}`)
  }

  finish(_: readonly Operation[], { current }: View): void {
    for (const member of current) if (member.member !== undefined) this.#compare(member)
  }

  #compare(member: SimMember): void {
    const { stateMachine } = member.member!
    const index = stateMachine.appliedIndex
    // A member that waits to be added starts with an empty state, without even the initial members.
    if (index === 0) return
    // The hash covers only readable data, so it does not always reflect the compact revision.
    const state = `${stateMachine.hash()} compacted ${stateMachine.store.compactRevision}`
    const known = this.#states.get(index)
    if (known === undefined) this.#states.set(index, { state, member })
    else if (known.state !== state) {
      const what = `${member.name} and ${known.member.name} differ after entry ${index}`
      throw new CheckFailure(this.name, `${what}: ${state} and ${known.state}`)
    }
  }
}
