// Schedules the sending of a turn's calls, which travel together.

import timers from 'node:timers'

// A test runner's fake timers must not hold back calls, so this is kept from the import.
const { setImmediate } = timers

/** Calls `callback` once the input of this turn of the event loop has been read. */
export function endOfTurn(callback: () => void): void {
  setImmediate(callback)
}
