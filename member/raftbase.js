#!/usr/bin/env node
// Starts raftbase on a Node.js that can run it. Plain JavaScript that old versions understand: in a clone they hand over to
// the one that `make install` put beside it. The npm package runs its bundle. A clone runs the one that make has
// built, or the TypeScript sources as they are if one of them has changed since.

import module from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'

// An import of these would load more of Node.js than a member needs.
const require = module.createRequire(import.meta.url)
const { existsSync } = require('node:fs')

const NODE_MAJOR_MIN = 24
const LIFELINE_FD = 3
const isRightNode = Number(process.versions.node.split('.')[0]) >= NODE_MAJOR_MIN
const source = new URL('src/main.ts', import.meta.url)
const compiled = new URL('../dist/member/src/main.js', import.meta.url)
const isWorkingCopy = existsSync(source)
// Called through a link named etcd, it is `raftbase etcd`.
const argv = [...(basename(process.argv[1]) === 'etcd' ? ['etcd'] : []), ...process.argv.slice(2)]

if (isRightNode) {
  if (!isWorkingCopy && !existsSync(compiled)) {
    fail('npm has not compiled it; install it again with --ignore-scripts=false')
  }
  const { main } = await loadMain()
  process.exit(await main(argv))
} else {
  const bundled = fileURLToPath(new URL('../node_modules/.bin/node', import.meta.url))
  if (existsSync(bundled)) runUnder(bundled)
  else {
    const cure = isWorkingCopy ? '; run make install first' : ''
    fail(`needs Node.js ${NODE_MAJOR_MIN} or newer, this is ${process.versions.node}${cure}`)
  }
}

async function loadMain() {
  // Failpoints are for tests. A release does not have them.
  const hasFailpoints = isWorkingCopy && process.env.RAFTBASE_FAILPOINTS !== undefined
  const { currentBundle } = await import('./bundle/load.js')
  const root = fileURLToPath(new URL('..', import.meta.url))
  const load = currentBundle(root, { isWorkingCopy, hasFailpoints })
  if (load !== undefined) {
    if (hasFailpoints) load('failpoints').installFailpoints(process.env)
    return load('main')
  }
  if (!isWorkingCopy) return import(compiled.href)
  enableCompileCache(hasFailpoints ? 'raftbase-failpoints' : 'raftbase')
  if (hasFailpoints) (await import('../lib/failpoints.ts')).installFailpoints(process.env)
  return import(source.href)
}

/** Keeps what was compiled for the next start. Only beside the sources: a shared directory could be tampered with. */
function enableCompileCache(name) {
  const directory = new URL(`../node_modules/.cache/${name}`, import.meta.url)
  if (existsSync(new URL('../node_modules', import.meta.url))) {
    module.enableCompileCache(fileURLToPath(directory))
  }
}

/** Runs this program again under another Node.js, which ends when this process does, however that happens. */
function runUnder(node) {
  const { spawn } = require('node:child_process')
  const child = spawn(node, [fileURLToPath(import.meta.url), ...argv], {
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
    env: { ...process.env, RAFTBASE_LIFELINE_FD: String(LIFELINE_FD) },
  })
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal))
  child.on('error', (error) => fail(`cannot run ${node}: ${error.message}`))
  child.on('close', (code, signal) => {
    process.exit(code ?? 128 + (signal === 'SIGKILL' ? 9 : 15))
  })
}

function fail(reason) {
  process.stderr.write(`raftbase: ${reason}\n`)
  process.exit(1)
}
