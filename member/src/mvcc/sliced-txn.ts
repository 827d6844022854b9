// A writing transaction whose guards or ranges are too costly for one go (X12). Its guards are
// judged in slices before it is executed. Its ranges are read in slices afterwards, except that
// the rows of a range are collected at once if a write follows it.
// The caller changes and compacts nothing from the first slice to the last.

import { type Collected, collect, type RangeResult } from './range.ts'
import { Records } from './records.ts'
import type { RangeQuery, TxnRequest } from './requests.ts'
import { SlicedRead, type Slices } from './sliced-read.ts'
import type { State } from './state.ts'
import type { TxnOpResult } from './txn.ts'
import type { WriteTxn } from './write-txn.ts'

interface PutOff {
  readonly query: RangeQuery
  collected?: Collected
  readonly response: { readonly type: 'range'; range: RangeResult }
}

export class SlicedTxn {
  readonly #state: State
  readonly #sliceKeys: number
  /** Of the transactions on the path taken, the outer before the inner. */
  readonly #verdicts: boolean[] = []
  #verdictsTaken = 0
  readonly #putOff: PutOff[] = []
  /** How many of the ranges have been followed by a write. */
  #overtakenCount = 0
  #needsRanges = true

  constructor(state: State, sliceKeys: number) {
    this.#state = state
    this.#sliceKeys = sliceKeys
  }

  *judgeGuards(request: TxnRequest): Slices<void> {
    const succeeded = yield* new SlicedRead(this.#state, this.#sliceKeys).guards(request)
    this.#verdicts.push(succeeded)
    yield
    for (const op of succeeded ? request.success : request.failure) {
      if (op.type === 'txn') yield* this.judgeGuards(op.txn)
    }
  }

  nextVerdict(): boolean {
    return this.#verdicts[this.#verdictsTaken++]!
  }

  /** Leaves the ranges unread, on a member that does not answer the client. */
  skipRanges(): void {
    this.#needsRanges = false
  }

  /** The response has no rows until `readRanges` has ended. */
  putOff(query: RangeQuery, { revision }: WriteTxn): TxnOpResult {
    const range = { ok: true, revision, kvs: new Records(), count: 0, more: false } as const
    const response = { type: 'range', range } as const
    if (this.#needsRanges) this.#putOff.push({ query, response })
    return response
  }

  /** The index counts keys and skips deleted ones only for the present, which is about to change. */
  beforeWrite(): void {
    while (this.#overtakenCount < this.#putOff.length) {
      const range = this.#putOff[this.#overtakenCount++]!
      if ((range.query.revision ?? 0) <= 0) range.collected = collect(this.#state, range.query)
    }
  }

  *readRanges(): Slices<void> {
    const read = new SlicedRead(this.#state, this.#sliceKeys)
    for (const { query, collected, response } of this.#putOff) {
      const { revision } = response.range
      response.range = { ...(yield* read.evaluate(query, collected)), revision }
      yield
    }
  }
}
