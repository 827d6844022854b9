// Counts the operations that one store has carried out, for the metrics. The counts are no part of
// the state: they differ between members, and a store that is read from a snapshot begins at zero.

import { DISPOSABLE_MAX } from './slab.ts'
import type { TxnResult } from './txn.ts'

export class OperationCounts {
  range = 0
  put = 0
  delete = 0
  txn = 0
  /** The evicted keys of each disposable class. */
  readonly evicted = Array.from({ length: DISPOSABLE_MAX }, () => 0)

  /** Counts a transaction and the operations of its executed branch. */
  addTxn({ responses }: TxnResult): void {
    this.txn++
    for (const response of responses) {
      if (response.type === 'txn') this.addTxn(response.txn)
      else this[response.type]++
    }
  }
}
