// Runs the operator from one file instead of its sources and their packages, which takes half the time to start. The first
// process that finds no bundle of the present sources makes it.

import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { isAbsolute, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type * as Operator from '../../../operator/src/main.ts'
import { COMPILE_CACHE } from '../../support/quick-node.ts'

const ROOT = join(import.meta.dirname, '../../..')
const FOLDERS = [join(ROOT, 'lib/'), join(ROOT, 'operator/src/')]
const CLIENT = '@kubernetes/client-node'
/** By then most of what an operator needs is compiled. */
const WARM_MS = 2_000

/** Of whatever changes the bundle. */
function version(): string {
  const sources = FOLDERS.flatMap((folder) =>
    readdirSync(folder, { recursive: true, withFileTypes: true }),
  )
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  const digest = createHash('sha256')
  for (const path of [join(ROOT, 'package-lock.json'), import.meta.filename, ...sources]) {
    digest.update(path).update(readFileSync(path))
  }
  return digest.digest('hex').slice(0, 16)
}

async function build(path: string): Promise<void> {
  const { rolldown } = await import('rolldown')
  await using bundle = await rolldown({
    input: join(ROOT, 'operator/src/main.ts'),
    platform: 'node',
    // The part that reads kubeconfigs is all that the operator uses of the client.
    resolve: {
      alias: { [CLIENT]: fileURLToPath(import.meta.resolve(`${CLIENT}/dist/config.js`)) },
    },
    // Generated classes for every kind of object.
    treeshake: { moduleSideEffects: (id) => !id.includes('/dist/gen/') },
  })
  // Another operator may be doing the same.
  const file = `${path}.${process.pid}`
  const { output } = await bundle.write({
    file,
    format: 'esm',
    codeSplitting: false,
    comments: false,
  })
  const own = output[0].moduleIds.filter((id) => isAbsolute(id) && !id.includes('/node_modules/'))
  const other = own.find((id) => !FOLDERS.some((folder) => id.startsWith(folder)))
  if (other !== undefined) throw new Error(`a change of ${other} would not renew the bundle`)
  renameSync(file, path)
}

const path = join(COMPILE_CACHE, `operator-${version()}.mjs`)
if (!existsSync(path)) await build(path)
const { main } = (await import(pathToFileURL(path).href)) as typeof Operator
// Node.js itself writes the cache at the end of the process, which a killed one never reaches.
setTimeout(flushCompileCache, WARM_MS).unref()
process.exit(await main(process.argv.slice(2)))
