// Loaded before an operator under test (node --import): writes its compiled sources into the cache. Node.js itself would do
// so at the end of the process, which a killed one never reaches.

import { flushCompileCache } from 'node:module'

await import('../../../operator/src/operator.ts')
flushCompileCache()
