// A table with a value for each ordered pair of members, created on first access. It is consulted
// for every message.

import type { MemberId } from '../../wire/raft-types.ts'

export class PairTable<Value> {
  readonly #rows = new Map<MemberId, Map<MemberId, Value>>()
  readonly #make: () => Value
  /** The pairs, in order of first access. */
  readonly pairs: (readonly [MemberId, MemberId])[] = []

  constructor(make: () => Value) {
    this.#make = make
  }

  of(first: MemberId, second: MemberId): Value {
    const known = this.#rows.get(first)?.get(second)
    if (known !== undefined) return known
    const value = this.#make()
    this.#rows.set(first, (this.#rows.get(first) ?? new Map<MemberId, Value>()).set(second, value))
    this.pairs.push([first, second])
    return value
  }
}
