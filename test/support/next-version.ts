// A process preloads this module (node --import) to act as the next version, which differs only in
// the feature level that it supports. It stands in until there is a real second version to run
// beside this one.

import { flushCompileCache, registerHooks } from 'node:module'

const TARGET = new URL('../../member/src/store/apply/request.ts', import.meta.url).href
const PLACE = 'export const FEATURE_LEVEL = 5\n'

// Node.js saves its compile cache on exit, but tests kill their members.
setInterval(flushCompileCache, 1000).unref()

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (url !== TARGET) return loaded
    const source = Buffer.from(loaded.source as Uint8Array).toString('utf8')
    if (source.split(PLACE).length !== 2) throw new Error(`${url} does not have ${PLACE}`)
    return { ...loaded, source: source.replace(PLACE, 'export const FEATURE_LEVEL = 6\n') }
  },
})
