// Collects garbage when the process nears its memory limit. V8 does not compare buffers with that
// limit, so large requests and replaced states would otherwise stay until the kernel kills it.

import { getHeapStatistics } from 'node:v8'
import type { TimerHandle, Timers } from '../../../lib/clock.ts'

const PERIOD_MS = 10
/** Nothing is collected while the resident memory is below this share of the limit. */
const PRESSURE_SHARE = 0.7
/** This share of the limit must have been allocated since the last collection. */
const GROWTH_SHARE = 1 / 16

interface Memory {
  readonly residentBytes: () => number
  /** The size of all objects and buffers, garbage included. */
  readonly allocatedBytes: () => number
  readonly collect: () => void
}

/** `gc` is the function that --expose-gc provides. */
export function systemMemory(gc: NodeJS.GCFunction): Memory {
  return {
    residentBytes() {
      try {
        return process.memoryUsage.rss()
      } catch {
        // Reading it takes a file descriptor. Without a free one, pressure is assumed.
        return Infinity
      }
    },
    allocatedBytes() {
      const statistics = getHeapStatistics()
      return statistics.used_heap_size + statistics.external_memory
    },
    collect() {
      gc()
      // A background thread frees the buffers. The next collection waits until it has finished.
      gc({ type: 'minor' })
    },
  }
}

export function collectUnderPressure(
  timers: Timers,
  memory: Memory,
  limitBytes: number,
): TimerHandle {
  let lowestBytes = Infinity
  return timers.every(PERIOD_MS, () => {
    const bytes = memory.allocatedBytes()
    lowestBytes = Math.min(lowestBytes, bytes)
    if (bytes - lowestBytes < limitBytes * GROWTH_SHARE) return
    if (memory.residentBytes() < limitBytes * PRESSURE_SHARE) return
    memory.collect()
    lowestBytes = memory.allocatedBytes()
  })
}
