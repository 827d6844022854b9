// Transfers leadership to another voter on request, and waits until the transfer is confirmed.

import { type Clock, pause, type Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type { Driver } from '../loop/driver.ts'
import type { LeaderWatch } from './leader-watch.ts'
import type { CallOptions } from '../types.ts'
import { mustLead } from './must-lead.ts'
import { awaitsFirstResponse, bestSuccessor } from './successor.ts'

const RESPONSE_POLL_MS = 10

interface TransferringMember {
  readonly id: MemberId
  readonly driver: Driver
  readonly leaderWatch: LeaderWatch
  readonly clock: Clock
  readonly timers: Timers
}

/** Transfers to `target`, or to the most caught-up voter. See `ServingMember.transferLeader`. */
export async function transferLeader(
  member: TransferringMember,
  target: MemberId | undefined,
  options: CallOptions,
): Promise<MemberId> {
  const { id, driver, leaderWatch, clock, timers } = member
  const deadlineMs = clock.monotonicMs() + options.timeoutMs
  const leftMs = (): number => Math.max(0, deadlineMs - clock.monotonicMs())
  // A leader that gets no response steps down after an election timeout, which ends this wait.
  const mustWait = () => target !== id && !driver.hasEnded && awaitsFirstResponse(driver.raft)
  while (mustWait() && leftMs() > 0) await pause(timers, RESPONSE_POLL_MS)
  mustLead(member)
  const chosen = target ?? bestSuccessor(driver.raft)
  if (chosen === undefined) {
    const details = { instead: 'start another voter, or promote a learner first' }
    throw new RaftbaseError('NO_LEADER', 'no other voter can take over', { details })
  }
  if (chosen === id) return chosen
  const peer = driver.raft.status().progress.find((one) => one.id === chosen)
  if (peer?.recentlyActive === false) {
    // An attempt would block every write for an election timeout.
    throw new RaftbaseError('NOT_READY', 'the target of the leadership transfer does not respond', {
      details: { reason: 'silent', member: chosen },
    })
  }
  const result = driver.transferLeader(chosen)
  if (!result.accepted) {
    throw new RaftbaseError('INVALID_ARGUMENT', 'leadership cannot be transferred to that member', {
      details: { field: 'target', target: chosen, reason: result.reason },
    })
  }
  await leaderWatch.waitForLeader(chosen, { timeoutMs: leftMs() })
  return chosen
}
