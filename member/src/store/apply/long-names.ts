// Keeps long member names out of clusters that can still roll back. Releases up to 0.2.0 do not
// start with such a name in -name or -initial-cluster.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { WIDE_LIMITS_LEVEL } from './request.ts'

const NAME_LENGTH_MAX_OF_0_2 = 63

type Members = readonly { readonly name: string }[]

/** The feature level of the oldest release that can start these members. */
export function levelOfNames(members: Members): number {
  return members.some(({ name }) => name.length > NAME_LENGTH_MAX_OF_0_2) ? WIDE_LIMITS_LEVEL : 0
}

/** Returns undefined if the name may join. A cluster created with a long name has no rollback. */
export function whyNameTooLong(
  name: string,
  { level = 0, members }: { readonly level?: number; readonly members: Members },
): RaftbaseError | undefined {
  if (levelOfNames([{ name }]) <= Math.max(level, levelOfNames(members))) return undefined
  const message =
    `a member name above ${NAME_LENGTH_MAX_OF_0_2} characters needs feature level ${WIDE_LIMITS_LEVEL}: ` +
    'choose a shorter name, or upgrade all members and run "raftbase finalize"'
  const details = { field: 'name', level: WIDE_LIMITS_LEVEL }
  return new RaftbaseError('LEVEL_UNSUPPORTED', message, { details })
}
