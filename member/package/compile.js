// Writes the npm package's dist/: the bundle and the type declarations. npm runs this as `prepare`:
// before it packs, after it has installed a clone, and for an installation from git. It is plain
// JavaScript that an old Node.js understands.

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const OUTPUTS = ['dist/lib', 'dist/member'].map((path) => join(ROOT, path))
/** What programs import, and what their tests do. */
const ENTRIES = ['member/src/embed/index', 'member/src/simulator/simulate-machine']
const COMPILER = join(ROOT, 'node_modules/typescript/bin/tsc')

if (existsSync(COMPILER) && process.features.typescript) {
  writeDeclarations()
  await (await import('./bundle.ts')).writeBundle(join(ROOT, 'dist'))
} else {
  process.stderr.write(
    'raftbase: not compiled, because TypeScript (--omit=dev) or Node.js 24 is missing\n',
  )
  // A clone runs without; a package does not.
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exit(1)
}

function writeDeclarations() {
  // What a source left that is gone would be packed with the rest.
  for (const output of OUTPUTS) rmSync(output, { recursive: true, force: true })
  const { status, error } = spawnSync(process.execPath, [COMPILER, '-p', 'member/package'], {
    cwd: ROOT,
    stdio: 'inherit',
  })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(1)
  for (const output of OUTPUTS) renameImports(output)
  // The compiler no longer looks for the types of Node.js by itself.
  for (const entry of ENTRIES) {
    const declarations = join(ROOT, 'dist', `${entry}.d.ts`)
    const text = readFileSync(declarations, 'utf8')
    writeFileSync(declarations, `/// <reference types="node" />\n${text}`)
  }
}

/** In declarations the compiler leaves `./a.ts`, which it understands itself, and some editors do not. */
function renameImports(directory) {
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name)
    if (entry.isDirectory()) renameImports(path)
    else if (entry.name.endsWith('.d.ts')) {
      const text = readFileSync(path, 'utf8')
      writeFileSync(path, text.replace(/((?:from|import\() ?['"]\.[^'"]*)\.ts(?=['"])/g, '$1.js'))
    }
  }
}
