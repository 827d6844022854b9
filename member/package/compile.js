// Writes the npm package's dist/: the bundle and the type declarations. npm runs this as `prepare`:
// before it packs, after it has installed a clone, and for an installation from git. It is plain
// JavaScript that an old Node.js understands.

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const OUTPUTS = ['dist/lib', 'dist/member'].map((path) => join(ROOT, path))
/** The entry points for programs, and for their tests. */
const ENTRIES = [
  'member/src/sdk/index',
  'member/src/simulator/simulate-machine',
  'member/src/sdk/testing/testing',
]
const COMPILER = join(ROOT, 'node_modules/typescript/bin/tsc')

if (existsSync(COMPILER) && process.features.typescript) {
  writeDeclarations()
  await (await import('./bundle.ts')).writeBundle(join(ROOT, 'dist'))
} else {
  process.stderr.write(
    'raftbase: not compiled, because TypeScript (--omit=dev) or Node.js 24 is missing\n',
  )
  // A clone runs without dist/, but a package does not.
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exit(1)
}

function writeDeclarations() {
  // Otherwise the output of deleted sources would be packed too.
  for (const output of OUTPUTS) rmSync(output, { recursive: true, force: true })
  const { status, error } = spawnSync(process.execPath, [COMPILER, '-p', 'member/package'], {
    cwd: ROOT,
    stdio: 'inherit',
  })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(1)
  for (const output of OUTPUTS) convertToCommonJs(output)
  for (const entry of ENTRIES) {
    const path = join(ROOT, 'dist', entry)
    // The compiler no longer looks for the types of Node.js by itself.
    const text = `/// <reference types="node" />\n${readFileSync(`${path}.d.cts`, 'utf8')}`
    writeFileSync(`${path}.d.cts`, text)
    writeFileSync(`${path}.d.ts`, `export * from './${basename(entry)}.cjs'\n`)
  }
}

/** Both module systems can import CommonJS declarations, so each class is declared only once. */
function convertToCommonJs(directory) {
  for (const name of readdirSync(directory, { recursive: true })) {
    if (!name.endsWith('.d.ts')) continue
    const path = join(directory, name)
    const text = readFileSync(path, 'utf8')
    const renamed = text.replace(/((?:from|import\(?) ?['"]\.[^'"]*)\.ts(?=['"])/g, '$1.cjs')
    writeFileSync(path.replace(/ts$/, 'cts'), renamed)
    rmSync(path)
  }
}
