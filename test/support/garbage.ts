// Whether objects that are over are let go of: by this a test finds what a queue or a table keeps for ever.

import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'

/** Collects all garbage. A query does so without --expose-gc, but more slowly. */
export function collectGarbage(): void {
  if (globalThis.gc === undefined) queryObjects(WeakRef)
  else globalThis.gc()
}

/**
 * How many of these are still held by somebody. Functions that have returned hold nothing; a variable of one that goes on, the
 * test itself for one, does.
 */
export async function countHeld(objects: readonly WeakRef<object>[]): Promise<number> {
  let held = objects.length
  for (let i = 0; i < 5 && held > 0; i++) {
    // What an await holds on to is free in the next turn.
    await setImmediate()
    collectGarbage()
    held = objects.filter((object) => object.deref() !== undefined).length
  }
  return held
}
