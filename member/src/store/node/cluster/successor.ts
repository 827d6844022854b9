// Chooses the target of a leadership transfer from the leader's view of its followers.

import type { PeerProgress } from '../../raft/ready.ts'
import { jointVotes, type RawNode } from '../../raft/raw-node.ts'
import type { MemberId } from '../../../wire/raft-types.ts'

/**
 * Returns the responsive voter whose log is closest to the leader's, or undefined if there is none.
 */
export function bestSuccessor(raft: RawNode): MemberId | undefined {
  return bestVoter(raft)?.id
}

/** True for a leader that is so new that it cannot tell yet which other voters are responsive. */
export function awaitsFirstResponse(raft: RawNode): boolean {
  const voters = raft.status().progress.filter(({ learner }) => !learner)
  return voters.length > 0 && voters.every((peer) => peer.match === 0 && !peer.recentlyActive)
}

/**
 * Returns the voter to take over from a leader whose disk is slow: one that has stored more than
 * the leader. Returns undefined if there is none, or if every majority needs a disk that is no
 * faster, because a transfer would then gain nothing.
 */
export function fasterSuccessor(raft: RawNode): MemberId | undefined {
  return isMajorityAhead(raft) ? bestSuccessor(raft) : undefined
}

/**
 * Returns the voter to take over from a leader whose disk is full: one that has stored the whole
 * log. Returns undefined if there is none, or if every majority needs a full disk, which could not
 * store its vote.
 */
export function storingSuccessor(raft: RawNode): MemberId | undefined {
  const best = bestVoter(raft)
  return best?.match === raft.status().lastIndex && isMajorityAhead(raft) ? best.id : undefined
}

/**
 * True if the responsive voters that have stored more than the leader are a majority without it.
 */
function isMajorityAhead(raft: RawNode): boolean {
  const { progress, persistedIndex } = raft.status()
  const isAhead = progress.map(
    ({ id, match, recentlyActive }) => [id, recentlyActive && match > persistedIndex] as const,
  )
  return jointVotes(raft.confState, new Map(isAhead)) === 'won'
}

function bestVoter(raft: RawNode): PeerProgress | undefined {
  const { voters } = raft.confState
  const candidates = raft
    .status()
    .progress.filter((peer) => voters.includes(peer.id) && peer.recentlyActive)
  let best = candidates[0]
  for (const peer of candidates) if (peer.match > best!.match) best = peer
  return best
}
