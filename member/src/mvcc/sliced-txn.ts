// A transaction that writes, and whose guards or ranges are too costly for one go (X12). Its guards are judged in slices before it
// is executed, and its ranges are read in slices afterwards, each as it would have been at its place. The caller changes and
// compacts nothing from the first slice to the last.

import type { RangeResult } from './range.ts'
import { Records } from './records.ts'
import type { RangeQuery, TxnRequest } from './requests.ts'
import { SlicedRead, type Slices } from './sliced-read.ts'
import type { State } from './state.ts'
import type { TxnOpResult } from './txn.ts'
import type { WriteTxn } from './write-txn.ts'

interface PutOff {
  readonly query: RangeQuery
  readonly revision: number
  readonly changeCount: number
  readonly response: { readonly type: 'range'; range: RangeResult }
}

export class SlicedTxn {
  readonly #state: State
  readonly #sliceKeys: number
  /** Of the transactions on the path taken, the outer before the inner. */
  readonly #verdicts: boolean[] = []
  readonly #putOff: PutOff[] = []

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
    return this.#verdicts.shift()!
  }

  /** The response has no rows until `readRanges` has ended. */
  putOff(query: RangeQuery, { revision, changeCount }: WriteTxn): TxnOpResult {
    const range = { ok: true, revision, kvs: new Records(), count: 0, more: false } as const
    const response = { type: 'range', range } as const
    this.#putOff.push({ query, revision, changeCount, response })
    return response
  }

  /** Only the member that answers needs this. */
  *readRanges(): Slices<void> {
    for (const { query, response, ...moment } of this.#putOff) {
      response.range = yield* new SlicedRead(this.#state, this.#sliceKeys, moment).evaluate(query)
      yield
    }
  }
}
