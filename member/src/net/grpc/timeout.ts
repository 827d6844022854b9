// Determines a call's timeout: the client's deadline, capped at the member's limit.

import type { Call } from './connection.ts'

const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}

/** Returns at least one millisecond. A malformed header is ignored. */
export function timeoutOf(call: Call, timeoutMsMax: number): number {
  const text = call.header('grpc-timeout')
  if (text === undefined) return timeoutMsMax
  const unitMs = UNIT_MS[text.at(-1) ?? '']
  const digits = text.slice(0, -1)
  if (unitMs === undefined || !/^\d{1,8}$/.test(digits)) return timeoutMsMax
  return Math.min(timeoutMsMax, Math.max(1, Number(digits) * unitMs))
}
