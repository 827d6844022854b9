// Decides what the hashes of one round mean for one member. A majority is always counted among all
// voters, so members that do not respond can neither make another count as diverged nor cause a
// dispute.

import type { MemberId } from '../../../wire/raft-types.ts'
import type { HashReport } from '../../transport/transport.ts'
import type { StateCheckResult } from '../types.ts'

export interface Tally {
  /** The voters at the hashed index. */
  readonly voters: readonly MemberId[]
  readonly reports: ReadonlyMap<MemberId, Pick<HashReport, 'hash' | 'isCopy'>>
}

export function roundResultFor(id: MemberId, { voters, reports }: Tally): StateCheckResult {
  const own = reports.get(id)?.hash
  if (own === undefined) return 'incomplete'
  const votes = voters.flatMap((voter) => reports.get(voter) ?? [])
  const groups = Map.groupBy(votes, ({ hash }) => hash)
  for (const [hash, group] of groups) {
    // A diverged leader and the copies that it has made must not outvote a healthy member.
    const witnesses = group.filter(({ isCopy }) => !isCopy)
    if (group.length === voters.length || 2 * witnesses.length > voters.length) {
      return hash === own ? 'agreed' : 'diverged'
    }
  }
  return groups.size > 1 ? 'disputed' : 'incomplete'
}
