// Handles a leader's messages and ticks. Responses update the peer's progress, and may commit
// entries, confirm reads or complete a leadership transfer.

import type {
  Message,
  MsgAppResp,
  MsgHeartbeatResp,
  MsgSnapStatus,
} from '../../wire/raft-message.ts'
import type { Progress } from './progress.ts'
import { handleRoundAck } from './read-index.ts'
import { broadcastHeartbeat, flushAppends, maybeCommit } from './replication.ts'
import { becomeFollower } from './roles.ts'
import type { RaftState } from './state.ts'
import type { MemberId } from '../../wire/raft-types.ts'

export function stepLeader(state: RaftState, message: Message): void {
  const progress = state.tracker.get(message.from)
  if (progress === undefined || message.from === state.id) return
  switch (message.type) {
    case 'MsgAppResp':
      noteResponse(state, progress)
      if (message.reject) handleRejection(state, progress, message)
      else handleAck(state, progress, message)
      return
    case 'MsgHeartbeatResp':
      noteResponse(state, progress)
      handleHeartbeatResp(state, progress, message)
      return
    case 'MsgUnreachable':
      // The messages in flight are probably lost.
      if (progress.state === 'replicate') progress.becomeProbe()
      return
    case 'MsgSnapStatus':
      handleSnapStatus(progress, message)
      return
    default:
    // A leader expects no other responses. A term cannot have a second leader (§5.2), so messages
    // that claim otherwise are ignored.
  }
}

/**
 * Sends heartbeats, and steps down after an election timeout without contact with a quorum. Both
 * depend only on ticks and messages, so a slow disk delays neither.
 */
export function tickLeader(state: RaftState): void {
  const { heartbeatTicks, electionTicks } = state.config
  if (state.tracker.quorumContact() <= state.now - electionTicks) {
    resign(state, 'checkQuorum')
    return
  }
  const { transfer } = state
  if (transfer !== undefined && state.now - transfer.startedAt >= electionTicks) {
    abortTransfer(state, 'timeout')
  }
  state.heartbeatElapsed++
  if (state.heartbeatElapsed >= heartbeatTicks) broadcastHeartbeat(state)
}

/** Steps down and notifies the followers, so that they need not wait for their election timeout. */
export function resign(state: RaftState, reason: string): void {
  flushAppends(state)
  const { id, term } = state
  for (const { id: to } of state.tracker.peers) {
    state.send({ type: 'MsgTermNotice', from: id, to, term })
  }
  becomeFollower(state, { term, leader: undefined, reason })
}

/** Starts a leadership transfer and returns undefined, or returns why it cannot start. */
export function startTransfer(state: RaftState, target: MemberId): string | undefined {
  if (state.role !== 'leader') return 'notLeader'
  if (target === state.id) return 'isLeader'
  if (!state.confState.voters.includes(target)) return 'notVoter'
  if (state.transfer?.target === target) return undefined
  if (state.transfer !== undefined) abortTransfer(state, 'replaced')
  state.transfer = { target, startedAt: state.now }
  state.trace({ type: 'transferStarted', target })
  state.replicationDue = true
  maybeFinishTransfer(state, state.tracker.get(target)!)
  return undefined
}

export function abortTransfer(state: RaftState, reason: string): void {
  const { transfer } = state
  if (transfer === undefined) return
  state.transfer = undefined
  state.trace({ type: 'transferAborted', target: transfer.target, reason })
}

/** Tells the transfer target to campaign once its log has caught up (§3.10). */
function maybeFinishTransfer(state: RaftState, { id: to, match }: Progress): void {
  if (state.transfer?.target !== to || match !== state.log.lastIndex) return
  state.send({ type: 'MsgTimeoutNow', from: state.id, to, term: state.term })
}

function noteResponse(state: RaftState, progress: Progress): void {
  progress.lastContact = state.now
  progress.hasResponded = true
}

function handleAck(state: RaftState, progress: Progress, message: MsgAppResp): void {
  const { log } = state
  // A peer cannot have entries that this leader never sent.
  if (message.index > log.lastIndex) return
  const hasAdvanced = progress.maybeUpdate(message.index)
  switch (progress.state) {
    case 'probe':
      // An acknowledgement that only repeats `match` also answers the probe.
      if (hasAdvanced || message.index === progress.match) progress.becomeReplicate()
      break
    case 'snapshot':
      if (progress.match >= log.start.index) progress.becomeReplicate()
      break
    default:
      progress.inflights.freeTo(message.index)
  }
  if (progress.next <= log.lastIndex || progress.sentCommit < log.effective) {
    state.replicationDue = true
  }
  if (!hasAdvanced) return
  maybeCommit(state)
  maybeFinishTransfer(state, progress)
}

function handleRejection(state: RaftState, progress: Progress, message: MsgAppResp): void {
  if (message.index === 0) {
    progress.needsSnapshot = true
    state.replicationDue = true
    return
  }
  const hint = state.log.lastWithTermAtMost(message.hintTerm, message.hintIndex)
  if (progress.maybeDecrease(message.index, hint)) state.replicationDue = true
}

function handleHeartbeatResp(
  state: RaftState,
  progress: Progress,
  message: MsgHeartbeatResp,
): void {
  progress.probeSent = false
  const isBehind = progress.match < state.log.lastIndex
  // If earlier appends were lost, the peer rejects the next one and is probed. Otherwise this costs
  // one empty message.
  if (progress.state === 'replicate' && isBehind) progress.mustSend = true
  if (isBehind || progress.state === 'probe') state.replicationDue = true
  if (message.context !== '') handleRoundAck(state, message.from, message.context)
}

function handleSnapStatus(progress: Progress, message: MsgSnapStatus): void {
  if (progress.state !== 'snapshot') return
  if (message.reject) progress.pendingSnapshot = 0
  progress.becomeProbe()
  // Pause until the follower acknowledges the snapshot or responds to a heartbeat. An earlier probe
  // would find it still installing the snapshot.
  progress.probeSent = true
}
