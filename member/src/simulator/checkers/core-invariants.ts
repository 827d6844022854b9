// Periodically runs the core's own invariant checks that are too expensive for every Ready: its log
// entry by entry, its configuration, and how its state follows from an earlier state of the same
// process.

import type { RawNode } from '../../store/raft/raw-node.ts'
import type { SimMember } from '../member.ts'
import type { Checker } from './checker.ts'

/**
 * The number of a process's events between two checks. A log has a few hundred entries, so one
 * check costs about as much as these events.
 */
const EVERY = 64

export class CoreInvariants implements Checker {
  readonly name = 'core invariants'
  /** The number of events until the next check, for each process's core. */
  readonly #left = new WeakMap<RawNode, number>()

  onEvent(member: SimMember): void {
    const { raft } = member.member!.driver
    const left = this.#left.get(raft) ?? EVERY
    this.#left.set(raft, left > 1 ? left - 1 : EVERY)
    if (left === 1) raft.verify()
  }
}
