// The MONO check. A member's term never decreases, even across restarts, because it is durable
// before any message carries it (§5.1). The exception is a disk that was replaced or lost a file,
// which ForgottenDisk checks.
//
// Within one process, the commit index, applied index and revision never decrease either. A new
// process starts at the commit index on its disk, which may be lower, and learns the rest from the
// leader before it serves a linearizable request.

import type { PeerMessage } from '../../wire/raft-message.ts'
import type { Status } from '../../store/raft/ready.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { SimMember } from '../member.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

interface Seen {
  readonly startCount: number
  readonly term: number
  readonly committed: number
  readonly applied: number
  readonly revision: number
}

export class Monotone implements Checker {
  readonly name = 'monotone'
  readonly #seen = new Map<SimMember, Seen>()
  /** The highest term that each member has sent in a message. */
  readonly #sentTerms = new Map<MemberId, number>()
  readonly #disks = new Map<MemberId, number>()

  onMessage(message: PeerMessage): void {
    const { type, from, term } = message
    // Pre-votes carry a term that no member has reached yet.
    if (type === 'MsgPreVote' || type === 'MsgPreVoteResp') return
    if (term > (this.#sentTerms.get(from) ?? 0)) this.#sentTerms.set(from, term)
  }

  onEvent(member: SimMember, _view: View, { term, committed }: Status): void {
    const { stateMachine } = member.member!
    const applied = stateMachine.appliedIndex
    const { revision } = stateMachine.store
    const before = this.#seen.get(member)
    const startCount = member.startCount
    if (before?.startCount !== startCount) this.#resetIfDiskChanged(member)
    this.#mustNotFall(member, 'term', this.#sentTerms.get(member.id) ?? 0, term)
    if (before?.startCount === startCount) {
      this.#mustNotFall(member, 'term', before.term, term)
      this.#mustNotFall(member, 'commit index', before.committed, committed)
      this.#mustNotFall(member, 'applied index', before.applied, applied)
      this.#mustNotFall(member, 'revision', before.revision, revision)
    }
    this.#seen.set(member, { startCount, term, committed, applied, revision })
  }

  #resetIfDiskChanged({ id, exchangeCount }: SimMember): void {
    const isAnother = exchangeCount !== (this.#disks.get(id) ?? exchangeCount)
    this.#disks.set(id, exchangeCount)
    if (isAnother) this.#sentTerms.delete(id)
  }

  #mustNotFall(member: SimMember, what: string, before: number, after: number): void {
    if (after >= before) return
    throw new CheckFailure(this.name, `${what} of ${member.name} falls from ${before} to ${after}`)
  }
}
