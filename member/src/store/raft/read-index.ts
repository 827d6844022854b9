// Implements linearizable reads with ReadIndex (§6.4), which writes nothing to the log. The leader
// records its commit index and confirms with a round of heartbeats that it still leads. It then
// responds to the waiting reads with that index. Followers forward their reads to the leader.
//
// The reads of one event loop turn share a round, and confirming a round also confirms all earlier
// ones.

import type { MsgReadIndex, MsgReadIndexResp } from '../../wire/raft-message.ts'
import { jointVotes } from './quorum.ts'
import type { ReadRequest } from './read-rounds.ts'
import { broadcastHeartbeat } from './replication.ts'
import type { RaftState } from './state.ts'
import type { Index, MemberId } from '../../wire/raft-types.ts'

/** Starts a local read, which ends in exactly one of Ready's `readStates` and `refusedReads`. */
export function requestRead(state: RaftState, context: string): void {
  if (state.role === 'leader') {
    if (!state.reads.maybeAdd({ from: state.id, context })) state.outbox.refusedReads.push(context)
    return
  }
  const { id, term, leader } = state
  if (leader === undefined || !state.reads.maybeForward(context, state.now)) {
    state.outbox.refusedReads.push(context)
    return
  }
  state.send({ type: 'MsgReadIndex', from: id, to: leader, term, context })
}

/** Confirms, queues or rejects a read that another member has forwarded in the current term. */
export function handleReadIndex(state: RaftState, message: MsgReadIndex): void {
  const request = { from: message.from, context: message.context }
  if (state.role !== 'leader') refuse(state, request)
  else if (state.hasCommittedInTerm && isQuorumWith(state, message.from))
    respond(state, request, state.log.committed)
  else if (!state.reads.maybeAdd(request)) refuse(state, request)
}

/**
 * A forwarded read proves that its sender was still in this term after the read began, as its
 * response to a heartbeat would. If the two members are a quorum, no round is needed.
 */
function isQuorumWith({ id, confState }: RaftState, peer: MemberId): boolean {
  const votes = new Map([id, peer].map((member) => [member, true]))
  return jointVotes(confState, votes) === 'won'
}

export function handleReadIndexResp(state: RaftState, message: MsgReadIndexResp): void {
  const { context, index } = message
  if (!state.reads.removeForwarded(context)) return
  if (message.reject) state.outbox.refusedReads.push(context)
  else state.outbox.readStates.push({ context, index })
}

/**
 * Begins a round for the waiting reads at the end of a turn. They keep waiting until this leader
 * has committed an entry of its own term, because its commit index may be stale before then (§6.4,
 * F46).
 */
export function maybeBeginRound(state: RaftState): void {
  if (!state.canBeginRound) return
  state.reads.begin(state.log.committed)
  confirmRounds(state)
  if (state.reads.unconfirmed !== undefined) broadcastHeartbeat(state)
}

/** Records that a peer still followed this leader during the round that `context` names. */
export function handleRoundAck(state: RaftState, from: MemberId, context: string): void {
  const progress = state.tracker.get(from)
  const number = roundNumber(state, context)
  if (progress === undefined || number <= progress.acknowledgedRound) return
  progress.acknowledgedRound = number
  confirmRounds(state)
}

/** Responds to the reads of every round that a quorum has confirmed. */
export function confirmRounds(state: RaftState): void {
  if (state.reads.unconfirmed === undefined) return
  for (const { requests, index } of state.reads.confirm(state.tracker.quorumRound())) {
    for (const request of requests) respond(state, request, index)
  }
}

/** Rejects all pending reads after a change of leader, so that they are retried. */
export function refuseReads(state: RaftState): void {
  for (const request of state.reads.drain()) refuse(state, request)
  state.outbox.refusedReads.push(...state.reads.expire(Infinity))
}

/** Rejects the forwarded reads whose request or response was lost. */
export function expireReads(state: RaftState): void {
  const expired = state.reads.expire(state.now - state.config.electionTicks)
  if (expired.length > 0) state.outbox.refusedReads.push(...expired)
}

/** Returns the round that `context` names, or 0 if this leader has not begun it in this term. */
function roundNumber(state: RaftState, context: string): number {
  const prefix = `${state.term}.`
  if (!context.startsWith(prefix)) return 0
  const number = Number(context.slice(prefix.length))
  return Number.isSafeInteger(number) && number <= state.reads.newest ? number : 0
}

function respond(state: RaftState, { from, context }: ReadRequest, index: Index): void {
  if (from === state.id) {
    state.outbox.readStates.push({ context, index })
    return
  }
  const { id, term } = state
  state.send({ type: 'MsgReadIndexResp', from: id, to: from, term, context, index, reject: false })
}

function refuse(state: RaftState, { from, context }: ReadRequest): void {
  if (from === state.id) {
    state.outbox.refusedReads.push(context)
    return
  }
  const { id, term } = state
  state.send({
    type: 'MsgReadIndexResp',
    from: id,
    to: from,
    term,
    context,
    index: 0,
    reject: true,
  })
}
