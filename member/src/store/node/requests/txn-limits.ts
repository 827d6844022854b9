// The limits that a transaction must meet before it is proposed: every member can decode its log
// entry, and applying it does not hold up later entries for long. Committed entries are never
// checked against these limits, so members with other versions or settings reach the same state.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { TxnBody } from '../../apply/request.ts'
import { refusalOfRequest, type StateMachine } from '../../apply/state-machine.ts'
import type { Principal } from '../../auth/auth-store.ts'
import type { TxnOp } from '../../mvcc/store.ts'
import { NESTING_MAX } from '../../../wire/reader.ts'
import { authError } from './outcomes.ts'

/**
 * How many nested transactions may surround an operation. In a log entry, an operation of the
 * outermost transaction is three messages deep, and each nested transaction adds two.
 */
const TXN_DEPTH_MAX = Math.floor((NESTING_MAX - 3) / 2)

/** Returns why the transaction must not be proposed, or undefined if it may be. */
export function whyTxnRefused(
  txn: TxnBody,
  state: StateMachine,
  { caller, keysMax }: { readonly caller: Principal | undefined; readonly keysMax: number },
): RaftbaseError | undefined {
  if (isTooDeep(txn.success, 0) || isTooDeep(txn.failure, 0)) {
    const message = `an operation is inside more than ${TXN_DEPTH_MAX} nested transactions: flatten the transaction`
    return new RaftbaseError('INVALID_ARGUMENT', message, { details: { reason: 'txnDepth' } })
  }
  if (state.store.isTxnWithin(txn, keysMax)) return undefined
  // A caller without permission must not learn how many keys a range has.
  const refusal = refusalOfRequest(state, caller, txn)
  if (refusal !== undefined) return authError(refusal)
  const message = `the transaction would examine more than ${keysMax} keys while other writes wait: narrow its guards and ranges, read in a separate request, or raise -max-txn-keys`
  return new RaftbaseError('INVALID_ARGUMENT', message, { details: { reason: 'txnKeys' } })
}

function isTooDeep(ops: readonly TxnOp[], depth: number): boolean {
  if (depth > TXN_DEPTH_MAX) return ops.length > 0
  for (const op of ops) {
    if (op.type !== 'txn') continue
    if (isTooDeep(op.txn.success, depth + 1) || isTooDeep(op.txn.failure, depth + 1)) return true
  }
  return false
}
