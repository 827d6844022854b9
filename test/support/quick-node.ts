// How the Node.js of test workers and of simulator runs is started, so that it spends its time on the tests. Members and
// operators under test keep the flags of production.

import { join } from 'node:path'

/** Compiled sources, kept between processes. Node.js finds them by what a source says, so none is ever out of date. */
export const COMPILE_CACHE = join(import.meta.dirname, '../../node_modules/.cache/raftbase-tests')

/** Memory is collected seldom and by one thread, and only code that runs very often is optimized. */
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
