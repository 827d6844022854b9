// What this member has seen of the disks of others: a vote or an acknowledgement is on its sender's disk before it leaves. If
// a disk ever holds less, it was exchanged or put back to an earlier state. In memory only: node/start/lives.ts keeps it over restarts.

import type { PeerMessage } from './message.ts'
import type { Tracker } from './tracker.ts'
import type { Index, MemberId, Term } from './types.ts'

export interface Seen {
  /** The highest term it has said anything in; 0: none. */
  readonly term: Term
  /** Up to where its disk has what is committed, as it has acknowledged or said: nobody ever cuts that from a log. 0: nothing. */
  readonly index: Index
}

const NOTHING: Seen = { term: 0, index: 0 }

export class Witness {
  readonly #seen = new Map<MemberId, Seen>()

  hear(message: PeerMessage): void {
    const { from, term } = message
    // A pre-vote speaks of terms that nobody is in.
    if (message.type === 'MsgPreVote' || message.type === 'MsgPreVoteResp') return
    const seen = this.#seen.get(from) ?? NOTHING
    const held = message.type === 'MsgHeartbeat' ? message.held : 0
    if (term <= seen.term && held <= seen.index) return
    this.#seen.set(from, { term: Math.max(term, seen.term), index: Math.max(held, seen.index) })
  }

  /** This member leads: what is committed and acknowledged to it is the same log. */
  take({ peers }: Tracker, committed: Index): void {
    for (const { id, match } of peers) {
      const seen = this.#seen.get(id) ?? NOTHING
      const index = Math.min(match, committed)
      if (index > seen.index) this.#seen.set(id, { ...seen, index })
    }
  }

  of(member: MemberId): Seen {
    return this.#seen.get(member) ?? NOTHING
  }
}
