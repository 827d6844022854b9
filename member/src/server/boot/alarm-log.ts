// Logs when writes begin to be rejected for lack of space, and when that ends. Clients of etcd's
// API only get etcd's error text, which names no remedy.

import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { MemberView } from '../../store/node/facade.ts'

const NO_SPACE_REMEDY =
  "if this member's disk is full, free space on it; otherwise compact the history (raftbase compaction, or -compact-at-quota), delete keys that are not needed, or raise -quota-backend-bytes"

/** The subscription lasts as long as the member. */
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
