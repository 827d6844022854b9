// MONO: a member's term never falls, across all its lives (§5.1: it is durable before anything shows it), unless its disk was
// exchanged, or lost a part: then the checker of what disks forget watches. Within a life
// its commit index, applied index and revision do not fall either; a new life begins at what the disk knows of the commit,
// which may be less, and learns the rest from the leader before it answers a linearizable request.

import type { PeerMessage } from '../../raft/message.ts'
import type { Status } from '../../raft/ready.ts'
import type { MemberId } from '../../raft/types.ts'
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
  /** The highest term that left each member. */
  readonly #sentTerms = new Map<MemberId, number>()
  readonly #disks = new Map<MemberId, number>()

  onMessage(message: PeerMessage): void {
    const { type, from, term } = message
    // These speak of a term that nobody is in yet.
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
