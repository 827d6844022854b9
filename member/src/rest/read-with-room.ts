// Makes a read wait until the memory budget has room for its answer. A waiting request holds no
// result and no place in admission control. It reads again when its turn has come.

import { RaftbaseError } from '../../../lib/errors.ts'
import { SMALL_ANSWER_BYTES } from '../budget/account.ts'
import type { RequestScope } from './ledger.ts'
import type { Services } from './plugin.ts'

interface SizedRead<Result> {
  readonly read: () => Promise<Result>
  /** Returns the memory that the answer holds while it is sent. */
  readonly bytesOf: (result: Result) => number
}

/** The room stays reserved until the answer is written. Rejects if the client goes away. */
export async function readWithinBudget<Result>(
  scope: RequestScope,
  { budget, ledger, gate }: Services,
  { read, bytesOf }: SizedRead<Result>,
): Promise<Result> {
  const { request, response } = scope
  const account = budget.accountOf(request.socket)
  const maybeReserve = (bytes: number): boolean => {
    // Pipelined answers must not fill the budget: the answer before them may still need room.
    const isEarly = response.socket === null && bytes > SMALL_ANSWER_BYTES
    if (isEarly && budget.answerBytes + bytes > budget.limitBytes / 8) return false
    if (scope.isAborted || !account.admit(bytes)) return false
    ledger.reserve(scope, bytes)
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
  if (!scope.isAborted) ledger.reserve(scope, bytesOf(result))
  return result
}
