// A member with the module TEST_PRELOAD loaded before it. `node --import` would load that module
// before the compile cache is on, and so strip its types at every start.

import { enableCompileCache, flushCompileCache } from 'node:module'
import { join } from 'node:path'

// These are the launcher's caches.
const cache = process.env.RAFTBASE_FAILPOINTS === undefined ? 'raftbase' : 'raftbase-failpoints'
enableCompileCache(join(import.meta.dirname, '../../node_modules/.cache', cache))
await import(process.env.TEST_PRELOAD)
// Node.js writes the cache at an exit, and tests kill their members.
flushCompileCache()
await import('../../member/raftbase.js')
