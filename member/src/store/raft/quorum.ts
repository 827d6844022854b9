// Pure functions for simple and joint quorums (§6): the value that a quorum has reached, and the
// result of a vote. A joint quorum is a majority of each half. Clusters are small, so counting is
// faster than sorting.

import type { MemberId } from '../../wire/raft-types.ts'

type VoteResult = 'won' | 'lost' | 'pending'

/** The smallest number of voters that is a majority of `count`. */
export function majority(count: number): number {
  return (count >> 1) + 1
}

/**
 * Returns the largest number that a majority of `values` has reached: 2 for [1, 2, 3], and 1 for
 * [1, 1, 2, 3]. Returns Infinity for no values, so that an empty half of a joint configuration
 * never holds the other back.
 */
export function majorityValue(values: readonly number[]): number {
  const count = values.length
  if (count === 0) return Infinity
  const needed = majority(count)
  let best = -Infinity
  for (let i = 0; i < count; i++) {
    const value = values[i]!
    if (value <= best) continue
    let reached = 0
    for (let j = 0; j < count; j++) if (values[j]! >= value) reached++
    if (reached >= needed) best = value
  }
  return best
}

/**
 * Returns the result of a vote among `voters`. A voter that is missing from `votes` has not
 * responded yet. A vote without voters is won.
 */
export function majorityVotes(
  voters: readonly MemberId[],
  votes: ReadonlyMap<MemberId, boolean>,
): VoteResult {
  if (voters.length === 0) return 'won'
  const needed = majority(voters.length)
  let granted = 0
  let refused = 0
  for (const voter of voters) {
    const vote = votes.get(voter)
    if (vote === true) granted++
    else if (vote === false) refused++
  }
  if (granted >= needed) return 'won'
  return refused > voters.length - needed ? 'lost' : 'pending'
}

/** A joint vote is won if both halves are won, and lost as soon as either is lost. */
export function jointVotes(
  halves: { readonly voters: readonly MemberId[]; readonly votersOutgoing: readonly MemberId[] },
  votes: ReadonlyMap<MemberId, boolean>,
): VoteResult {
  const incoming = majorityVotes(halves.voters, votes)
  const outgoing = majorityVotes(halves.votersOutgoing, votes)
  if (incoming === 'lost' || outgoing === 'lost') return 'lost'
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending'
}
