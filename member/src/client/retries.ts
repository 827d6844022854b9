// Decides what becomes of a call after a failed attempt. Every retry of a call, alone or in a batch,
// is decided here.

import type { RaftbaseError } from '../../../lib/errors.ts'
import type { Reply } from './channel.ts'
import { isRetryable, mayHaveHappened } from './failures.ts'

/** A member that lags behind the cluster's feature level gets this many attempts to catch up. */
const LAGGING_FAILURES_MAX = 6

/** `fail` says that the call had no effect, and `unknown` that it may have had one. */
export type CallVerdict = 'retry' | 'sendAlone' | 'fail' | 'unknown'

/**
 * These hold for all calls of a batch. `split` sends them in smaller batches, and `unbatch` in none.
 * `withdraw` sends a copy without the writes, whose results tell whether another copy was applied.
 */
export type BatchVerdict = 'split' | 'unbatch' | 'withdraw'

export interface Attempt {
  readonly isRead: boolean
  /** True if a second copy does no harm, because the request is idempotent or has a number. */
  readonly isRepeatable: boolean
  /** True if this attempt or an earlier one may have applied a write. */
  readonly isInDoubt: boolean
  /** True if the call has no time for another attempt, or the client is closed. */
  readonly isLast: boolean
  readonly isBatched: boolean
  /** True if a write that had to follow the call has been applied. */
  readonly isOvertaken?: boolean
}

/** The facts about a batch that has failed as a whole. */
export interface BatchAttempt {
  readonly failures: number
  readonly hasSession: boolean
  /** True if it deletes a prefix beside other writes, which members of 0.5.0 refuse. */
  readonly sharesPrefixDelete: boolean
  readonly isWithdrawn: boolean
}

export function decideRetry(error: RaftbaseError, attempt: Attempt): CallVerdict
export function decideRetry(
  error: RaftbaseError,
  attempt: Attempt,
  batch: BatchAttempt,
): CallVerdict | BatchVerdict
export function decideRetry(
  error: RaftbaseError,
  { isRead, isRepeatable, isInDoubt, isLast, isBatched, isOvertaken = false }: Attempt,
  batch?: BatchAttempt,
): CallVerdict | BatchVerdict {
  const { code, details } = error
  const ending = isInDoubt && !isRead ? 'unknown' : 'fail'
  const mayPass = isRetryable(error, isRepeatable)
  if (isOvertaken) return ending
  if (batch !== undefined) {
    // The session proves the feature level, unless the cluster has been restored since.
    const mayLag = details['reason'] === 'levelTooLow' && batch.hasSession
    if (mayLag && batch.failures <= LAGGING_FAILURES_MAX) return isLast ? ending : 'retry'
    if (code === 'REQUEST_TOO_LARGE' && !isInDoubt) return 'split'
    const isUnfit =
      code === 'REQUEST_TOO_LARGE' || (code === 'INVALID_ARGUMENT' && batch.sharesPrefixDelete)
    if (isUnfit && batch.hasSession && !batch.isWithdrawn) return 'withdraw'
    // A proxy may admit only the methods that it knows.
    const isBarred = !batch.hasSession && (!mayPass || isRefusedByProxy(error))
    if (!isInDoubt && (code === 'LEVEL_UNSUPPORTED' || isBarred)) return 'unbatch'
  }
  if (mayPass) return isLast ? ending : 'retry'
  // A read may have been refused only because it travelled with writes.
  return isRead && isBatched && !isInDoubt ? 'sendAlone' : ending
}

/** Returns true if a request with this reply may have been applied. */
export function leavesDoubt(reply: Reply, error: RaftbaseError): boolean {
  return reply.isUnanswered === true || mayHaveHappened(error)
}

/**
 * A proxy that repeats a request passes on only the last response. A refusal that depends on the
 * member or the moment therefore says nothing about the other copies.
 */
export function mayHideCopy({ isUnsent, isDirect }: Reply, error: RaftbaseError): boolean {
  if (isUnsent === true || isDirect === true || isRefusedByProxy(error)) return false
  return !holdsForAllCopies(error)
}

/** Returns true for a refusal that depends on neither the member nor the moment. */
export function holdsForAllCopies(error: RaftbaseError): boolean {
  return !isRetryable(error, true) && error.code !== 'MEMBER_REMOVED'
}

function isRefusedByProxy({ details }: RaftbaseError): boolean {
  return Number(details['httpStatus']) < 500
}
