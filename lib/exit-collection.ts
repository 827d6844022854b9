// The settings of V8's collector that a member gives itself (docs/performance.md). On the command line they would make V8 refuse
// the bytecode that Node.js ships for its own modules, and compiling those takes a fifth of a start.

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Timers } from './clock.ts'

/** Requests are short-lived, so none is allocated as old. Left alone, the old generation grows to four times what it needs. */
const SETTINGS = [
  { name: 'allocation-site-pretenuring', flag: '--no-allocation-site-pretenuring' },
  { name: 'heap-growing-percent', flag: '--heap-growing-percent=100' },
] as const

/** In percent of the limit of the old generation; 0 leaves it to V8. */
const MARKING_TRIGGER = '--incremental-marking-hard-trigger'
const POSTPONE_MS = 500

/** Every member loads these, itself or through `listen`. One that is missing here only loads slower. */
const MODULES = ['cluster', 'crypto', 'dns', 'http', 'perf_hooks', 'tty', 'zlib']

/** The flags that a member sets. What `nodeFlags`, those of its command line, say about a setting stays. */
export function flagsToSet(nodeFlags: readonly string[]): readonly string[] {
  const given = nodeFlags.join(' ').replaceAll('_', '-')
  return SETTINGS.filter(({ name }) => !given.includes(name)).map(({ flag }) => flag)
}

/** To be called before the member's own modules are loaded: their bytecode is kept for the flags that hold then. */
export function tuneV8(): void {
  for (const name of MODULES) process.getBuiltinModule(name)
  for (const flag of flagsToSet(process.execArgv)) setFlagsFromString(flag)
}

/**
 * For the next half second the old generation is collected only when it is nearly full. Nearly all that a start allocates stays, and
 * V8 would mark it in vain while the member meets its peers.
 */
export function postponeCollection(timers: Timers): void {
  if (process.execArgv.join(' ').replaceAll('_', '-').includes(MARKING_TRIGGER)) return
  setFlagsFromString(`${MARKING_TRIGGER}=95`)
  timers.after(POSTPONE_MS, () => setFlagsFromString(`${MARKING_TRIGGER}=0`))
}

/** The function that `--expose-gc` gives, also without that flag. */
export function exposeCollector(): NodeJS.GCFunction {
  if (globalThis.gc !== undefined) return globalThis.gc
  setFlagsFromString('--expose-gc')
  try {
    return runInNewContext('gc') as NodeJS.GCFunction
  } finally {
    setFlagsFromString('--no-expose-gc')
  }
}

/**
 * `process.exit` waits for V8's compiler threads. One of them that finds the heap at its limit waits for a collection, which never
 * comes, and the process hangs (nodejs/node#54918). After a collection they have room.
 */
export function collectBeforeExit(): void {
  if (!process.listeners('exit').includes(collect)) process.on('exit', collect)
}

function collect(): void {
  exposeCollector()()
}
