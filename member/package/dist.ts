// Writes the npm package's dist/: the declarations, the bundle, and in dist/entries the four small
// files that package.json exports for each entry point.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { invariant } from '../../lib/assert.ts'
import { writeBundle } from './bundle.ts'
import { convertToCommonJs, writeDeclarations } from './declarations.ts'
import { ENTRIES, fileOf, type PackageEntry } from './entries.ts'

const VERSION_CHECK = '../../member/package/refuse-old-node.cjs'
const TRACED_FILES = '../bundle/traced-files.cjs'

export async function writeDist(dist: string): Promise<void> {
  const declared = ['lib', 'member'].map((folder) => join(dist, folder))
  const entries = join(dist, 'entries')
  // Otherwise the output of deleted sources would be packed too.
  for (const folder of [...declared, entries]) rmSync(folder, { recursive: true, force: true })
  writeDeclarations(dist)
  for (const folder of declared) convertToCommonJs(folder)
  const exported = await writeBundle(dist)
  mkdirSync(entries)
  for (const entry of ENTRIES) {
    const names = exported.get(`${fileOf(entry)}.cjs`)
    invariant(names !== undefined, 'the bundle has every entry point', { entry: entry.name })
    for (const [extension, text] of Object.entries(filesOf(entry, names))) {
      writeFileSync(join(entries, `${fileOf(entry)}.${extension}`), text)
    }
  }
}

/** `require` and `import` load the same bundle, so a program has one copy of each class. */
function filesOf(entry: PackageEntry, names: readonly string[]): Record<string, string> {
  const bundle = `../bundle/${fileOf(entry)}.cjs`
  const declarations = `../member/src/${entry.source.replace(/ts$/, 'cjs')}`
  return {
    cjs: `require('${VERSION_CHECK}')\nrequire('${TRACED_FILES}')\nmodule.exports = require('${bundle}')\n`,
    // `export *` would add the name 'module.exports'.
    js: `import '${VERSION_CHECK}'\nimport '${TRACED_FILES}'\nexport { ${names.join(', ')} } from '${bundle}'\n`,
    // The compiler no longer looks for the types of Node.js by itself.
    'd.cts': `/// <reference types="node" />\nexport * from '${declarations}'\n`,
    'd.ts': `export * from './${fileOf(entry)}.cjs'\n`,
  }
}
