// Keeps a program's own `close` from crashing it: endless loops end without an error, and calls that
// nobody awaits cause no unhandled rejection.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller } from '../client/caller.ts'
import { isTransient } from '../client/failures.ts'

/**
 * Returns a test for the error that a later `close` causes. A member's failure does not pass it.
 * Nor does an earlier `close`, because a program that starts its loop again would spin for ever.
 */
export function ownCloseOf(caller: Caller): (error: unknown) => boolean {
  const wasOpen = !caller.isClosed
  return (error) => wasOpen && caller.isClosed && caller.failure === undefined && isTransient(error)
}

/**
 * Settles as `call` does, but a rejection that the program's own `close` or `leave` has caused
 * counts as handled. A call that begins after the close has finished is a mistake, and stays loud.
 */
export function quietAtClose<T>(caller: Caller, call: () => Promise<T>): Promise<T> {
  const wasOpen = !caller.isClosed
  const result: Promise<T> = call().catch((error: unknown) => {
    // A program that awaits the call still gets the error.
    if (wasOpen && followsFromClose(caller, error)) result.catch(() => undefined)
    throw error
  })
  return result
}

export function followsFromClose({ isClosing, failure }: Caller, error: unknown): boolean {
  if (failure !== undefined || !(error instanceof RaftbaseError)) return false
  if (error.code === 'LOCK_LOST') return isClosing || error.details['reason'] === 'released'
  return isClosing && isTransient(error)
}
