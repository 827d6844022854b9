// Handles a follower's messages: it accepts entries, commit indexes and snapshots from its leader.

import { invariant } from '../../../../lib/assert.ts'
import { isMember } from './conf-change.ts'
import { noteLeaderMessage, handleTimeoutNow, handleLeaderLost, tickElection } from './election.ts'
import type { Message, MsgApp, MsgHeartbeat, MsgSnap } from '../../wire/raft-message.ts'
import { expireReads } from './read-index.ts'
import { becomeFollower } from './roles.ts'
import type { RaftState } from './state.ts'
import type { Index, MemberId } from '../../wire/raft-types.ts'

export function stepFollower(state: RaftState, message: Message): void {
  switch (message.type) {
    case 'MsgApp':
      if (acceptLeader(state, message.from)) handleAppend(state, message)
      return
    case 'MsgHeartbeat':
      if (acceptLeader(state, message.from)) handleHeartbeat(state, message)
      return
    case 'MsgSnap':
      if (acceptLeader(state, message.from)) handleSnapshot(state, message)
      return
    case 'MsgTimeoutNow':
      handleTimeoutNow(state, message)
      return
    case 'MsgTermNotice':
    case 'MsgUnreachable':
      // A MsgTermNotice for the current term means that the leader has resigned.
      if (message.from === state.leader) handleLeaderLost(state)
      return
    default:
    // These are responses to requests that this member sent in another role.
  }
}

export function tickFollower(state: RaftState): void {
  expireReads(state)
  tickElection(state)
}

/**
 * Records contact with the leader. Returns false if this term has a different leader, in which case
 * the caller ignores the message.
 */
function acceptLeader(state: RaftState, from: MemberId): boolean {
  if (state.leader === undefined) {
    becomeFollower(state, { term: state.term, leader: from, reason: 'leaderHeard' })
  }
  if (state.leader !== from) return false
  state.electionElapsed = 0
  noteLeaderMessage(state)
  return true
}

function handleAppend(state: RaftState, message: MsgApp): void {
  const { log } = state
  const { prevIndex, prevTerm, entries } = message
  if (prevIndex < log.committed) {
    // The message is stale. The logs are known to match up to the commit index.
    acknowledge(state, message.from, log.committed)
    return
  }
  // A joining member has no configuration, and entries alone would never give it the initial one.
  if (isBlank(state) || !log.has(prevIndex, prevTerm)) {
    refuseAppend(state, message)
    return
  }
  const oldLast = log.lastIndex
  const cut = log.merge(entries)
  if (cut !== undefined) state.trace({ type: 'conflictTruncated', from: cut, to: oldLast })
  const last = prevIndex + entries.length
  log.commitTo(Math.min(message.commit, last))
  acknowledge(state, message.from, last)
}

/** True if this member is waiting to join. Only a snapshot can give it its first configuration. */
function isBlank({ log, confState }: RaftState): boolean {
  return log.lastIndex === 0 && confState.voters.length === 0
}

function acknowledge(state: RaftState, to: MemberId, index: Index): void {
  const { id, term } = state
  state.send({
    type: 'MsgAppResp',
    from: id,
    to,
    term,
    index,
    reject: false,
    hintIndex: 0,
    hintTerm: 0,
  })
}

/**
 * Rejects a MsgApp with a hint: the last position at which the two logs may match. The leader can
 * then skip a whole term in one round trip (§5.3).
 */
function refuseAppend(state: RaftState, message: MsgApp): void {
  const { id, term, log } = state
  const { from, prevIndex, prevTerm } = message
  const end = Math.min(prevIndex, log.lastIndex)
  const hintIndex = Math.max(log.committed, log.lastWithTermAtMost(prevTerm, end))
  const hintTerm = log.term(hintIndex)
  invariant(hintTerm !== undefined, 'hint is not in the log', { hintIndex })
  state.send({
    type: 'MsgAppResp',
    from: id,
    to: from,
    term,
    index: prevIndex,
    reject: true,
    hintIndex,
    hintTerm,
  })
}

function handleHeartbeat(state: RaftState, message: MsgHeartbeat): void {
  const { id, term, log } = state
  // A heartbeat's commit index never exceeds what this member acknowledged in this term. If it is
  // beyond the log, the log has lost its tail.
  if (message.commit > log.lastIndex) {
    state.trace({ type: 'logLost', acknowledged: message.commit, lastIndex: log.lastIndex })
  }
  log.commitTo(Math.min(message.commit, log.lastIndex))
  state.heldByAll = message.heldByAll
  const { from, context } = message
  state.send({ type: 'MsgHeartbeatResp', from: id, to: from, term, context })
}

function handleSnapshot(state: RaftState, message: MsgSnap): void {
  const reason = maybeRestore(state, message)
  const { snapshot } = message
  if (reason === undefined) {
    state.trace({ type: 'snapshotRestored', snapshot })
    const { confState, index } = snapshot
    state.trace({ type: 'confChanged', confState, index })
  } else state.trace({ type: 'snapshotIgnored', snapshot, reason })
  acknowledge(state, message.from, state.log.committed)
}

/** Replaces the log with the snapshot and returns undefined, or returns why it was ignored. */
function maybeRestore(state: RaftState, { snapshot }: MsgSnap): string | undefined {
  const { log } = state
  const { index, term, confState } = snapshot
  // No entry can have a later term than the leader that sends it (§5.3).
  if (term > state.term) return 'impossible'
  if (index <= log.committed) return 'committed'
  if (state.pendingSnapshot !== undefined) return 'installing'
  if (!isMember(confState, state.id)) return 'notMember'
  if (log.has(index, term)) {
    log.commitTo(index)
    return 'inLog'
  }
  log.restore(snapshot, state.readyNumber + 1)
  state.pendingSnapshot = snapshot
  state.outbox.snapshot = snapshot
  state.confState = confState
  state.tracker.configure(confState, { now: state.now, lastIndex: index })
  return undefined
}
