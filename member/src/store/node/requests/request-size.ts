// Limits the size of a request to the setting, and to what every member of the cluster can receive.
// An entry that cannot be sent to a follower would stay in the log for ever, and no later entry
// would be committed.

import { RaftbaseError } from '../../../../../lib/errors.ts'
import { WIDE_LIMITS_LEVEL } from '../../apply/request.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { NodeSettings } from '../settings.ts'

const BYTES_MAX_OF_0_2 = 16 * 1024 * 1024
/** Members of version 0.1 accept messages of 16 MiB, which includes the overhead of the message. */
const BYTES_MAX_OF_0_1 = BYTES_MAX_OF_0_2 - 4096

/**
 * Returns why a request whose encoding is `bytes` long must not be proposed, or undefined if it may
 * be.
 */
export function whyTooLarge(
  bytes: number,
  {
    requestBytesMax,
    requestOverheadBytes,
  }: Pick<NodeSettings, 'requestBytesMax' | 'requestOverheadBytes'>,
  cluster: Pick<StateMachine, 'members' | 'level'>,
): RaftbaseError | undefined {
  if (bytes > requestBytesMax + requestOverheadBytes) {
    return new RaftbaseError('REQUEST_TOO_LARGE', 'the request is larger than -max-request-bytes', {
      details: { bytes, limitBytes: requestBytesMax },
    })
  }
  if (bytes <= BYTES_MAX_OF_0_1) return undefined
  if (bytes > BYTES_MAX_OF_0_2 + requestOverheadBytes && cluster.level < WIDE_LIMITS_LEVEL) {
    const message = `a request above 16 MiB needs feature level ${WIDE_LIMITS_LEVEL}: upgrade and start all members, then run "raftbase finalize"`
    const details = { bytes, limitBytes: BYTES_MAX_OF_0_2 }
    return new RaftbaseError('REQUEST_TOO_LARGE', message, { details })
  }
  const old = [...cluster.members.values()].filter(({ version }) => version.startsWith('0.1.'))
  if (old.length === 0) return undefined
  const message = 'a member of version 0.1 cannot be sent a request of this size: upgrade it first'
  const details = { limitBytes: BYTES_MAX_OF_0_1, members: old.map(({ name }) => name) }
  return new RaftbaseError('REQUEST_TOO_LARGE', message, { details })
}
