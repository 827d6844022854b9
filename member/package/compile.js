// Compiles what the npm package consists of to dist/: the member and what programs import, not the operator. npm runs it
// as `prepare`: before it packs, after it has installed a clone, and for whoever installs from git. Plain JavaScript that
// old versions understand.

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const OUTPUTS = ['dist/lib', 'dist/member'].map((path) => join(ROOT, path))
/** What programs import, and what their tests do. */
const ENTRIES = ['member/src/embed/index', 'member/src/simulator/simulate-machine']
const LOCKED_NODE = join(ROOT, 'node_modules/.bin/node')
const COMPILER = join(ROOT, 'node_modules/typescript/bin/tsc')

if (existsSync(COMPILER)) {
  compile()
  bundle()
} else {
  process.stderr.write('raftbase: not compiled, because npm installed no TypeScript (--omit=dev)\n')
  // A clone runs without; a package does not.
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exit(1)
}

function compile() {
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

/** A member starts from it in a third of the time. Without it the compiled sources run, so only a tarball has to have it. */
function bundle() {
  rmSync(join(ROOT, 'dist/bundle'), { recursive: true, force: true })
  const node = existsSync(LOCKED_NODE) ? LOCKED_NODE : process.execPath
  const argv = ['member/bundle/build.js', '--package']
  if (spawnSync(node, argv, { cwd: ROOT, stdio: 'inherit' }).status === 0) return
  process.stderr.write('raftbase: not bundled, so members start slower\n')
  if (!['ci', 'install'].includes(process.env.npm_command)) process.exit(1)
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
