// The time to live in a request, and the deadline in a response. A TTL is a query parameter because
// older members refuse an unknown parameter, whereas they would ignore a header.

import { Type } from 'typebox'
import { showTime } from '../../../../lib/point-in-time.ts'
import type { MemberNode, ServingMember } from '../../store/node/facade.ts'
import { type Expiry, positiveInteger } from '../../wire/rest-contract.ts'

/** This is about 285 years, the most that the state machine accepts. */
const TTL_SECONDS_MAX = 9_000_000_000

export function ttlSeconds(description: string) {
  return positiveInteger(description, TTL_SECONDS_MAX)
}

export const EXPIRY_HEADERS = {
  'Raftbase-Expires-At': Type.String({
    format: 'date-time',
    description: "The key's deadline in the cluster's time; absent without one.",
  }),
  'Raftbase-Remaining-Ms': Type.Integer({
    description: 'The milliseconds until the deadline; absent without one.',
  }),
}

export function expiryOf(deadlineMs: number, timeMs: number): Expiry {
  return { expiresAt: showTime(deadlineMs), remainingMs: Math.max(0, deadlineMs - timeMs) }
}

export function expiryHeaders(deadlineMs: number, member: ServingMember) {
  const { expiresAt, remainingMs } = expiryOf(deadlineMs, member.clusterTimeMs())
  return { 'raftbase-expires-at': expiresAt, 'raftbase-remaining-ms': String(remainingMs) }
}

/** A new cluster is about to raise its feature level, and must not refuse its first writes. */
export function afterFirstLevel(node: MemberNode): Promise<void> {
  return new Promise((resolve) => node.mustServe().firstLevel.wait(resolve))
}
