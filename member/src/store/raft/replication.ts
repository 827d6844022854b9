// Implements the leader's side of log replication. The leader appends entries, sends them within
// each peer's flow control window, advances the commit index and sends heartbeats. It offers a
// snapshot to followers that need compacted entries. Sends are batched, so the proposals and
// commits of one event loop turn share one message per peer.

import { invariant } from '../../../../lib/assert.ts'
import type { ConfChange, Entry, Index, SnapshotMeta } from '../../wire/raft-types.ts'
import { entryBytes } from './log.ts'
import type { Progress } from './progress.ts'
import type { RaftState } from './state.ts'

const NO_DATA = new Uint8Array(0)

/** Appends the empty entry that a new leader commits to learn the commit index (§8). */
export function appendNoOp(state: RaftState): void {
  state.uncommittedBytes = 0
  appendEntry(state, NO_DATA, undefined)
  state.termStart = state.log.lastIndex
  // The log may hold uncommitted configuration changes, so no new one may be proposed until all of
  // it is applied.
  state.pendingConfIndex = state.log.lastIndex
}

/** Appends to the leader's log. The entry is sent at the end of the turn. */
export function appendEntry(
  state: RaftState,
  data: Uint8Array,
  change: ConfChange | undefined,
): void {
  const { log, term } = state
  const type = change === undefined ? 'normal' : 'confChange'
  const entry: Entry = { index: log.lastIndex + 1, term, type, data, change }
  log.append(entry)
  state.uncommittedBytes += entryBytes(entry)
  state.replicationDue = true
}

/** Appends one entry for each element, or none if that would exceed `maxUncommittedBytes`. */
export function appendBatch(state: RaftState, data: readonly Uint8Array[]): boolean {
  let bytes = 0
  for (const item of data) bytes += item.length
  // A batch above the limit is still accepted if nothing else is uncommitted.
  if (
    state.uncommittedBytes > 0 &&
    state.uncommittedBytes + bytes > state.config.maxUncommittedBytes
  )
    return false
  for (const item of data) appendEntry(state, item, undefined)
  return true
}

/** Updates the leader's own `match` from its disk, and commits what a quorum now has. */
export function countOwnFsync(state: RaftState): void {
  const self = state.tracker.get(state.id)
  // A leader that is no longer in the configuration counts only the other members.
  if (self?.maybeUpdate(state.log.persisted) === true) maybeCommit(state)
}

/**
 * Advances the commit index to what a quorum has stored, and returns whether it rose. Only entries
 * of the current term commit by counting replicas. Earlier entries commit with them (§5.4.2).
 */
export function maybeCommit(state: RaftState): boolean {
  const { log, tracker } = state
  const index = Math.min(tracker.quorumMatch(), log.lastIndex)
  if (index <= log.committed || log.term(index) !== state.term) return false
  for (let i = log.committed + 1; i <= index; i++) state.uncommittedBytes -= bytesOf(state, i)
  log.commitTo(index)
  state.replicationDue = true
  return true
}

/** Returns an entry's share of `uncommittedBytes`, which excludes entries of earlier terms. */
function bytesOf(state: RaftState, index: Index): number {
  return index < state.termStart ? 0 : entryBytes(state.log.entry(index))
}

/** Sends each peer what it lacks, as far as its window allows. */
export function flushAppends(state: RaftState): void {
  if (!state.replicationDue) return
  state.replicationDue = false
  invariant(state.role === 'leader', 'replicates without leading', { role: state.role })
  for (const progress of state.tracker.peers) {
    while (maybeSendAppend(state, progress)) {
      // The condition sends one message at a time, until the window is full or nothing is left.
    }
  }
}

/** Sends one MsgApp or offers a snapshot; returns whether another MsgApp may follow at once. */
function maybeSendAppend(state: RaftState, progress: Progress): boolean {
  const { log, config } = state
  if (progress.state === 'snapshot') return false
  if (progress.isPaused && !progress.mustSend && !progress.needsSnapshot) return false
  const prevIndex = progress.next - 1
  const prevTerm = log.term(prevIndex)
  if (prevTerm === undefined || progress.needsSnapshot) {
    maybeOfferSnapshot(state, progress)
    return false
  }
  const isFull = progress.isPaused
  const high = isFull ? progress.next : log.lastIndex + 1
  const entries = log.slice(progress.next, high, config.maxBytesPerMessage)
  const last = prevIndex + entries.length
  const hasUpdate = entries.length > 0 || progress.sentCommit < Math.min(log.effective, last)
  // A probe is sent even without entries, because its response shows where the logs match.
  if (!hasUpdate && !progress.mustSend && progress.state !== 'probe') return false
  progress.mustSend = false
  progress.sentCommit = Math.min(log.effective, last)
  if (progress.state === 'probe') progress.probeSent = true
  else if (entries.length > 0) {
    progress.inflights.add(last, sizeOf(entries))
    progress.next = last + 1
  }
  state.send({
    type: 'MsgApp',
    from: state.id,
    to: progress.id,
    term: state.term,
    prevIndex,
    prevTerm,
    entries,
    commit: log.effective,
  })
  return progress.state === 'replicate' && last < log.lastIndex
}

function sizeOf(entries: readonly Entry[]): number {
  let bytes = 0
  for (const entry of entries) bytes += entryBytes(entry)
  return bytes
}

/**
 * Offers a snapshot of the applied state to a peer that needs compacted entries. The peer must be
 * responsive, and gets at most one offer per election timeout, so that a transfer that fails
 * immediately does not cause a busy loop.
 */
function maybeOfferSnapshot(state: RaftState, progress: Progress): void {
  const { log, now } = state
  const { electionTicks } = state.config
  progress.mustSend = false
  if (!progress.hasResponded || progress.lastContact <= now - electionTicks) return
  if (now < progress.snapshotNotBefore || log.applied === 0) return
  const index = log.applied
  const snapshot: SnapshotMeta = { index, term: log.term(index)!, confState: state.confState }
  progress.becomeSnapshot(index)
  progress.snapshotNotBefore = now + electionTicks
  state.trace({ type: 'snapshotNeeded', peer: progress.id, snapshot })
  const { id, term } = state
  state.send({ type: 'MsgSnap', from: id, to: progress.id, term, snapshot })
}

/** Sends each peer a heartbeat with the index that it may commit and the read round to confirm. */
export function broadcastHeartbeat(state: RaftState): void {
  state.heartbeatElapsed = 0
  const round = state.reads.unconfirmed
  const context = round === undefined ? '' : `${state.term}.${round}`
  const held = Math.min(state.log.committed, state.log.persisted)
  const heldByAll = Math.min(held, state.tracker.lowestPeerMatch())
  state.heldByAll = heldByAll
  const { id: from, term } = state
  for (const progress of state.tracker.peers) {
    // The peer's log is known to match only up to `match`, so it must not commit beyond that.
    const commit = Math.min(progress.match, state.log.effective)
    const to = progress.id
    state.send({ type: 'MsgHeartbeat', from, to, term, commit, held, heldByAll, context })
  }
}
