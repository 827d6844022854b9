// The public types of deadlines and counters, and the check of a time to live.

import { isWhole, type Validator } from './options.ts'

/** This is about 285 years. Leases, which older clusters use instead, have the same limit. */
export const TTL_SECONDS_MAX = 9_000_000_000

export const TTL: Validator = {
  accepted: 'a whole number of seconds, from 1 to 9,000,000,000',
  isValid: (value) => isWhole(1)(value) && (value as number) <= TTL_SECONDS_MAX,
}

/** The time at which a key expires. */
export interface Expiry {
  /** The deadline by the cluster's clock. */
  readonly expiresAt: Date
  /** The time that was left when the cluster responded. It does not depend on the local clock. */
  readonly remainingMs: number
}

export interface Incremented {
  /** The counter's value after the increment. */
  readonly value: number
  /** The revision of the store after the increment. */
  readonly revision: number
  /** This is undefined for a counter that does not expire. */
  readonly expiry: Expiry | undefined
}

/** @internal Returns undefined for the deadline 0, which means none. */
export function expiryOf(deadlineMs: number, timeMs: number): Expiry | undefined {
  if (deadlineMs === 0) return undefined
  return { expiresAt: new Date(deadlineMs), remainingMs: Math.max(0, deadlineMs - timeMs) }
}
