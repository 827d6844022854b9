// Tells the log when writes begin to be refused for want of room, and when that is over: whoever uses etcd's API is told in etcd's
// words, which say nothing of what to do.

import type { Logger } from '../../../lib/telemetry/logger.ts'
import type { MemberView } from '../node/facade.ts'

const NO_SPACE_REMEDY =
  'compact the history (raftbase compaction), delete keys that are not needed, raise -quota-backend-bytes, or free disk space if the disk is full'

/** Lasts as long as the member. */
export function logAlarms(
  node: Pick<MemberView, 'status' | 'onChange'>,
  log: Pick<Logger, 'warn' | 'info'>,
): void {
  let wasFull = false
  node.onChange(() => {
    const { alarms, quotaBytes, quotaUsedBytes } = node.status()
    const isFull = alarms.includes('NOSPACE')
    if (isFull === wasFull) return
    wasFull = isFull
    if (isFull)
      log.warn(
        { quotaBytes, quotaUsedBytes, cure: NO_SPACE_REMEDY },
        'NOSPACE raised, rejecting writes',
      )
    else log.info({ quotaBytes, quotaUsedBytes }, 'NOSPACE cleared, accepting writes again')
  })
}
