// Membership changes in a simulation. They are sent to the leader, as an operator would send them,
// but at any moment, however unsuitable. Responses get lost, and the request is then retried on the
// current leader. A refusal is as acceptable as a success. Only an inaccurate response is a
// failure.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { MembershipCall, MembershipChange } from '../../store/node/cluster/membership.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { CheckFailure } from '../checkers/checker.ts'
import { membersOf } from '../checkers/one-cluster.ts'
import type { SimCluster } from '../cluster.ts'
import type { MembershipAction } from './fault-plan.ts'
import type { SimMember } from '../member.ts'

/** The most members that may belong to the cluster or wait to join it. */
const MEMBERS_MAX = 7
const TIMEOUT_MS = 3000
/** The pause before a retry after an unknown outcome. */
const RETRY_MS = 700
const ATTEMPTS_MAX = 8

const UNKNOWN = { wasDone: false, mayBeDone: false }

interface PendingChange {
  readonly change: MembershipChange
  readonly call: MembershipCall
  readonly isStale: boolean
  /** The number of successful responses that are still to be lost. */
  lostResponses: number
  attempts: number
  /** True if a successful response was lost. */
  wasDone: boolean
  /** True if an attempt got no response. */
  mayBeDone: boolean
  /**
   * Called once, with the applied index of the leader that confirmed the change, or with `refused`.
   * It is not called if the outcome stays unknown.
   */
  readonly onEnd?: (end: { readonly index: number } | 'refused') => void
}

export function changeMembership(
  cluster: SimCluster,
  { change, which }: { readonly change: MembershipAction; readonly which: number },
): void {
  const { leader } = cluster
  if (leader?.member === undefined || leader.isPaused) return
  const wanted = changeOf(cluster, leader, change, which)
  if (wanted === undefined) return
  const epoch = leader.member.stateMachine.membershipEpoch
  const isStale = change === 'stale'
  const call: MembershipCall = {
    timeoutMs: TIMEOUT_MS,
    // Half of the calls state the epoch that they expect.
    ...(isStale ? { expectedEpoch: epoch + 1 } : which % 2 === 0 ? { expectedEpoch: epoch } : {}),
  }
  const lostResponses = [0, 0, 0, 1, 1, 2][which % 6]!
  attempt(cluster, { change: wanted, call, isStale, lostResponses, attempts: 0, ...UNKNOWN })
}

/** Updates a member's peer URL. The first `lostResponses` responses are lost. */
export function updatePeerUrl(
  cluster: SimCluster,
  options: {
    readonly id: MemberId
    readonly peerUrl: string
    readonly lostResponses: number
    readonly onEnd: NonNullable<PendingChange['onEnd']>
  },
): void {
  const { id, peerUrl, lostResponses, onEnd } = options
  const change: MembershipChange = { type: 'update', id, peerUrls: [peerUrl] }
  const call = { timeoutMs: TIMEOUT_MS }
  attempt(cluster, {
    change,
    call,
    isStale: false,
    lostResponses,
    attempts: 0,
    ...UNKNOWN,
    onEnd,
  })
}

/** Makes one call to the current leader. Its outcome is checked even if the response is lost. */
function attempt(cluster: SimCluster, pending: PendingChange): void {
  const { leader, world } = cluster
  const { process } = leader ?? {}
  if (pending.attempts++ >= ATTEMPTS_MAX) return
  if (leader?.member === undefined || process === undefined) return later(cluster, pending)
  const { member } = leader
  let isOver = false
  const again = (why: string): void => {
    if (isOver) return
    isOver = true
    pending.mayBeDone = true
    forget()
    cluster.trace.log(leader.name, `membership: no answer (${why}), asked again`)
    later(cluster, pending)
  }
  const forget = process.onKill(() => again('it died'))
  const run = async (): Promise<void> => {
    try {
      const { epoch } = await member.membership.change(pending.change, pending.call)
      if (pending.isStale) throw new Error('a stale change of membership was made')
      if (isOver) return
      if (pending.lostResponses > 0) {
        pending.lostResponses--
        pending.wasDone = true
        return again('it was lost')
      }
      isOver = true
      forget()
      cluster.trace.log(leader.name, `changed its membership, epoch ${epoch}`)
      cluster.onMembership({
        epoch,
        what: JSON.stringify(pending.change),
        holds: (members) => holds(pending.change, members),
      })
      pending.onEnd?.({ index: member.stateMachine.appliedIndex })
    } catch (error) {
      if (!(error instanceof RaftbaseError)) return world.fail(error)
      if (error.code === 'OUTCOME_UNKNOWN' || error.code === 'SHUTTING_DOWN') {
        return again(error.code)
      }
      // These errors are definite for this call, but not for earlier attempts.
      const isOfThisCall = error.code === 'TIMEOUT' || error.code === 'NOT_LEADER'
      if (pending.change.type === 'update' && isOfThisCall && pending.mayBeDone) {
        return again(error.code)
      }
      isOver = true
      forget()
      cluster.trace.log(leader.name, `membership: ${error.code}, ${error.message}`)
      const isInEffect = holds(pending.change, membersOf(member.stateMachine))
      // A peer URL may have changed again in the meantime.
      const changesBack = pending.change.type === 'update' || pending.change.type === 'addLearner'
      if (!pending.wasDone || !isInEffect || changesBack || error.code === 'NOT_LEADER') {
        pending.onEnd?.('refused')
        return
      }
      const what = `what was done and is so is refused as ${error.code}`
      world.fail(new CheckFailure('one cluster', `${what}: ${JSON.stringify(pending.change)}`))
    }
  }
  void run()
}

function later(cluster: SimCluster, pending: PendingChange): void {
  const { world } = cluster
  world.schedule({ delayMs: RETRY_MS, run: () => world.act(() => attempt(cluster, pending)) })
}

/** True if this membership reflects the change. A joint configuration that leads to it counts. */
function holds(change: MembershipChange, members: readonly string[]): boolean {
  const roleOf = (id: MemberId): string | undefined =>
    members.find((member) => member.startsWith(id))?.split(' ')[1]
  const isGone = (id: MemberId): boolean => [undefined, 'leaving'].includes(roleOf(id))
  const isVoter = (id: MemberId): boolean => roleOf(id)?.startsWith('voter') === true
  switch (change.type) {
    case 'addLearner':
      return roleOf(change.id) !== undefined
    case 'promote':
      return change.ids.every(isVoter)
    case 'remove':
      return isGone(change.id)
    case 'replace':
      return isGone(change.removed) && isVoter(change.promoted)
    default:
      // An update of a peer URL leaves the set of members unchanged.
      return roleOf(change.id) !== undefined
  }
}

function changeOf(
  cluster: SimCluster,
  leader: SimMember,
  change: MembershipAction,
  which: number,
): MembershipChange | undefined {
  const { confState, members } = leader.member!.stateMachine
  const { voters, learners } = confState
  const learner = learners[which % Math.max(1, learners.length)]
  const voter = voters[which % Math.max(1, voters.length)]
  switch (change) {
    case 'add':
    case 'addAgain': {
      if (members.size >= MEMBERS_MAX) return undefined
      const gone = change === 'add' ? undefined : pickRemovedMember(cluster, which)
      const { id, identity, peerUrl } = cluster.join(gone)
      return { type: 'addLearner', id, name: identity.name, peerUrls: [peerUrl] }
    }
    case 'promote':
      return learner === undefined ? undefined : { type: 'promote', ids: [learner] }
    case 'promoteAll':
      return learners.length === 0 ? undefined : { type: 'promote', ids: learners }
    case 'remove': {
      const gone = which % 4 === 0 ? learner : voter
      return gone === undefined ? undefined : { type: 'remove', id: gone }
    }
    case 'replace': {
      if (learner === undefined || voter === undefined) return undefined
      const dead = cluster.members.find(({ id, member }) => voters.includes(id) && !member)
      return { type: 'replace', removed: dead?.id ?? voter, promoted: learner }
    }
    case 'removedId': {
      // The ID must not be reused, so the leader has to refuse.
      const gone = pickRemovedMember(cluster, which)
      if (gone === undefined) return undefined
      const { id, identity, peerUrl } = gone
      return { type: 'addLearner', id, name: identity.name, peerUrls: [peerUrl] }
    }
    default:
      // A change that is already in effect would succeed before the epoch is checked.
      return learner === undefined ? undefined : { type: 'remove', id: learner }
  }
}

/** Picks a removed member whose name no remaining member has taken. */
function pickRemovedMember({ members }: SimCluster, which: number): SimMember | undefined {
  const taken = new Set(
    members.filter(({ isRemoved }) => !isRemoved).map(({ identity }) => identity.name),
  )
  const gone = members.filter(({ identity }) => !taken.has(identity.name))
  return gone[which % Math.max(1, gone.length)]
}
