// Node.js flags that make test workers and simulator runs faster. Members and operators under test
// keep the production flags.

import { join } from 'node:path'

/**
 * The compile cache that processes share. Node.js keys it by source content, so it is never stale.
 */
export const COMPILE_CACHE = join(import.meta.dirname, '../../node_modules/.cache/raftbase-tests')

/** Garbage is collected rarely and on one thread, and only very hot code is optimized. */
export const QUICK_FLAGS = [
  '--expose-gc',
  '--no-parallel-scavenge',
  '--no-concurrent-sparkplug',
  '--min-semi-space-size=16',
  '--max-semi-space-size=16',
  '--initial-old-space-size=512',
  '--invocation-count-for-maglev=1000',
  '--invocation-count-for-turbofan=30000',
  // Otherwise every 64 MB of short-lived buffers start a full collection.
  '--external-memory-accounted-in-global-limit',
]

/** For vitest: Node.js runs the sources as they are. Threads and child processes inherit the cache. */
export const NATIVE_MODULES = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  env: { NODE_COMPILE_CACHE: COMPILE_CACHE },
}
