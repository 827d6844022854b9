// Preloaded into an example, so that its `import … from 'raftbase'` loads the sources.

import { registerHooks } from 'node:module'

const ENTRY = new URL('../../member/src/sdk/index.ts', import.meta.url).href

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier === 'raftbase' ? ENTRY : specifier, context),
})
