#!/usr/bin/env node
// Starts raftbase: the sources in a working copy, and the bundle in the npm package. This is plain
// JavaScript, so that an old Node.js can hand over to the one that `make install` has installed.

import { existsSync, readdirSync, statSync } from 'node:fs'
import module from 'node:module'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'

const NODE_MAJOR_MIN = 26
const LIFELINE_FD = 3
/** A test compares these with NODE_FLAGS of src/tools/cli/dev/members.ts. */
const NODE_FLAGS = [
  '--max-semi-space-size=8',
  '--no-parallel-scavenge',
  '--no-allocation-site-pretenuring',
  '--heap-growing-percent=100',
  '--no-memory-reducer',
  '--external-memory-accounted-in-global-limit',
  '--expose-gc',
]
/** Every V8 up to 14.6, which Node.js 26 has, knows all of these flags. */
const KNOWN_V8_MAX = 1406
/** Bun and Deno report the version of a Node.js that they only imitate. */
const isNode = !('bun' in process.versions || 'deno' in process.versions)
const isRightNode = !isNode || Number(process.versions.node.split('.')[0]) >= NODE_MAJOR_MIN
const source = new URL('src/main.ts', import.meta.url)
const compiled = new URL('../dist/member/src/main.js', import.meta.url)
const isWorkingCopy = existsSync(source)
// A link named etcd or etcdutl runs the command of that name.
const linked = ['etcd', 'etcdutl'].filter((name) => name === basename(process.argv[1]))
const argv = [...linked, ...process.argv.slice(2)]

if (isRightNode) {
  if (!isWorkingCopy && !existsSync(compiled)) {
    fail('npm has not compiled it; install it again with --ignore-scripts=false')
  }
  restartWithFlags()
  if (isWorkingCopy) await prepareSources()
  const { main } = await import((isWorkingCopy ? source : compiled).href)
  process.exit(await main(argv))
} else {
  const bundled = fileURLToPath(new URL('../node_modules/.bin/node', import.meta.url))
  // The installed Node.js can be too old as well, so a process that was handed over to stops here.
  const isHandedOver = process.env.RAFTBASE_LIFELINE_FD !== undefined
  if (existsSync(bundled) && !isHandedOver) await runUnder(bundled)
  else {
    const cure = isWorkingCopy ? '; run make install first' : ''
    fail(`needs Node.js ${NODE_MAJOR_MIN} or newer, this is ${process.versions.node}${cure}`)
  }
}

/** Returns the flags that a command with a store in memory needs and the user has not decided. */
function missingFlags(execArgv) {
  if (!/^(-|etcd$|backup$|archive$|undo$)/.test(argv[0] ?? '-')) return []
  const given = [...execArgv, process.env.NODE_OPTIONS].join(' ').replaceAll('_', '-')
  // Under a member's tight heap, an archiver's buffers would cause frequent full collections.
  const flags = argv[0] === 'archive' ? ['--expose-gc'] : NODE_FLAGS
  return flags.filter((flag) => !given.includes(flag.replace(/^--(no-)?|=.*/g, '')))
}

/** Replaces this process by one that has the missing flags. The process ID stays. */
function restartWithFlags() {
  const { channel, env, execArgv, execPath, permission, platform } = process
  const flags = missingFlags(execArgv)
  if (flags.length === 0 || platform === 'win32' || permission !== undefined) return
  // execve closes every descriptor but the standard three, so a process that needs one stays.
  if (channel !== undefined || env.RAFTBASE_LIFELINE_FD !== undefined) return
  const settings = [...execArgv, ...argv, ...Object.values(env)].join(' ')
  if (/--inspect|\/(dev|proc\/self)\/fd\//.test(settings) || holdsFile()) return
  const supported = supportedFlags(flags)
  if (supported.length === 0) return
  process.execve(execPath, [execPath, ...supported, ...execArgv, ...process.argv.slice(1)], env)
}

/** Node.js exits on a flag that V8 has removed, so a newer V8 is asked which ones it has. */
function supportedFlags(flags) {
  const [major, minor] = process.versions.v8.split('.').map(Number)
  if (major * 100 + minor <= KNOWN_V8_MAX) return flags
  const { spawnSync } = process.getBuiltinModule('node:child_process')
  const options = { encoding: 'utf8', timeout: 10_000 }
  // A member works without the flags, so it gets none if Node.js does not list them.
  const listed = spawnSync(process.execPath, ['--v8-options'], options).stdout ?? ''
  return flags.filter((flag) => listed.includes(`  --${flag.replace(/^--(no-)?|=.*/g, '')} (`))
}

/**
 * Returns true if the parent has passed an open file or directory, as `flock` does for its lock.
 */
function holdsFile() {
  if (!existsSync('/dev/fd')) return false
  return readdirSync('/dev/fd').some((fd) => {
    // The descriptor that read the list is closed by now.
    if (Number(fd) <= 2 || !existsSync(`/dev/fd/${fd}`)) return false
    const stats = statSync(`/dev/fd/${fd}`)
    return stats.isFile() || stats.isDirectory()
  })
}

/** Turns on the compile cache, which also keeps the sources with their types stripped. */
async function prepareSources() {
  const hasFailpoints = process.env.RAFTBASE_FAILPOINTS !== undefined
  // Failpoints change the sources, and a cache has only one entry for each file.
  const cache = `../node_modules/.cache/raftbase${hasFailpoints ? '-failpoints' : ''}`
  if (existsSync(new URL('../node_modules', import.meta.url))) {
    module.enableCompileCache(fileURLToPath(new URL(cache, import.meta.url)))
  }
  if (hasFailpoints) (await import('./failpoints.ts')).installFailpoints(process.env)
}

/** Runs this program again under another Node.js, which ends when this process does, however that happens. */
async function runUnder(node) {
  const { spawn } = await import('node:child_process')
  const child = spawn(node, [...missingFlags([]), fileURLToPath(import.meta.url), ...argv], {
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
