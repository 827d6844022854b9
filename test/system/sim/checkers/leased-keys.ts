// Checks that the end of a lease deletes all its keys, and no others, in one revision (F49). It
// compares with the chronicle, which must receive each entry first.

import type { SimMember } from '../../../../member/src/simulator/member.ts'
import type { Chronicle } from './chronicle.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
} from '../../../../member/src/simulator/checkers/checker.ts'

export class LeasedKeys implements Checker {
  readonly name = 'leased keys'
  readonly #chronicle: Chronicle

  constructor(chronicle: Chronicle) {
    this.#chronicle = chronicle
  }

  onApplied(member: SimMember, { index, result }: AppliedEntry): void {
    const outcome = result?.outcome
    if (outcome?.type !== 'leaseRevoke' || outcome.revision !== this.#chronicle.revision) return
    const { id, revision } = outcome
    const left = this.#chronicle.attachedTo(id)
    if (left.length > 0) this.#fail(member, `${left.join()} still hang on lease ${id}, which ended`)
    // A lease without keys makes no revision, so the newest one belongs to an earlier entry.
    if (index !== this.#chronicle.index) return
    const changes = this.#chronicle.at(revision) ?? []
    const others = changes.filter(
      ({ after, before }) => after !== undefined || before?.lease !== id,
    )
    if (others.length === 0) return
    const keys = others.map(({ key }) => key).join()
    this.#fail(member, `${keys} go with lease ${id}, on which they did not hang`)
  }

  #fail({ name }: SimMember, what: string): never {
    throw new CheckFailure(this.name, `on ${name} ${what}`)
  }
}
