// Distinguishes an election from an outage. Requests wait for a new leader, so a short election is
// not a failure of the cluster or of its members.

import { conditionOf } from '../../api/conditions.ts'
import type { Observed } from '../observed.ts'
import type { Electorate } from './electorate.ts'
import type { MemberView } from './members.ts'

/** An election normally takes less than a second. */
const ELECTION_SECONDS = 5

/**
 * The time counts from the first reconcile that found no leader, because the last one that found a
 * leader may be ten seconds old.
 */
export function isElecting(
  observed: Observed,
  { serves, responding, quorum }: Electorate,
): boolean {
  const before = conditionOf(observed.cluster.status.conditions, 'QuorumAvailable')
  const wasOut = before?.status !== 'True' && before?.reason !== 'NotBootstrapped'
  return (
    !serves && responding >= quorum && !wasOut && (observed.electingSeconds ?? 0) < ELECTION_SECONDS
  )
}

/** A member that was healthy stays so while it only waits for the result of an election. */
export function duringElection(
  views: readonly MemberView[],
  { cluster }: Observed,
): readonly MemberView[] {
  return views.map((view) => {
    const isWaiting = view.reason === 'NotReady' && view.report?.notReadyReason === 'noLeader'
    const before = cluster.status.members?.find(({ name }) => name === view.name)
    if (!isWaiting || before?.healthy !== true) return view
    return { ...view, healthy: true, reason: undefined, message: undefined }
  })
}
