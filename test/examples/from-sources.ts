// Preloaded into an example, so that its imports of the package's entry points load the sources.

import { registerHooks } from 'node:module'
import { ENTRIES } from '../../member/package/entries.ts'

const SOURCES = new Map(
  ENTRIES.map(({ name, source }) => {
    return [name, new URL(`../../member/src/${source}`, import.meta.url).href]
  }),
)

registerHooks({
  resolve: (specifier, context, next) => next(SOURCES.get(specifier) ?? specifier, context),
})
