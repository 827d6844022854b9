// Checks read-index reads (§6.4). A leader responds to another member's read only after a majority
// has confirmed its leadership since the read was requested. The checker counts the heartbeat
// responses and forwarded reads that were sent, independently of the leader.

import type { MsgReadIndexResp, PeerMessage } from '../../wire/raft-message.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

export class ReadRule implements Checker {
  readonly name = 'read rule'
  /** The time at which each read was first requested, by its context. */
  readonly #requestedMs = new Map<string, number>()
  /** The time at which each member last confirmed a leader, by leader and term, then by member. */
  readonly #confirmedMs = new Map<string, Map<MemberId, number>>()

  onMessage(message: PeerMessage, view: View): void {
    switch (message.type) {
      case 'MsgReadIndex':
        if (!this.#requestedMs.has(message.context))
          this.#requestedMs.set(message.context, view.nowMs)
        this.#confirm(message, view)
        return
      case 'MsgHeartbeatResp':
        if (message.context !== '') this.#confirm(message, view)
        return
      case 'MsgReadIndexResp':
        if (!message.reject) this.#check(message, view)
        return
      default:
    }
  }

  #confirm({ from, to, term }: PeerMessage, { nowMs }: View): void {
    const key = `${to} ${term}`
    const confirmed = this.#confirmedMs.get(key) ?? new Map<MemberId, number>()
    this.#confirmedMs.set(key, confirmed.set(from, nowMs))
  }

  #check({ from, term, context }: MsgReadIndexResp, { members, nameOf }: View): void {
    const leader = members.find(({ id }) => id === from)?.member
    const requestedMs = this.#requestedMs.get(context)
    if (leader === undefined || requestedMs === undefined) return
    const { voters, votersOutgoing } = leader.driver.raft.confState
    const confirmed = this.#confirmedMs.get(`${from} ${term}`)
    const hasMajority = (ids: readonly MemberId[]): boolean => {
      const count = ids.filter(
        (id) => id === from || (confirmed?.get(id) ?? -1) >= requestedMs,
      ).length
      return ids.length === 0 || 2 * count > ids.length
    }
    if (hasMajority(voters) && hasMajority(votersOutgoing)) return
    const what = 'without asking whether it still leads'
    throw new CheckFailure(this.name, `${nameOf(from)} answers a read of term ${term} ${what}`)
  }
}
