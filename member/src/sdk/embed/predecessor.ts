// A reload in PM2's cluster mode, or with node:cluster, starts the new process before it stops the
// old one. The new member therefore has to wait for its ports and its data directory.

import { type Clock, pause, type Timers } from '../../../../lib/clock.ts'
import { hasCode } from '../../../../lib/errors.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'

const RETRY_MS = 250

interface WaitOptions {
  readonly waitMs: number
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Pick<Logger, 'warn'>
}

/**
 * Retries `start` while another process holds a port or the data directory. Rejects with the last
 * attempt's error.
 */
export async function startAfterPredecessor<T>(
  start: () => Promise<T>,
  { waitMs, signal, clock, timers, log }: WaitOptions,
): Promise<T> {
  const timeoutAtMs = clock.monotonicMs() + waitMs
  for (let attempt = 1; ; attempt++) {
    try {
      return await start()
    } catch (err) {
      const isTaken = hasCode(err, 'ADDRESS_IN_USE') || hasCode(err, 'DATA_DIR_LOCKED')
      if (!isTaken || clock.monotonicMs() >= timeoutAtMs) throw err
      if (attempt === 1) log.warn({ err, waitMs }, 'waiting for the previous process to stop')
      await pause(timers, RETRY_MS)
      if (signal.aborted) throw err
    }
  }
}
