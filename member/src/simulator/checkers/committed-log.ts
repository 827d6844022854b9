// Reconstructs the log of committed entries from the members' commit indexes, and checks two
// properties. Leader Completeness (§5.4): a new leader has all of these entries. State Machine
// Safety (§5.4.3), first half: no two members commit different entries at the same index.

import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import type { Status } from '../../store/raft/ready.ts'
import type { SimMember } from '../member.ts'
import { CheckFailure, type Checker, type View } from './checker.ts'

export class CommittedLog implements Checker {
  readonly name = 'leader completeness'
  /** The term of each index, or 0 if no member has revealed it. */
  readonly #terms: number[] = [0]
  /**
   * By index, the term in which the entry was committed. It may be later than the entry's own
   * (§5.4.2).
   */
  readonly #commitTerms: number[] = [0]
  /** How far each member's log has been compared since the member last started. */
  readonly #compared = new Map<SimMember, { readonly startCount: number; readonly index: number }>()

  get committed(): number {
    return this.#terms.length - 1
  }

  onEvent(member: SimMember, _view: View, { committed }: Status): void {
    const last = this.#compared.get(member)
    const from = last?.startCount === member.startCount ? last.index : 0
    if (committed === from) return
    if (committed < from) {
      throw new CheckFailure(this.name, `${member.name} takes back its commit ${from}`)
    }
    for (let index = from + 1; index <= committed; index++) this.#compare(member, index)
    const commitTerm = member.member!.driver.raft.termAt(committed) ?? 0
    while (this.#commitTerms.length <= committed) this.#commitTerms.push(commitTerm)
    this.#compared.set(member, { startCount: member.startCount, index: committed })
  }

  onLog(member: SimMember, fields: Readonly<Record<string, unknown>>, message: string): void {
    if (message !== LOG_EVENTS.roleChanged || fields['to'] !== 'leader') return
    const raft = member.member?.driver.raft
    if (raft === undefined) return
    const ledTerm = fields['term'] as number
    const { firstIndex, lastIndex } = raft.status()
    for (let index = firstIndex; index <= this.committed; index++) {
      const term = this.#terms[index]!
      // The election may be logged late. A leader need not have what a later term committed.
      if (term === 0 || Math.max(term, this.#commitTerms[index]!) > ledTerm) continue
      const own = index > lastIndex ? undefined : raft.termAt(index)
      if (own === term) continue
      const what = `${member.name} leads term ${ledTerm} without committed entry`
      throw new CheckFailure(this.name, `${what} ${index}/${term} (has ${own ?? 'nothing'})`)
    }
  }

  #compare(member: SimMember, index: number): void {
    const term = member.member!.driver.raft.termAt(index) ?? 0
    while (this.#terms.length <= index) this.#terms.push(0)
    const known = this.#terms[index]!
    if (term === 0) return
    if (known === 0) this.#terms[index] = term
    else if (known !== term) {
      const what = `${member.name} commits entry ${index} of term ${term}`
      throw new CheckFailure(this.name, `${what}, another member that of term ${known}`)
    }
  }
}
