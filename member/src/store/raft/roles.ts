// Performs role and term transitions, and resets the state that belongs to them. The callers decide
// when a transition happens.

import { invariant } from '../../../../lib/assert.ts'
import { appendNoOp, countOwnFsync } from './replication.ts'
import { refuseReads } from './read-index.ts'
import type { RaftState } from './state.ts'
import type { MemberId, Role, Term } from '../../wire/raft-types.ts'

interface FollowOptions {
  readonly term: Term
  readonly leader: MemberId | undefined
  readonly reason: string
}

export function becomeFollower(state: RaftState, { term, leader, reason }: FollowOptions): void {
  invariant(term >= state.term, 'term falls', { from: state.term, to: term })
  changeRole(state, { role: 'follower', term, leader, reason })
  const { electionTicks, electionJitterTicks } = state.config
  state.electionTimeout = electionTicks + state.prng.next(electionJitterTicks)
}

/** Enters the pre-vote phase, which changes neither term nor vote (§9.6). */
export function becomePreCandidate(state: RaftState, reason: string): void {
  invariant(state.role !== 'leader', 'a leader campaigns', { term: state.term })
  changeRole(state, { role: 'preCandidate', term: state.term, leader: undefined, reason })
  retrySoon(state)
}

/** Increments the term and votes for this member (§5.2). The vote counts once it is durable. */
export function becomeCandidate(state: RaftState, reason: string): void {
  invariant(state.role !== 'leader', 'a leader campaigns', { term: state.term })
  changeRole(state, { role: 'candidate', term: state.term + 1, leader: undefined, reason })
  state.vote = state.id
  retrySoon(state)
}

/** Returns to this member's timed-out election in the current term. */
export function resumeCandidacy(state: RaftState): void {
  invariant(state.timedOutElection !== undefined, 'resumes no election', { term: state.term })
  changeRole(state, { role: 'candidate', term: state.term, leader: undefined, reason: 'lateVotes' })
}

export function becomeLeader(state: RaftState): void {
  invariant(state.role === 'candidate', 'leads without having been elected', { role: state.role })
  changeRole(state, {
    role: 'leader',
    term: state.term,
    leader: state.id,
    reason: 'elected',
  })
  state.tracker.reset(state.confState, { now: state.now, lastIndex: state.log.lastIndex })
  appendNoOp(state)
  countOwnFsync(state)
}

/**
 * Shortens the first election timeout after a start. An existing leader is heard within a heartbeat
 * or two, so there is no need to wait a whole timeout. The pre-vote keeps this from disrupting the
 * cluster.
 */
export function expectLeaderSoon(state: RaftState): void {
  const { electionTicks, heartbeatTicks, id } = state.config
  const { voters, votersOutgoing } = state.confState
  const isAlone = voters.length === 1 && voters[0] === id && votersOutgoing.length === 0
  const soon = 2 * heartbeatTicks + state.prng.next(Math.max(1, electionTicks >> 1))
  state.electionTimeout = isAlone ? 1 : Math.min(state.electionTimeout, soon)
}

/** Draws a shorter timeout than a follower's: a candidate knows that there is no leader. */
export function retrySoon(state: RaftState): void {
  const half = state.config.electionTicks >> 1
  state.electionTimeout = half + state.prng.next(Math.max(1, half))
}

interface RoleChange extends FollowOptions {
  readonly role: Role
}

function changeRole(state: RaftState, { role, term, leader, reason }: RoleChange): void {
  const from = state.role
  const steppedDown = from === 'leader' && role !== 'leader'
  const isNewTerm = term !== state.term
  if (isNewTerm) {
    state.term = term
    state.vote = undefined
    state.suspect = undefined
  }
  if (isNewTerm || leader !== undefined) state.timedOutElection = undefined
  state.role = role
  state.electionElapsed = 0
  state.heartbeatElapsed = 0
  state.leaderLost = false
  state.earlyCampaignTicks = undefined
  state.votes.clear()
  if (from !== role) state.trace({ type: 'roleChanged', from, to: role, term, reason })
  const leaderChanged = state.leader !== leader || (isNewTerm && leader !== undefined)
  state.leader = leader
  if (leaderChanged) state.trace({ type: 'leaderChanged', leader, term })
  if (steppedDown) clearLeaderState(state, reason)
  if (leaderChanged || steppedDown) refuseReads(state)
}

/** Records the peers' watermarks and clears the state of a leader that has stepped down. */
function clearLeaderState(state: RaftState, reason: string): void {
  state.watermarks.recordProgress(state.tracker, state.log.committed)
  if (state.transfer !== undefined) {
    const { target } = state.transfer
    state.transfer = undefined
    state.trace({ type: 'transferAborted', target, reason })
  }
  state.replicationDue = false
  state.uncommittedBytes = 0
}
