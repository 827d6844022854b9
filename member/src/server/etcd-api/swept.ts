// Lets a call wait until a compaction has removed its old versions from this member's memory.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import type { UnaryCall } from './unary.ts'

const POLL_MS = 5
const WAIT_MS = 60_000

export function onceSwept<Request>(
  call: UnaryCall<Request>,
  member: ServingMember,
  revision: number,
  respond: () => void,
): void {
  const deadlineMs = call.clock.monotonicMs() + WAIT_MS
  const timer = call.timers.every(POLL_MS, () => {
    // The store is looked up each time, because a snapshot may have replaced it.
    const isSwept = member.stateMachine.store.sweptRevision >= revision
    if (!isSwept && !call.isAborted && call.clock.monotonicMs() < deadlineMs) return
    timer.cancel()
    if (isSwept) respond()
    else call.failed(new RaftbaseError('OUTCOME_UNKNOWN', 'old versions were not removed in time'))
  })
}
