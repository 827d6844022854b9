// Pre-vote (§9.6): a member raises the term for an election only after a majority has granted its
// pre-vote, unless the leader is transferring leadership to it. A member that was partitioned or
// removed therefore does not depose the leader when it reconnects.

import type { MsgVote, PeerMessage } from '../../wire/raft-message.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

export class PreVote implements Checker {
  readonly name = 'pre-vote'
  /** The members that granted a pre-vote, by candidate and term. */
  readonly #granted = new Map<string, Set<MemberId>>()
  /** The elections that belong to a leadership transfer, by candidate and term. */
  readonly #transfers = new Set<string>()

  onMessage(message: PeerMessage, view: View): void {
    if (message.type === 'MsgPreVoteResp' && !message.reject) {
      const key = `${message.to} ${message.term}`
      const granted = this.#granted.get(key) ?? new Set()
      this.#granted.set(key, granted.add(message.from))
    }
    // The first vote requests may find no connection, and later ones no longer have `transfer` set.
    if (message.type === 'MsgTimeoutNow') this.#transfers.add(`${message.to} ${message.term + 1}`)
    if (message.type === 'MsgVote') this.#check(message, view)
  }

  #check({ from, term, transfer }: MsgVote, { members, nameOf }: View): void {
    const key = `${from} ${term}`
    if (transfer) this.#transfers.add(key)
    const candidate = members.find(({ id }) => id === from)?.member
    if (candidate === undefined || this.#transfers.has(key)) return
    const { voters, votersOutgoing } = candidate.driver.raft.confState
    const granted = this.#granted.get(key)
    const hasMajority = (ids: readonly MemberId[]): boolean => {
      const count = ids.filter((id) => id === from || granted?.has(id) === true).length
      return ids.length === 0 || 2 * count > ids.length
    }
    if (hasMajority(voters) && hasMajority(votersOutgoing)) return
    throw new CheckFailure(
      this.name,
      `${nameOf(from)} asks for votes in term ${term} without a majority's leave`,
    )
  }
}
