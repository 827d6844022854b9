// The reads of a writing transaction that is too costly for one go (X12). Its guards are evaluated
// in slices before it is executed, and each range in slices when its turn comes.

import type { RangeResult } from './range.ts'
import { Records } from './records.ts'
import type { RangeQuery, TxnRequest } from './requests.ts'
import { SlicedRead } from './sliced-read.ts'
import { SliceBudget, type Slices } from './slices.ts'
import type { State } from './state.ts'
import type { WriteTxn } from './write-txn.ts'

export class SlicedTxn {
  readonly budget: SliceBudget
  readonly #state: State
  readonly #skipsRanges: boolean
  /** The guard results of the transactions on the path taken, outer before inner. */
  readonly #guardResults: boolean[] = []
  #guardResultsTaken = 0

  constructor(state: State, options: { sliceKeys: number; skipsRanges: boolean }) {
    this.#state = state
    this.budget = new SliceBudget(options.sliceKeys)
    this.#skipsRanges = options.skipsRanges
  }

  *evaluateGuards(request: TxnRequest): Slices<void> {
    const succeeded = yield* new SlicedRead(this.#state, this.budget).guards(request)
    this.#guardResults.push(succeeded)
    yield
    for (const op of succeeded ? request.success : request.failure) {
      if (op.type === 'txn') yield* this.evaluateGuards(op.txn)
    }
  }

  nextGuardResult(): boolean {
    return this.#guardResults[this.#guardResultsTaken++]!
  }

  /** The range sees what `txn` has changed so far. */
  *range(query: RangeQuery, txn: WriteTxn): Slices<RangeResult> {
    const { revision } = txn
    if (this.#skipsRanges) return { ok: true, revision, kvs: new Records(), count: 0, more: false }
    yield
    return yield* new SlicedRead(this.#state, this.budget, txn).evaluate(query)
  }
}
