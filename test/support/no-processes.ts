// Loaded before each unit test. It blocks starting a process, so that a file's name matches its
// tier and `make test` needs no external tool. The exception is git, which lists the clone's files.

import childProcess from 'node:child_process'
import { syncBuiltinESMExports } from 'node:module'

const STARTERS = [
  'exec',
  'execFile',
  'execFileSync',
  'execSync',
  'fork',
  'spawn',
  'spawnSync',
] as const

for (const name of STARTERS) {
  const start = childProcess[name] as (...args: unknown[]) => unknown
  // A worker loads this file again for each test file.
  if (start.name === 'guarded') continue
  const guarded = (program: string, ...rest: unknown[]): unknown => {
    if (program === 'git') return start(program, ...rest)
    throw new Error(`a unit test cannot start ${program}: name its file *.process.test.ts`)
  }
  Object.assign(childProcess, { [name]: guarded })
}
syncBuiltinESMExports()
