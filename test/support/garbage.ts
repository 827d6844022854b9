// Checks that finished objects are garbage collected, to find leaks in queues and tables.

import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'

/** Runs a full garbage collection. Without --expose-gc a heap query forces one, but more slowly. */
export function collectGarbage(): void {
  if (globalThis.gc === undefined) queryObjects(WeakRef)
  else globalThis.gc()
}

/**
 * Counts the objects that are still reachable. A function that has returned holds no references,
 * but the variables of a running function do, including those of the test itself.
 */
export async function countHeld(objects: readonly WeakRef<object>[]): Promise<number> {
  let held = objects.length
  for (let i = 0; i < 5 && held > 0; i++) {
    // References that an await holds are released in the next turn of the event loop.
    await setImmediate()
    collectGarbage()
    held = objects.filter((object) => object.deref() !== undefined).length
  }
  return held
}
