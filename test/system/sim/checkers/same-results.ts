// Checks that an entry has the same result on all members that apply it, including refusals and
// what transactions read (guarantee 9, F58). A client thus gets the same response from any member.

import type { ApplyOutcome } from '../../../../member/src/store/apply/state-machine.ts'
import { Records } from '../../../../member/src/store/mvcc/records.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
} from '../../../../member/src/simulator/checkers/checker.ts'

interface Seen {
  readonly text: string
  readonly member: SimMember
}

export class SameResults implements Checker {
  readonly name = 'same results'
  readonly #results = new Map<number, Seen>()
  /** The number of entries by reason for refusal, with the others under `done`. */
  readonly counts = new Map<string, number>()

  onApplied(member: SimMember, { index, result }: AppliedEntry): void {
    if (result === undefined) return
    const text = describe(result.outcome)
    const known = this.#results.get(index)
    if (known === undefined) {
      this.#results.set(index, { text, member })
      const { outcome } = result
      const what = outcome.type === 'refused' ? outcome.reason : 'done'
      this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
    } else if (known.text !== text) {
      const what = `${text} on ${member.name} and ${known.text} on ${known.member.name}`
      throw new CheckFailure(this.name, `entry ${index} is answered ${what}`)
    }
  }
}

function describe(outcome: ApplyOutcome): string {
  return JSON.stringify(outcome, (_, value: unknown) => {
    if (value instanceof Records) {
      return Array.from({ length: value.length }, (__, row) => value.at(row))
    }
    return value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : value
  })
}
