// The reasons for which a holder can lose a lock, and the errors that report them.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'

const EXPLANATIONS = {
  blocked: "this program's event loop was blocked or paused until ttlSeconds had run out",
  expired:
    "it was not renewed within ttlSeconds, because no majority of the members responded, the connection was congested, or this program's event loop was blocked",
  deleted: 'its key was deleted, or its lease was revoked or has expired',
  released: 'this program released it by calling close() or leave(), or by exiting',
  unconfirmed: 'the cluster did not confirm that it is still held',
} as const

export interface Loss {
  readonly reason: keyof typeof EXPLANATIONS
  readonly cause?: unknown
}

/** `subject` names what was lost, such as `the lock "invoice/17"`. */
export function lossError(subject: string, { reason, cause }: Loss): RaftbaseError {
  const detail = reason === 'unconfirmed' && cause instanceof Error ? ` (${cause.message})` : ''
  const verb = reason === 'deleted' || reason === 'released' ? 'was lost' : 'may have been lost'
  const explanation =
    reason === 'expired' && isDiskFailure(cause)
      ? `it was not renewed within ttlSeconds (${cause.message})`
      : EXPLANATIONS[reason]
  const message = `${subject} ${verb}: ${explanation}${detail}`
  return new RaftbaseError('LOCK_LOST', message, { details: { reason }, cause })
}

/** Returns true if a member refused a call because its own disk is full or hangs. */
export function isDiskFailure(error: unknown): error is RaftbaseError {
  const reason = error instanceof RaftbaseError ? error.details['reason'] : undefined
  return reason === 'diskFull' || reason === 'diskStalled'
}

export function isLockLost(error: unknown): boolean {
  return hasCode(error, 'LOCK_LOST')
}

/** Returns true if work whose lock was lost can have failed with this error for that reason. */
export function mayFollowFromLoss(error: unknown): boolean {
  return error instanceof RaftbaseError || (error instanceof Error && error.name === 'AbortError')
}
