// Patches source files as they are loaded in this process. A patch whose text does not occur
// exactly once is an error, because it would otherwise silently change nothing.

import { enableCompileCache, registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'

export interface Patch {
  /** The path from the root of the repository. */
  readonly file: string
  readonly from: string | RegExp
  readonly to: string
}

const ROOT = new URL('../../../', import.meta.url)

/** This must be called before any of the member's modules is loaded. */
export function install(patches: readonly Patch[]): void {
  rewriteOnLoad(patches, (source, here) => here.reduce(patched, source))
}

/** Lets `rewrite` make the source of each file that has patches. */
export function rewriteOnLoad<P extends Patch>(
  patches: readonly P[],
  rewrite: (source: string, here: readonly P[]) => string,
): void {
  // The compile cache is keyed by content, so only the patched files are compiled again.
  enableCompileCache(fileURLToPath(new URL('node_modules/.cache/raftbase-mutants', ROOT)))
  const byUrl = Map.groupBy(patches, ({ file }) => new URL(file, ROOT).href)
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      const here = byUrl.get(url)
      if (here === undefined) return loaded
      const source = Buffer.from(loaded.source as Uint8Array).toString('utf8')
      return { ...loaded, source: rewrite(source, here) }
    },
  })
}

/** Returns the offset of the text that the patch replaces. */
export function placeOf(source: string, { file, from }: Patch): number {
  const parts = source.split(from)
  if (parts.length !== 2) throw new Error(`${file} does not have once: ${from}`)
  return parts[0]!.length
}

export function patched(source: string, patch: Patch): string {
  placeOf(source, patch)
  return source.replace(patch.from, () => patch.to)
}
