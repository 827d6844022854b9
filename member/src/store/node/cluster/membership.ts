// Changes the membership at run time, on the leader. It adds a learner, promotes one that has
// caught up, removes a member, updates a member's peer URLs, or replaces a dead member with a
// learner in one joint change. Each call is idempotent: a change that is already in effect
// succeeds.
//
// It proposes no change that is stale, that conflicts with a pending change, or that would leave
// the cluster without a responsive majority. The core decides whether a change is valid for a
// configuration at all.

import { CAUGHT_UP_ENTRIES } from '../../../../../lib/health.ts'
import { unreachable } from '../../../../../lib/assert.ts'
import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { CLUSTER_MEMBERS_MAX } from '../../../config/limits.ts'
import { encodeConfChangeContext, type MemberRecord } from '../../apply/request.ts'
import { type ApplyResult, type StateMachine, whyNameTooLong } from '../../apply/state-machine.ts'
import type { ProposeRefusal } from '../../raft/ready.ts'
import type { ConfChangeSingle, ConfState, Index, MemberId } from '../../../wire/raft-types.ts'
import type { Driver } from '../loop/driver.ts'
import { memberIdOf } from '../identity.ts'
import type { CallOptions, MembershipOutcome, MembershipRequest } from '../types.ts'
import { mustLead } from './must-lead.ts'
import type { Proposals } from '../requests/proposals.ts'

/** A change as it goes into the log. A joining member has its ID at this point. */
export type MembershipChange =
  | Exclude<MembershipRequest, { readonly type: 'add' }>
  | {
      readonly type: 'addLearner'
      readonly id: MemberId
      /** If this is empty, the member publishes its name when it starts. */
      readonly name: string
      readonly peerUrls: readonly string[]
    }

export interface MembershipCall extends CallOptions {
  /**
   * The index of the last change of the membership that the caller means. In any other epoch the
   * call rejects with MEMBERSHIP_CONFLICT.
   */
  readonly expectedEpoch?: number
  /**
   * Throws if the caller lacks permission. It is called after catching up, which may have changed
   * users and roles.
   */
  readonly mustBeAllowed?: () => void
}

export interface MembershipResult {
  /** The index of the last change that is in effect. */
  readonly epoch: Index
  /** This may still be a joint configuration, which the leader leaves automatically. */
  readonly confState: ConfState
}

interface MembershipOptions {
  readonly id: MemberId
  /** The cluster token, from which the ID of a new member is derived. */
  readonly token: string
  readonly origin: string
  readonly driver: Driver
  readonly proposals: Proposals<ApplyResult>
  readonly stateMachine: () => StateMachine
  readonly timers: Timers
  /**
   * Resolves once the state has every write that was acknowledged before the call. Rejects as a
   * linearizable read does.
   */
  readonly confirm: (call: CallOptions) => Promise<void>
}

/**
 * How long the response to a joint change waits for the leader to leave the joint configuration.
 */
const JOINT_MS_MAX = 1000

export class Membership {
  readonly #options: MembershipOptions
  #waiters: (() => void)[] = []

  constructor(options: MembershipOptions) {
    this.#options = options
  }

  /**
   * Handles a front end's request. A new member's ID is derived from the cluster token, its name
   * and its incarnation.
   */
  async request(request: MembershipRequest, call: MembershipCall): Promise<MembershipOutcome> {
    if (request.type !== 'add') {
      await this.change(request, call)
      await this.#waitForJointExit()
      return { epoch: this.#currentResult().epoch, id: undefined }
    }
    const { name, incarnation, peerUrls } = request
    const id = memberIdOf(this.#options.token, name, incarnation)
    const { epoch } = await this.change({ type: 'addLearner', id, name, peerUrls }, call)
    return { epoch, id }
  }

  /** Called when the configuration has changed. */
  changed(): void {
    for (const wake of this.#waiters.splice(0)) wake()
  }

  /**
   * Waits for the joint configuration to end, so that the response has the epoch that the next
   * change should expect. The requested change is in effect even if the wait times out.
   */
  async #waitForJointExit(): Promise<void> {
    const { timers, stateMachine } = this.#options
    const over = Promise.withResolvers<'over'>()
    const timer = timers.after(JOINT_MS_MAX, () => over.resolve('over'))
    while (stateMachine().confState.votersOutgoing.length > 0) {
      const changed = new Promise<void>((resolve) => this.#waiters.push(resolve))
      if ((await Promise.race([changed, over.promise])) === 'over') break
    }
    timer.cancel()
  }

  /**
   * Works only on the leader. After OUTCOME_UNKNOWN, the caller should repeat the request. After
   * these errors, the change was not made and never will be:
   *
   * - NOT_LEADER, NO_LEADER, INVALID_ARGUMENT and MEMBERSHIP_UNSAFE
   * - MEMBERSHIP_CONFLICT: the epoch is stale, or another change is in progress
   * - NOT_READY: a learner is behind, or the leader was only just elected
   * - MEMBER_REMOVED: the ID belonged to a removed member
   */
  async change(change: MembershipChange, call: MembershipCall): Promise<MembershipResult> {
    const { driver, origin, proposals, confirm } = this.#options
    mustLead(this.#options)
    if (this.#needsReadIndex(change)) {
      await confirm(call)
      call.mustBeAllowed?.()
      mustLead(this.#options)
    }
    if (this.#isApplied(change)) return this.#currentResult()
    this.#mustBeCurrent(call.expectedEpoch)
    const changes = this.#changesOf(change)
    this.#mustKeepMajority(changes)
    const members = change.type === 'addLearner' ? [recordOf(change)] : []
    const moved = change.type === 'update' ? [{ id: change.id, peerUrls: change.peerUrls }] : []
    const { timeoutMs } = call
    const done = proposals.addOnce({ timeoutMs, read: () => this.#currentResult() }, (sequence) => {
      const context = encodeConfChangeContext({ origin, sequence, members, moved })
      return driver.proposeConfChange({ changes, transition: 'auto', context })
    })
    if ('refused' in done) throw this.#refusal(done.refused, changes)
    return done.answer
  }

  /**
   * True if the result depends on state that a new leader, or a deposed one that does not know it
   * yet, may lack. Additions and removals are permanent, so a stale record of one is as good as a
   * fresh one. But an unknown ID may belong to a recent addition, and peer URLs can change back and
   * forth.
   */
  #needsReadIndex(change: MembershipChange): boolean {
    const { members, removed } = this.#options.stateMachine()
    if (change.type === 'addLearner')
      return this.#memberUsingUrls(change, change.name) !== undefined
    if (idsOf(change).some((id) => !members.has(id) && !removed.has(id))) return true
    return change.type === 'update'
  }

  #currentResult(): MembershipResult {
    const { membershipEpoch: epoch, confState } = this.#options.stateMachine()
    return { epoch, confState }
  }

  /** True if the change is already in effect, as when a caller repeats it after a lost response. */
  #isApplied(change: MembershipChange): boolean {
    const { confState, members } = this.#options.stateMachine()
    const { voters, votersOutgoing } = confState
    // A joint change succeeds as soon as it takes effect, so an outgoing voter counts as removed.
    const isGone = (id: MemberId): boolean =>
      !members.has(id) || (votersOutgoing.includes(id) && !voters.includes(id))
    switch (change.type) {
      case 'addLearner': {
        const known = members.get(change.id)
        if (known === undefined) return false
        if (known.name !== change.name)
          throw invalid('id', 'a member with this id has another name')
        if (known.peerUrls.join(' ') === change.peerUrls.join(' ')) return true
        // Reporting success would be wrong: peers would not find a member started at the requested
        // URLs.
        throw new RaftbaseError(
          'MEMBERSHIP_CONFLICT',
          'this member already exists with different peer URLs',
          {
            details: {
              member: change.id,
              peerUrls: known.peerUrls,
              asked: change.peerUrls,
              instead: `update its peer URLs: raftbase member update ${change.id} --peer-urls ${change.peerUrls.join(',')}`,
            },
          },
        )
      }
      case 'promote':
        return change.ids.every((id) => voters.includes(id))
      case 'remove':
        return isGone(change.id)
      case 'replace':
        return isGone(change.removed) && voters.includes(change.promoted)
      case 'update':
        return members.get(change.id)?.peerUrls.join(' ') === change.peerUrls.join(' ')
      default:
        return unreachable(change)
    }
  }

  #mustBeCurrent(expectedEpoch: number | undefined): void {
    const { membershipEpoch, confState } = this.#options.stateMachine()
    if (expectedEpoch !== undefined && expectedEpoch !== membershipEpoch) {
      throw new RaftbaseError(
        'MEMBERSHIP_CONFLICT',
        'the membership has changed since the expected epoch',
        {
          details: { expectedEpoch, epoch: membershipEpoch },
        },
      )
    }
    if (confState.votersOutgoing.length === 0) return
    throw refusal('confChangePending', { epoch: membershipEpoch })
  }

  #changesOf(change: MembershipChange): readonly ConfChangeSingle[] {
    const { confState, members, removed } = this.#options.stateMachine()
    switch (change.type) {
      case 'addLearner':
        if (removed.has(change.id)) {
          throw new RaftbaseError('MEMBER_REMOVED', 'the id of a removed member cannot be reused', {
            details: { member: change.id },
          })
        }
        if (members.size >= CLUSTER_MEMBERS_MAX) {
          throw new RaftbaseError(
            'MEMBERSHIP_UNSAFE',
            'the cluster has reached the maximum number of members',
            {
              details: { instead: `remove a member first: there are ${members.size}` },
            },
          )
        }
        this.#validateName(change.name)
        this.#validatePeerUrls(change, change.name)
        return [{ type: 'addLearner', memberId: change.id }]
      case 'promote':
        for (const id of change.ids) this.#mustBeCaughtUp(id)
        return change.ids
          .filter((id) => !confState.voters.includes(id))
          .map((memberId) => ({ type: 'addVoter', memberId }))
      case 'remove':
        return [{ type: 'remove', memberId: change.id }]
      case 'replace':
        if (!confState.voters.includes(change.promoted)) this.#mustBeCaughtUp(change.promoted)
        return [
          { type: 'addVoter', memberId: change.promoted },
          { type: 'remove', memberId: change.removed },
        ]
      case 'update': {
        const known = members.get(change.id)
        if (known === undefined) throw invalid('id', 'a member of this cluster')
        this.#validatePeerUrls(change, known.name)
        // The member keeps its role. The change only updates its peer URLs and starts a new epoch.
        const isLearner = confState.learners.includes(change.id)
        return [{ type: isLearner ? 'addLearner' : 'addVoter', memberId: change.id }]
      }
      default:
        return unreachable(change)
    }
  }

  #validateName(name: string): void {
    const { level, members } = this.#options.stateMachine()
    const error = whyNameTooLong(name, { level, members: [...members.values()] })
    if (error !== undefined) throw error
  }

  /**
   * Only two incarnations of one name may share an address: the one whose disk was lost, and its
   * replacement.
   */
  #validatePeerUrls(
    { id, peerUrls }: { readonly id: MemberId; readonly peerUrls: readonly string[] },
    name: string,
  ): void {
    const other = this.#memberUsingUrls({ id, peerUrls }, name)
    if (other === undefined) return
    throw invalid('peerUrls', `URLs that are not those of ${other.name || other.id}`)
  }

  #memberUsingUrls(
    { id, peerUrls }: { readonly id: MemberId; readonly peerUrls: readonly string[] },
    name: string,
  ): MemberRecord | undefined {
    const { members } = this.#options.stateMachine()
    return [...members.values()].find((other) => {
      if (other.id === id || (name !== '' && other.name === name)) return false
      return other.peerUrls.some((url) => peerUrls.includes(url))
    })
  }

  #mustBeCaughtUp(id: MemberId): void {
    const { driver, stateMachine } = this.#options
    const { confState, members } = stateMachine()
    if (confState.voters.includes(id)) return
    if (!confState.learners.includes(id)) throw invalid('id', 'a learner of this cluster')
    const { lastIndex, progress } = driver.raft.status()
    const learner = progress.find((peer) => peer.id === id)
    const match = learner?.match ?? 0
    const isBehind = lastIndex - match > CAUGHT_UP_ENTRIES
    if (learner?.recentlyActive !== true || learner.state !== 'replicate' || isBehind) {
      throw new RaftbaseError('NOT_READY', 'the learner has not caught up', {
        details: { member: id, match, lastIndex, lagMax: CAUGHT_UP_ENTRIES },
      })
    }
    // Only the published attributes tell every member permanently that this one may have voted, and
    // so must not come back with a blank disk.
    if ((members.get(id)?.version ?? '') === '') {
      const message = 'the learner has not published its attributes to the cluster yet'
      throw new RaftbaseError('NOT_READY', message, { details: { member: id } })
    }
  }

  /** The responsive voters must be a majority, both before and after the change. */
  #mustKeepMajority(changes: readonly ConfChangeSingle[]): void {
    const { driver, id, stateMachine } = this.#options
    const { confState, members } = stateMachine()
    const { progress } = driver.raft.status()
    const active = new Set(progress.filter((peer) => peer.recentlyActive).map((peer) => peer.id))
    active.add(id)
    const after = new Set(confState.voters)
    for (const { type, memberId } of changes) {
      if (type === 'addVoter') after.add(memberId)
      else after.delete(memberId)
    }
    const voters = [...after]
    const silent = voters.filter((voter) => !active.has(voter))
    const answering = voters.length - silent.length
    if (2 * answering > voters.length) return
    const nameOf = (member: MemberId): string => members.get(member)?.name || member
    const details = {
      voters: voters.length,
      answering,
      silent,
      instead: safeOrderAdvice(silent.map(nameOf)),
    }
    throw new RaftbaseError(
      'MEMBERSHIP_UNSAFE',
      'the change would leave the cluster without a reachable majority',
      { details },
    )
  }

  #refusal(reason: ProposeRefusal, changes: readonly ConfChangeSingle[]): RaftbaseError {
    const { id, stateMachine } = this.#options
    const leaves = changes.some(({ type, memberId }) => type === 'remove' && memberId === id)
    return refusal(reason, {
      epoch: stateMachine().membershipEpoch,
      ...(reason === 'confChangeInvalid' && leaves ? { instead: ANOTHER_LEADER_FIRST } : {}),
    })
  }
}

const ANOTHER_LEADER_FIRST =
  'transfer leadership to another voter first, then ask that one to remove this member'

/**
 * Returns advice, as a sentence fragment, on how to reach the same result safely. `silent` names
 * the unresponsive voters that would remain.
 */
function safeOrderAdvice(silent: readonly string[]): string {
  if (silent.length === 0) return 'add another member and promote it first'
  const names = silent.join(', ')
  return `bring ${names} back first, or replace or remove a failed member, then retry`
}

/** Returns the members that the change expects to exist. */
function idsOf(change: Exclude<MembershipChange, { type: 'addLearner' }>): readonly MemberId[] {
  switch (change.type) {
    case 'promote':
      return change.ids
    case 'replace':
      return [change.removed, change.promoted]
    default:
      return [change.id]
  }
}

function recordOf({ id, name, peerUrls }: MembershipChange & { type: 'addLearner' }): MemberRecord {
  return { id, name, peerUrls, clientUrls: [], apiUrls: [], version: '', level: 0 }
}

function invalid(field: string, accepted: string): RaftbaseError {
  return new RaftbaseError(
    'INVALID_ARGUMENT',
    'the change is not valid for the current membership',
    {
      details: { field, accepted },
    },
  )
}

function refusal(reason: ProposeRefusal, known: { readonly epoch: Index }): RaftbaseError {
  const details = { reason, ...known }
  switch (reason) {
    case 'notLeader':
      return new RaftbaseError('NOT_LEADER', 'this member is not the leader', { details })
    case 'transferring':
      return new RaftbaseError('NOT_READY', 'a leadership transfer is in progress', { details })
    case 'notReady':
      return new RaftbaseError('NOT_READY', 'the leader was only just elected: retry shortly', {
        details,
      })
    case 'overloaded':
      return new RaftbaseError('OVERLOADED', 'too many proposals are pending', { details })
    case 'confChangePending':
      return new RaftbaseError('MEMBERSHIP_CONFLICT', 'another membership change is in progress', {
        details,
      })
    case 'confChangeInvalid':
      return new RaftbaseError(
        'MEMBERSHIP_UNSAFE',
        'the change cannot be applied to the current membership',
        {
          details,
        },
      )
    default:
      return unreachable(reason)
  }
}
