// Schedules the sending of a turn's calls, which travel together.

import timers from 'node:timers'

// A test runner's fake timers must not hold back calls, so this is kept from the import.
const { setImmediate } = timers
const hasRealTimers = !isFakeTimer(setImmediate)

/**
 * Calls `send` once the input of this turn of the event loop has been read. If fake timers
 * were already on at the import, it calls it in a microtask.
 */
export function endOfTurn(send: () => void): void {
  if (hasRealTimers) setImmediate(send)
  else void Promise.resolve().then(send)
}

/** The fakes of jest and vitest carry their clock, and those of node:test are bound methods. */
export function isFakeTimer(timer: { readonly name: string }): boolean {
  return 'clock' in timer || timer.name.startsWith('bound ')
}
