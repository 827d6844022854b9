// Who should lead next, as the present leader sees the others.

import type { PeerProgress } from '../../raft/ready.ts'
import { jointVotes, type RawNode } from '../../raft/raw-node.ts'
import type { MemberId } from '../../raft/types.ts'

/** The voter whose log is closest to the leader's and that answers; undefined when there is none. */
export function bestSuccessor(raft: RawNode): MemberId | undefined {
  return bestVoter(raft)?.id
}

/**
 * The voter to take over from a leader whose disk is slow: one that has stored what the leader has not. Undefined when there
 * is none, or when every majority needs a disk that is no faster: then a transfer would gain nothing.
 */
export function fasterSuccessor(raft: RawNode): MemberId | undefined {
  return isMajorityAhead(raft) ? bestSuccessor(raft) : undefined
}

/**
 * The voter to take over from a leader that cannot store what it has: one that has stored everything. Undefined when there
 * is none, or when every majority needs a full disk, which could not store its vote.
 */
export function storingSuccessor(raft: RawNode): MemberId | undefined {
  const best = bestVoter(raft)
  return best?.match === raft.status().lastIndex && isMajorityAhead(raft) ? best.id : undefined
}

/** Whether the voters that respond and have stored more than the leader are a majority without it. */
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
