// Checks what a leader may commit (guarantee 1; §5.3, §5.4.2, §6). It may commit by counting only
// entries of its own term, and only if a majority of the voters has them: followers by
// acknowledging them, the leader by fsyncing them. A joint configuration needs a majority of both
// halves. The checker counts the acknowledgements that were sent, independently of the leader.

import type { PeerMessage } from '../../wire/raft-message.ts'
import type { ConfState, MemberId } from '../../wire/raft-types.ts'
import type { Status } from '../../store/raft/ready.ts'
import type { SimMember } from '../member.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

interface Seen {
  readonly startCount: number
  readonly ledTerm: number | undefined
  readonly committed: number
  readonly confState: ConfState
}

export class CommitRule implements Checker {
  readonly name = 'commit rule'
  /** The highest index that each voter has acknowledged, by leader and term, then by voter. */
  readonly #acknowledged = new Map<string, Map<MemberId, number>>()
  readonly #seen = new Map<SimMember, Seen>()

  onMessage(message: PeerMessage): void {
    if (message.type !== 'MsgAppResp' || message.reject) return
    const { from, to, term, index } = message
    const key = `${to} ${term}`
    let acknowledged = this.#acknowledged.get(key)
    if (acknowledged === undefined) {
      acknowledged = new Map()
      this.#acknowledged.set(key, acknowledged)
    }
    if (index > (acknowledged.get(from) ?? 0)) acknowledged.set(from, index)
  }

  onEvent(member: SimMember, _view: View, status: Status): void {
    const { raft } = member.member!.driver
    const { confState, role } = raft
    const { term, committed, persistedIndex } = status
    const before = this.#seen.get(member)
    const ledTerm = role === 'leader' ? term : undefined
    const startCount = member.startCount
    this.#seen.set(member, { startCount, ledTerm, committed, confState })
    // In the event in which it becomes leader, a member may commit what it learned earlier.
    if (before?.startCount !== startCount || ledTerm === undefined || before.ledTerm !== ledTerm)
      return
    if (committed === before.committed) return
    const entryTerm = raft.termAt(committed)
    if (entryTerm !== term) {
      this.#fail(member, committed, `of term ${String(entryTerm)} by counting in term ${term}`)
    }
    const acknowledged = this.#acknowledged.get(`${member.id} ${term}`)
    const has = (id: MemberId): boolean =>
      (id === member.id ? persistedIndex : (acknowledged?.get(id) ?? 0)) >= committed
    // The event may have committed under the previous configuration and then applied a new one.
    if (isByMajority(before.confState, has) || isByMajority(confState, has)) return
    this.#fail(member, committed, 'that no majority acknowledged')
  }

  #fail({ name }: SimMember, index: number, what: string): never {
    throw new CheckFailure(this.name, `${name} commits entry ${index} ${what}`)
  }
}

function isByMajority(
  { voters, votersOutgoing }: ConfState,
  has: (id: MemberId) => boolean,
): boolean {
  const hasMajority = (ids: readonly MemberId[]): boolean =>
    ids.length === 0 || 2 * ids.filter(has).length > ids.length
  return hasMajority(voters) && hasMajority(votersOutgoing)
}
