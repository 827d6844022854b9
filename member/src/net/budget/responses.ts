// Charges HTTP/1.1 responses to the budget.

import type { ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import type { ByteBudget } from './byte-budget.ts'

/** Returns a response body that takes one slice at a time, as its client reads. */
export function bodyOf(slices: Iterable<Uint8Array>): Readable {
  return Readable.from(slices, { objectMode: false, highWaterMark: 0 })
}

/** Call this after a write to the response. It counts what the kernel has not taken. */
export function chargeResponse(budget: ByteBudget, response: ServerResponse): void {
  const bytes = response.writableLength
  if (bytes > 0) budget.accountOf(response.req.socket).wrote(bytes, response)
}
