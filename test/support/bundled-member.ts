// The `raftbase` command, run from the bundle that the package and the image contain, which starts
// much faster than the sources. The first test that finds no bundle of the current sources builds
// it.

import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { threadId } from 'node:worker_threads'
import { activateFailpoints } from '../../member/failpoints.ts'
import { COMPILE_CACHE } from './quick-node.ts'
import { sourcesDigest } from './sources-digest.ts'

const ROOT = join(import.meta.dirname, '../..')
const FOLDERS = ['lib', 'member'].map((folder) => join(ROOT, folder))

/**
 * The launcher. It loads the module TEST_PRELOAD first, and uses a second bundle if failpoints are
 * requested.
 */
const PROGRAM = `
import { createRequire, enableCompileCache } from 'node:module'
enableCompileCache(${JSON.stringify(COMPILE_CACHE)})
const { TEST_PRELOAD, RAFTBASE_FAILPOINTS } = process.env
if (TEST_PRELOAD !== undefined) await import(TEST_PRELOAD)
const variant = RAFTBASE_FAILPOINTS === undefined ? 'plain' : 'failpoints'
if (variant === 'failpoints') {
  const { installFailpoints } = await import(${JSON.stringify(join(ROOT, 'member/failpoints.ts'))})
  installFailpoints(process.env)
}
const { main } = createRequire(import.meta.url)('./' + variant + '/bundle/main.cjs')
process.exit(await main(process.argv.slice(2)))
`

async function build(directory: string): Promise<void> {
  const { writeBundle } = await import('../../member/package/bundle.ts')
  const staged = `${directory}.${process.pid}.${threadId}`
  await writeBundle(join(staged, 'plain'))
  const transform = {
    filter: { code: '// failpoint:' },
    handler: (source: string) => ({ code: activateFailpoints(source), map: null }),
  }
  await writeBundle(join(staged, 'failpoints'), [{ name: 'failpoints', transform }])
  writeFileSync(join(staged, 'raftbase.mjs'), PROGRAM)
  try {
    renameSync(staged, directory)
  } catch (error) {
    if (!existsSync(directory)) throw error
    // Another test built the same bundle concurrently.
    rmSync(staged, { recursive: true })
  }
}

const DIRECTORY = join(COMPILE_CACHE, `member-${sourcesDigest(FOLDERS, import.meta.filename)}`)
if (!existsSync(DIRECTORY)) await build(DIRECTORY)

export const BUNDLED_MEMBER = join(DIRECTORY, 'raftbase.mjs')
/** This folder has a file for each entry point of the package and for each thread. */
export const BUNDLE = join(DIRECTORY, 'plain/bundle')
export const BUNDLED_LIBRARY = join(BUNDLE, 'embed.cjs')
