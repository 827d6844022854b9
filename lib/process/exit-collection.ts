// `process.exit` waits for V8's compiler threads. A compiler thread that finds the heap at its
// limit waits for a garbage collection that never comes, and the process hangs (nodejs/node#54918).
// A collection just before the exit leaves those threads enough space.

import { getHeapStatistics, queryObjects } from 'node:v8'

const QUICK_GC_BYTES_MAX = 128 * 1024 * 1024
const QUICK_QUERY_BYTES_MAX = 16 * 1024 * 1024

/** False if the heap is so large that the collection could take a second. */
export function isCollectionQuick(): boolean {
  const bytesMax = globalThis.gc === undefined ? QUICK_QUERY_BYTES_MAX : QUICK_GC_BYTES_MAX
  return getHeapStatistics().used_heap_size <= bytesMax
}

/** Makes this process collect its garbage when it exits. This is idempotent and needs no flag. */
export function collectBeforeExit(): void {
  if (!process.listeners('exit').includes(collect)) process.on('exit', collect)
}

function collect(): void {
  // Without --expose-gc, a query is the public way to a synchronous full collection. It is slower.
  if (globalThis.gc === undefined) queryObjects(WeakRef)
  else globalThis.gc()
}
