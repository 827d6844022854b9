// When a status is written: when it says something new, and otherwise once a minute with nothing new but `checkedAt`, so that
// a status that nobody renews any more can be told from one that is true. What decides by the status never sees that time.

import type { Clock } from '../../../lib/clock.ts'
import { isSameJson } from '../api/canonical.ts'
import type { RaftCluster, RaftClusterStatus } from '../api/raft-cluster.ts'

/** Each renewal is a request for each RaftCluster. */
const RENEWAL_MS = 60_000

/** What this process wrote last for a cluster. */
export interface Told {
  readonly status: RaftClusterStatus
  /** What the API server made of it. */
  readonly resourceVersion: string | undefined
  readonly atMs: number
}

/** What is to be written of `status`; undefined: it is there already, and was confirmed lately. */
export function statusToWrite(
  { status: stored, metadata }: RaftCluster,
  status: RaftClusterStatus,
  { told, clock }: { readonly told: Told | undefined; readonly clock: Clock },
): RaftClusterStatus | undefined {
  const { checkedAt, ...before } = stored
  // An API server with an older definition drops the fields that it does not know: they would be missing for ever.
  const isTold =
    told !== undefined &&
    told.resourceVersion === metadata.resourceVersion &&
    isSameJson(told.status, status)
  const isRecent = told !== undefined && clock.monotonicMs() - told.atMs < RENEWAL_MS
  const isConfirmed = isRecent || isYoung(checkedAt, clock.wallMs())
  if (isConfirmed && (isTold || isSameJson(before, status))) return undefined
  return { ...status, checkedAt: `${new Date(clock.wallMs()).toISOString().slice(0, 19)}Z` }
}

/** One that lies ahead comes from a clock that was wrong, and would look fresh for too long. */
function isYoung(checkedAt: string | undefined, nowMs: number): boolean {
  if (checkedAt === undefined) return false
  return Math.abs(nowMs - Date.parse(checkedAt)) < RENEWAL_MS
}
