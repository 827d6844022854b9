// Returns unused memory to the system. V8 lets a heap grow to several times its live size and keeps
// the pages, so an idle process would hold them for hours. One full collection runs after each busy
// period, once the event loop has been nearly idle for a while (docs/memory.md).

import { getHeapStatistics } from 'node:v8'
import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import { busyShareMeter } from '../../../lib/telemetry/process-metrics.ts'

const PERIOD_MS = 1000
/** The collection discards compiled code, so it must not run between the bursts of a load. */
const QUIET_PERIODS = 60
/** The first collection comes sooner, because the code that ran at startup is not needed again. */
const FIRST_QUIET_PERIODS = 5
/** Of a time in which the event loop was quiet, the part that it did something. */
const BUSY_SHARE_MAX = 0.1
/** A heap that has grown by less since it was last collected is left alone. */
const GROWN_BYTES_MIN = 4 * 1024 * 1024
/** Buffers count for less than objects, because most of their growth is live data of the store. */
const BUFFER_WEIGHT = 1 / 16

/** What is collected; tests bring their own. */
interface Heap {
  /** Returns its size, including garbage, free pages and the weighted buffers. */
  readonly bytes: () => number
  /** The part of the time since the last call that the event loop was busy, 0 to 1. */
  readonly busyShare: () => number
  /** Everything, and the pages back to the system. */
  readonly collect: () => void
}

/** `gc` is the function that --expose-gc provides. */
export function systemHeap(gc: NodeJS.GCFunction): Heap {
  return {
    bytes() {
      const statistics = getHeapStatistics()
      return statistics.total_heap_size + statistics.external_memory * BUFFER_WEIGHT
    },
    busyShare: busyShareMeter(),
    // The flavour that gives pages back: the regular one keeps them for the next garbage.
    collect: () => gc({ type: 'major', execution: 'sync', flavor: 'last-resort' }),
  }
}

/** Collects at the end of each busy stretch, the first time when what a start needed is over. */
export function collectWhenQuiet(timers: Timers, heap: Heap): TimerHandle {
  let collectedBytes = 0
  let quietPeriods = 0
  let quietPeriodsMin = FIRST_QUIET_PERIODS
  return timers.every(PERIOD_MS, () => {
    collectedBytes = Math.min(collectedBytes, heap.bytes())
    quietPeriods = heap.busyShare() > BUSY_SHARE_MAX ? 0 : quietPeriods + 1
    if (quietPeriods < quietPeriodsMin) return
    if (heap.bytes() < collectedBytes + GROWN_BYTES_MIN) return
    quietPeriods = 0
    quietPeriodsMin = QUIET_PERIODS
    heap.collect()
    collectedBytes = heap.bytes()
  })
}
