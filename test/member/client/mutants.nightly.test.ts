// Runs the unit tests of order and batches against each bug of mutants.ts.

import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { MUTANTS } from './mutants.ts'

const VITEST = [
  'node_modules/vitest/vitest.mjs',
  'run',
  '--project=unit',
  '--maxWorkers=1',
  '--bail=1',
  '--testTimeout=10000',
  '--reporter=dot',
]
const FILES = ['test/member/sdk/batches.test.ts', 'test/member/sdk/call-order.test.ts']
const NODE_OPTIONS = `--import=${new URL('mutants.ts', import.meta.url).href}`
const timeout = 300_000

test.for(Object.keys(MUTANTS))('a test fails if %s', { timeout }, (CLIENT_MUTANT) => {
  const env = { PATH: process.env['PATH'], NO_COLOR: '1', NODE_OPTIONS, CLIENT_MUTANT }
  const { stdout } = spawnSync(process.execPath, [...VITEST, ...FILES], { env, timeout })
  expect(String(stdout)).toMatch(/Tests +\d+ failed/)
})
