// The reasons for which a holder can lose a lock, and the errors that report them.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'

const EXPLANATIONS = {
  blocked: "this program's event loop was blocked or paused until ttlSeconds had run out",
  expired:
    "it was not renewed within ttlSeconds, because no majority of the members responded or this program's event loop was blocked",
  deleted: 'its key was deleted, or its lease was revoked or has expired',
  released: 'this program released it by calling close() or leave()',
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
  const message = `${subject} ${verb}: ${EXPLANATIONS[reason]}${detail}`
  return new RaftbaseError('LOCK_LOST', message, { details: { reason }, cause })
}

export function isLockLost(error: unknown): boolean {
  return hasCode(error, 'LOCK_LOST')
}

/** Returns true if work whose lock was lost can have failed with this error for that reason. */
export function mayFollowFromLoss(error: unknown): boolean {
  return error instanceof RaftbaseError || (error instanceof Error && error.name === 'AbortError')
}
