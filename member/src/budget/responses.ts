// Charges HTTP/1.1 responses to the budget.

import type { ServerResponse } from 'node:http'
import type { ByteBudget } from './byte-budget.ts'

/** Call this once a whole response has been written. It counts what the kernel has not taken. */
export function chargeResponse(budget: ByteBudget, response: ServerResponse): void {
  const bytes = response.writableLength
  if (bytes > 0) budget.accountOf(response.req.socket).wrote(bytes, response)
}
