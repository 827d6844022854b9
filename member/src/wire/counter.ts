// A counter is a safe integer, stored as decimal text. Members and clients read it by the same
// rule, which is part of the replicated state machine and changes only with a new feature level.

const MINUS = 0x2d
const ZERO = 0x30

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
  const value = parseCounter(stored)
  if (!Number.isSafeInteger(value)) return 'notCounter'
  return Number.isSafeInteger(value + by) ? value + by : 'counterOverflow'
}

/** For so few bytes, a loop is much cheaper than a conversion by Buffer. */
export function counterBytes(value: number): Uint8Array {
  const text = String(value)
  const bytes = new Uint8Array(text.length)
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i)
  return bytes
}

/** Returns NaN unless the text is an integer as `String` writes it, so "007" and "-0" are none. */
function parseCounter(text: Uint8Array): number {
  const start = text[0] === MINUS ? 1 : 0
  if (text.length === start || (text[start] === ZERO && text.length > 1)) return NaN
  let value = 0
  for (let i = start; i < text.length; i++) {
    const digit = text[i]! - ZERO
    if (digit < 0 || digit > 9) return NaN
    value = 10 * value + digit
  }
  return start === 0 ? value : -value
}
