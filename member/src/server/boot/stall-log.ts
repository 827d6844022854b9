// Logs when the member's event loop has not run for seconds, with the figures that tell the causes
// apart: CPU time means long work or garbage collection, major page faults mean a lack of memory,
// and neither means that the process was paused or got no CPU.

import type { Clock } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'

const STALL_MS_MIN = 5000

type Usage = Pick<NodeJS.ResourceUsage, 'userCPUTime' | 'systemCPUTime' | 'majorPageFault'>

/** Returns a check that is to be called once a second. */
export function stallCheck(
  clock: Pick<Clock, 'monotonicMs'>,
  log: Pick<Logger, 'warn'>,
  usage: () => Usage = () => process.resourceUsage(),
): () => void {
  let last = { atMs: clock.monotonicMs(), ...usage() }
  return () => {
    const before = last
    last = { atMs: clock.monotonicMs(), ...usage() }
    const silentMs = Math.round(last.atMs - before.atMs)
    if (silentMs < STALL_MS_MIN) return
    const fields = {
      silentMs,
      userCpuMs: Math.round((last.userCPUTime - before.userCPUTime) / 1000),
      systemCpuMs: Math.round((last.systemCPUTime - before.systemCPUTime) / 1000),
      majorPageFaults: last.majorPageFault - before.majorPageFault,
      residentBytes: process.memoryUsage.rss(),
      availableBytes: process.availableMemory(),
    }
    log.warn(fields, 'the event loop did not run for seconds')
  }
}
