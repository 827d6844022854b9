// Lets an endless loop end without an error when its program closes the member or client.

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
