// Rejects leader-only operations on other members. The error names the leader or, if there is none,
// says what an election needs.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type { Driver } from '../loop/driver.ts'

/** Throws NOT_LEADER (details: leader) or NO_LEADER. */
export function mustLead({ id, driver }: { readonly id: MemberId; readonly driver: Driver }): void {
  const { leader } = driver
  if (leader === id && driver.raft.role === 'leader') return
  if (leader === undefined) {
    throw new RaftbaseError(
      'NO_LEADER',
      'there is no leader: a majority of the voters has to answer',
    )
  }
  throw new RaftbaseError('NOT_LEADER', 'this member is not the leader', { details: { leader } })
}
