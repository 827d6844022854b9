// A counter is a safe integer, stored as decimal text. Members and clients read it by the same
// rule, which is part of the replicated state machine and changes only with a new feature level.

import { asBuffer } from '../../../lib/bytes.ts'

/** The length of the longest counter, -9007199254740991. */
export const COUNTER_BYTES_MAX = 17

export const COUNTER_REFUSALS = {
  notCounter:
    'the value of the key is not a safe integer in decimal text: delete the key, or count under another one',
  counterOverflow:
    'the counter would leave the safe integers (2^53 - 1 in either direction): reset it with a put',
} as const

/** Returns the sum of a stored counter and `by`, or the reason why there is none. */
export function addToCounter(
  stored: Uint8Array,
  by: number,
): number | keyof typeof COUNTER_REFUSALS {
  if (stored.length > COUNTER_BYTES_MAX) return 'notCounter'
  const text = asBuffer(stored).toString('latin1')
  const value = Number(text)
  if (!Number.isSafeInteger(value) || String(value) !== text) return 'notCounter'
  return Number.isSafeInteger(value + by) ? value + by : 'counterOverflow'
}
