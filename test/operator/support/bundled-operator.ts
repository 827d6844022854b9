// Bundles the operator into one file, which starts much faster than its sources and their packages.
// The first test that finds no bundle of the current sources builds it.

import { existsSync, renameSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { COMPILE_CACHE } from '../../support/quick-node.ts'
import { sourcesDigest } from '../../support/sources-digest.ts'

const ROOT = join(import.meta.dirname, '../../..')
const FOLDERS = ['lib/', 'member/src/', 'operator/'].map((folder) => join(ROOT, folder))
const ENTRY = '\0entry'
/** Node.js itself writes its compile cache at the end of the process, which a killed one never reaches. */
const ENTRY_CODE = `
import { flushCompileCache } from 'node:module'
import { main } from ${JSON.stringify(join(ROOT, 'operator/src/main.ts'))}
flushCompileCache()
main(process.argv.slice(2)).then((code) => process.exit(code))`

async function build(path: string): Promise<void> {
  const { rolldown } = await import('rolldown')
  const { BUNDLE_OPTIONS } = await import('../../../operator/bundle.ts')
  await using bundle = await rolldown({
    ...BUNDLE_OPTIONS,
    input: ENTRY,
    transform: { define: { 'import.meta.main': 'false' } },
    plugins: [
      {
        name: 'entry',
        resolveId: (id) => (id === ENTRY ? id : null),
        load: (id) => (id === ENTRY ? ENTRY_CODE : null),
      },
    ],
  })
  // Another test may be doing the same.
  const file = `${path}.${process.pid}`
  const { output } = await bundle.write({
    file,
    // An ES module that imports node:http makes Node.js load all of fetch.
    format: 'cjs',
    strict: true,
    dynamicImportInCjs: false,
    codeSplitting: false,
    comments: false,
  })
  const own = output[0].moduleIds.filter((id) => isAbsolute(id) && !id.includes('/node_modules/'))
  const other = own.find((id) => !FOLDERS.some((folder) => id.startsWith(folder)))
  if (other !== undefined) throw new Error(`a change of ${other} would not renew the bundle`)
  renameSync(file, path)
}

/** Resolves with the path of the program. */
export async function bundledOperator(): Promise<string> {
  const path = join(COMPILE_CACHE, `operator-${sourcesDigest(FOLDERS, import.meta.filename)}.cjs`)
  if (!existsSync(path)) await build(path)
  return path
}
