// Keeps a large store from causing nonstop garbage collection. With the flag below, V8 counts buffers
// against a ceiling of twice the heap limit. Above that ceiling it starts each full collection as
// soon as the last one has ended. A running process cannot raise its heap limit, so it turns the
// flag off, which returns V8 to its default behavior.

import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'

const FLAG = 'external-memory-accounted-in-global-limit'
const PERIOD_MS = 1000
/** The flag is turned off at this multiple of the heap limit, which leaves a margin to the ceiling. */
const HEAP_LIMITS_MAX = 1.5

/** Returns undefined if the process was not started with the flag. */
export function watchBufferAccounting(
  timers: Timers,
  log?: Pick<Logger, 'warn'>,
): TimerHandle | undefined {
  if (!process.execArgv.some((flag) => flag.replaceAll('_', '-') === `--${FLAG}`)) return undefined
  const timer = timers.every(PERIOD_MS, () => {
    const { used_heap_size, external_memory, heap_size_limit: heapLimitBytes } = getHeapStatistics()
    const allocatedBytes = used_heap_size + external_memory
    if (allocatedBytes < heapLimitBytes * HEAP_LIMITS_MAX) return
    timer.cancel()
    setFlagsFromString(`--no-${FLAG}`)
    const wantedMebibytes = 2 * Math.ceil(allocatedBytes / 2 ** 20)
    const cure = `set NODE_OPTIONS=--max-old-space-size=${wantedMebibytes} to spend less CPU on garbage collection`
    log?.warn({ allocatedBytes, heapLimitBytes, cure }, 'heap limit is low for the state')
  })
  return timer
}
