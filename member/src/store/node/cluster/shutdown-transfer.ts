// Transfers leadership before a leader stops. It retries until the transfer succeeds or times out.

import { type Clock, pause, type Timers } from '../../../../../lib/clock.ts'
import { hasCode } from '../../../../../lib/errors.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { NodeSettings } from '../settings.ts'

/** The delay between attempts. */
const PAUSE_MS = 50

interface ShutdownTransferOptions {
  readonly timeoutMs: number
  readonly isLeader: () => boolean
  /** True if there are other voters. */
  readonly hasOthers: () => boolean
  readonly transfer: (timeoutMs: number) => Promise<unknown>
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Pick<Logger, 'warn'>
  readonly settings: Pick<NodeSettings, 'raft' | 'tickMs'>
}

/** Resolves at the latest after `timeoutMs`. */
export async function transferBeforeStop(options: ShutdownTransferOptions): Promise<void> {
  const { timeoutMs, isLeader, hasOthers, transfer, clock, timers, log, settings } = options
  // The core gives one attempt an election timeout. Another voter may have caught up by then.
  const attemptMs = 2 * settings.raft.electionTicks * settings.tickMs
  const deadlineMs = clock.monotonicMs() + timeoutMs
  for (;;) {
    const leftMs = deadlineMs - clock.monotonicMs()
    if (!isLeader() || leftMs < 1 || !hasOthers()) return
    try {
      await transfer(Math.min(leftMs, attemptMs))
      return
    } catch (err) {
      log.warn({ err }, 'leadership transfer failed')
      // No voter can take over, and waiting would not change that.
      if (hasCode(err, 'NO_LEADER')) return
    }
    await pause(timers, PAUSE_MS)
  }
}
