// Keeps a program's own `close` from crashing it: endless loops end without an error, and calls that
// nobody awaits cause no unhandled rejection.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { RpcClient } from '../client/rpc-client.ts'
import { isTransient } from '../client/failures.ts'

/**
 * Returns a test for the error that a later `close` causes. A member's failure does not pass it.
 * Nor does an earlier `close`, because a program that starts its loop again would spin for ever.
 */
export function ownCloseOf(rpc: RpcClient): (error: unknown) => boolean {
  const wasOpen = !rpc.isClosed
  return (error) => wasOpen && rpc.isClosed && rpc.failure === undefined && isTransient(error)
}

/** Returns true if the program's own `close` or `leave` has caused this error. */
export function followsFromClose({ isClosing, failure }: RpcClient, error: unknown): boolean {
  if (failure !== undefined || !(error instanceof RaftbaseError)) return false
  if (error.code === 'LOCK_LOST') return isClosing || error.details['reason'] === 'released'
  return isClosing && isTransient(error)
}
