// The highest term and index that each peer is known to have on disk. A vote or an acknowledgement
// is durable before it is sent, so a disk that later holds less was replaced or rolled back.
// This copy is in memory; node/start/lives.ts keeps it across restarts.

import type { PeerMessage } from './message.ts'
import type { Tracker } from './tracker.ts'
import type { Index, MemberId, Term } from './types.ts'

export interface Seen {
  /** The highest term it has said anything in; 0: none. */
  readonly term: Term
  /** The highest committed index that this peer is known to have on disk, or 0. */
  readonly index: Index
}

const NOTHING: Seen = { term: 0, index: 0 }

export class PeerWatermarks {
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
