// Fails the reads that found a key long past its deadline. Only a log entry deletes a key, so while
// none can be committed, such a read may neither return the key nor report that it is missing.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { Interval, RangeQuery, Records, TxnRequest, TxnResult } from '../../mvcc/store.ts'

/** A key is overdue this long after its deadline, which normally takes an outage. */
export const OVERDUE_MS = 1000
/** This is longer than a failover, which therefore fails no read. */
const OVERDUE_MS_MAX = 3000
/** A count or a comparison has no rows, so this many keys of its interval are examined. */
const EXAMINED_KEYS_MAX = 1000

export interface Reader {
  readonly stateMachine: Pick<StateMachine, 'store'>
  clusterTimeMs(): number
}

/** Throws TIMEOUT if `query`, whose result is `kvs`, has read such a key. */
export function checkOverdue(member: Reader, query: RangeQuery, kvs: Records): void {
  const limitMs = overdueLimitMs(member)
  if (limitMs === undefined) return
  if (query.countOnly === true) return checkInterval(member, query)
  const { earliestMs } = member.stateMachine.store.deadlines
  for (let row = 0; row < kvs.length; row++) {
    // An earlier deadline is 0 for none, or belongs to a past version.
    if (kvs.deadlineMs(row) < earliestMs || kvs.deadlineMs(row) > limitMs) continue
    const message =
      'a key is past its deadline, but its deletion is not committed yet: check that a majority of the members is connected and has free disk space'
    throw new RaftbaseError('TIMEOUT', message, { details: { reason: 'overdue' } })
  }
}

/** Acts as `checkOverdue`, for the comparisons and ranges of a transaction that only reads. */
export function checkOverdueTxn(member: Reader, txn: TxnRequest, result: TxnResult): void {
  if (overdueLimitMs(member) === undefined) return
  for (const compare of txn.compares) checkInterval(member, compare)
  for (const [i, op] of (result.succeeded ? txn.success : txn.failure).entries()) {
    const done = result.responses[i]!
    if (op.type === 'range' && done.type === 'range') checkOverdue(member, op.range, done.range.kvs)
    else if (op.type === 'txn' && done.type === 'txn') checkOverdueTxn(member, op.txn, done.txn)
  }
}

/** Acts as `checkOverdue`, for a read that has no rows or has not run yet. */
export function checkInterval(member: Reader, { key, rangeEnd }: Interval): void {
  if (overdueLimitMs(member) === undefined) return
  const { store } = member.stateMachine
  const query = { key, rangeEnd, keysOnly: true, limit: EXAMINED_KEYS_MAX }
  const result = store.isCostlyRange(query) ? undefined : store.range(query)
  if (result?.ok === true) checkOverdue(member, query, result.kvs)
}

/** Returns the latest deadline that fails a read, or undefined if no key has one so early. */
function overdueLimitMs(member: Reader): number | undefined {
  const { earliestMs } = member.stateMachine.store.deadlines
  if (earliestMs === Infinity) return undefined
  const limitMs = member.clusterTimeMs() - OVERDUE_MS_MAX
  return earliestMs <= limitMs ? limitMs : undefined
}
