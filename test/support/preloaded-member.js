// A member with the module TEST_PRELOAD loaded before it. Under `node --import` a member runs from its sources, which takes
// several times as long as from its bundle. Plain JavaScript: the compiler of TypeScript is loaded only for an empty cache.

import { enableCompileCache, flushCompileCache } from 'node:module'
import { join } from 'node:path'

enableCompileCache(join(import.meta.dirname, '../../node_modules/.cache/raftbase-preloads'))
await import(process.env.TEST_PRELOAD)
// Node.js writes the cache at an exit, and tests kill their members.
flushCompileCache()
await import('../../member/raftbase.js')
