// Decides how long a session's key lives. A renewal adds a margin to the time that the cookie asks
// for, so that the following requests find the deadline late enough and write nothing.

import { TTL_SECONDS_MAX } from '../../expiry.ts'

const MARGIN_PART = 1 / 100
const MARGIN_SECONDS_MAX = 60
/** The deadline moves again once only this part of its margin is left. */
const RESERVE_PART = 1 / 4
/** Keys expire in whole seconds, so any margin would be a large part of a shorter lifetime. */
const MARGIN_FROM_SECONDS = 10
/** A lease, which older clusters use instead of a deadline, lasts this much longer. */
const LEASE_EXTRA_MS = 1000

export interface Lifetime {
  /** The session must last at least this long. */
  readonly neededMs: number
  /** A write gives the key this time to live. With 0, it deletes the key. */
  readonly ttlSeconds: number
}

/** Rounds up, so that no session ends before its cookie. */
export function lifetimeOf(neededMs: number, { hasMargin }: { hasMargin: boolean }): Lifetime {
  let seconds = Math.max(0, Math.ceil(neededMs / 1000))
  if (hasMargin && seconds >= MARGIN_FROM_SECONDS) {
    seconds += Math.min(Math.ceil(seconds * MARGIN_PART), MARGIN_SECONDS_MAX)
  }
  return { neededMs, ttlSeconds: Math.min(seconds, TTL_SECONDS_MAX) }
}

/** Returns true if a key that has `leftMs` to live ends neither too early nor too late. */
export function isCloseEnough(leftMs: number, { neededMs, ttlSeconds }: Lifetime): boolean {
  if (ttlSeconds < MARGIN_FROM_SECONDS) return false
  // A follower's clock lags behind the leader's, so it reports a little more time than is left.
  const reserveMs = (1000 * ttlSeconds - neededMs) * RESERVE_PART
  return leftMs >= neededMs + reserveMs && leftMs <= 1000 * ttlSeconds + LEASE_EXTRA_MS
}
