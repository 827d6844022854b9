// The leader's part in membership changes that etcd clients request. It makes the changes that
// members send to it, and promotes each member that was added as a voter once that member has
// caught up. It keeps no state that the next leader would need.

import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { addedAs } from '../../../../../lib/contracts/identity.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type { MemberChangeRequest, MemberChangeResponse } from '../../transport/transport.ts'
import type { Access } from '../auth/access.ts'
import type { Identity } from '../identity.ts'
import type { CallOptions } from '../types.ts'
import type { NodeSettings } from '../settings.ts'
import type { FirstLevel } from './first-level.ts'
import type { Membership, MembershipChange } from './membership.ts'

type ChangeResult = MemberChangeResponse['verdict']

/**
 * The most requests that are handled concurrently. Only one change is made at a time in any case.
 */
const REQUESTS_MAX = 64
/** The interval between attempts to promote a member that was added as a voter. */
const PROMOTION_CHECK_MS = 100

export interface MembershipCoordinatorOptions {
  readonly member: {
    readonly identity: Identity
    readonly leader: MemberId | undefined
    readonly stateMachine: StateMachine
    readonly access: Pick<Access, 'mustHave'>
    readonly membership: Membership
    readonly firstLevel: FirstLevel
    transferLeader(target: MemberId | undefined, options: CallOptions): Promise<MemberId>
  }
  readonly isRunning: () => boolean
  readonly settings: NodeSettings
  readonly timers: Timers
  readonly log: Logger
}

export class MembershipCoordinator {
  readonly #options: MembershipCoordinatorOptions
  #requestCount = 0
  #isCheckScheduled = false

  constructor(options: MembershipCoordinatorOptions) {
    this.#options = options
  }

  /** Never rejects. */
  async handle(request: MemberChangeRequest): Promise<ChangeResult> {
    const { member, settings, log } = this.#options
    if (settings.changes.isManaged) return 'managed'
    if (this.#requestCount >= REQUESTS_MAX) return 'again'
    const call = { timeoutMs: settings.publishTimeoutMs, expectedEpoch: request.epoch }
    this.#requestCount++
    try {
      if (this.#needsLeadershipTransfer(request)) return await this.#transferLeadership()
      await member.membership.change(changeOf(request), call)
      // An initial member that never started may have kept the new cluster below its first feature
      // level.
      if (request.action === 'remove') member.firstLevel.changed()
      return 'done'
    } catch (err) {
      const fields = { err, action: request.action, member: request.id }
      if (!(err instanceof RaftbaseError)) log.error(fields, 'membership change failed')
      else log.debug(fields, 'membership change not applied')
      return resultOf(err)
    } finally {
      this.#requestCount--
    }
  }

  /** Called when the leader or the membership may have changed. */
  wake(): void {
    if (this.#isCheckScheduled || this.#pendingVoters().length === 0) return
    this.#isCheckScheduled = true
    this.#options.timers.after(PROMOTION_CHECK_MS, () => void this.#promoteWaiting())
  }

  /** With two voters, the leader cannot remove itself (store/raft/membership.ts). */
  #needsLeadershipTransfer({ action, id, epoch }: MemberChangeRequest): boolean {
    const { identity, leader, stateMachine } = this.#options.member
    const isOwnRemoval = action === 'remove' && id === identity.memberId && id === leader
    const isCurrent = epoch === stateMachine.membershipEpoch
    return isOwnRemoval && isCurrent && stateMachine.confState.voters.length <= 2
  }

  async #transferLeadership(): Promise<ChangeResult> {
    const { member, settings, log } = this.#options
    try {
      await member.transferLeader(undefined, { timeoutMs: settings.publishTimeoutMs })
      return 'again'
    } catch (err) {
      log.warn({ err }, 'leadership transfer failed')
      return 'unhealthy'
    }
  }

  /** Returns the learners that were added as voters. The list is empty unless this member leads. */
  #pendingVoters(): readonly MemberId[] {
    const { member, isRunning } = this.#options
    const { memberId, token } = member.identity
    if (!isRunning() || member.leader !== memberId) return []
    return member.stateMachine.confState.learners.filter((id) => addedAs(token, id) === 'voter')
  }

  async #promoteWaiting(): Promise<void> {
    const { member, settings, log } = this.#options
    for (const id of this.#pendingVoters()) {
      if (member.stateMachine.members.get(id)?.version === '') continue
      try {
        const call = { timeoutMs: settings.publishTimeoutMs }
        await member.membership.change({ type: 'promote', ids: [id] }, call)
        log.info(
          { member: id },
          'a member that was added as a voter has caught up and was promoted',
        )
      } catch (err) {
        log.debug({ err, member: id }, 'member not promoted yet')
      }
    }
    this.#isCheckScheduled = false
    this.wake()
  }
}

function changeOf({ action, id, peerUrls }: MemberChangeRequest): MembershipChange {
  if (action === 'add') return { type: 'addLearner', id, name: '', peerUrls }
  if (action === 'update') return { type: 'update', id, peerUrls }
  return action === 'promote' ? { type: 'promote', ids: [id] } : { type: 'remove', id }
}

/**
 * Maps an error of Membership.change to a result. After `again`, the requesting member validates
 * the change again.
 */
function resultOf(error: unknown): ChangeResult {
  if (!(error instanceof RaftbaseError) || error.code === 'OUTCOME_UNKNOWN') return 'unknown'
  if (error.code === 'MEMBERSHIP_UNSAFE') return 'unhealthy'
  const isLearnerBehind = error.code === 'NOT_READY' && error.details['member'] !== undefined
  return isLearnerBehind ? 'learnerBehind' : 'again'
}
