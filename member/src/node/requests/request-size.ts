// How large a request may be: as the settings say, and no larger than every member of the cluster can be sent. One that a
// follower cannot be sent would stand in the log for good, and nothing behind it would ever be committed.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { MemberRecord } from '../../apply/request.ts'
import { REQUEST_BYTES_MAX } from '../../config/limits.ts'
import type { MemberId } from '../../raft/types.ts'
import type { NodeSettings } from '../settings.ts'

/** Members of version 0.1 take messages of 16 MiB: less what a message adds to its request. */
const BYTES_MAX_OF_0_1 = REQUEST_BYTES_MAX - 4096

/** Why a request whose encoding is `bytes` long is not proposed; undefined when it may be. */
export function whyTooLarge(
  bytes: number,
  {
    requestBytesMax,
    requestOverheadBytes,
  }: Pick<NodeSettings, 'requestBytesMax' | 'requestOverheadBytes'>,
  members: ReadonlyMap<MemberId, MemberRecord>,
): RaftbaseError | undefined {
  if (bytes > requestBytesMax + requestOverheadBytes) {
    return new RaftbaseError('REQUEST_TOO_LARGE', 'the request is larger than -max-request-bytes', {
      details: { bytes, limitBytes: requestBytesMax },
    })
  }
  if (bytes <= BYTES_MAX_OF_0_1) return undefined
  const old = [...members.values()].filter(({ version }) => version.startsWith('0.1.'))
  if (old.length === 0) return undefined
  const message = 'a member of version 0.1 cannot be sent a request of this size: upgrade it first'
  const details = { limitBytes: BYTES_MAX_OF_0_1, members: old.map(({ name }) => name) }
  return new RaftbaseError('REQUEST_TOO_LARGE', message, { details })
}
