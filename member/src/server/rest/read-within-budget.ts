// Makes a read wait until its response fits the memory budget. A waiting request holds no result
// and no admission slot. It reads again when its turn has come.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { SMALL_RESPONSE_BYTES } from '../../net/budget/account.ts'
import type { RequestScope } from './open-requests.ts'
import type { Services } from './plugin.ts'

interface SizedRead<Result> {
  readonly read: () => Promise<Result>
  /** Returns the memory that the response holds while it is sent. */
  readonly bytesOf: (result: Result) => number
}

/** The memory stays reserved until the response is written. Rejects if the client disconnects. */
export async function readWithinBudget<Result>(
  scope: RequestScope,
  { budget, openRequests, gate }: Services,
  { read, bytesOf }: SizedRead<Result>,
): Promise<Result> {
  const { request, response } = scope
  const account = budget.accountOf(request.socket)
  const maybeReserve = (bytes: number): boolean => {
    // Pipelined responses must not fill the budget, which the response before them may still need.
    const isEarly = response.socket === null && bytes > SMALL_RESPONSE_BYTES
    if (isEarly && budget.responseBytes + bytes > budget.limitBytes / 8) return false
    if (scope.isAborted || !account.admit(bytes)) return false
    openRequests.reserve(scope, bytes)
    return true
  }
  let bytes = 0
  const admitted = await read().then((result) => {
    bytes = bytesOf(result)
    return maybeReserve(bytes) ? result : undefined
  })
  if (admitted !== undefined) return admitted
  gate.leave(scope)
  await new Promise<void>((resolve, reject) => {
    const attempt = (): void => {
      if (scope.isAborted) reject(new RaftbaseError('INVALID_ARGUMENT', 'client has gone'))
      else if (response.socket === null) response.once('socket', attempt)
      else if (maybeReserve(bytes)) resolve()
      else account.wait(scope, bytes, attempt)
    }
    scope.addEventListener('abort', attempt)
    attempt()
  })
  const result = await read()
  // The keys may have grown meanwhile.
  if (!scope.isAborted) openRequests.reserve(scope, bytesOf(result))
  return result
}
