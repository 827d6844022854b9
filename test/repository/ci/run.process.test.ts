// .ci/run ends with the name and the error of whatever failed. A copy of it runs here on a small
// project whose targets fail in every way that ours can.

import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { runCommand } from '../../support/command.ts'
import { ROOT } from '../../support/documents.ts'
import { DEADLINE_MS } from '../../support/eventually.ts'

const FILES = {
  Makefile: `
install s3-server:
\t@true
lint:
\t@echo 'a.ts:1: unused variable' >&2; exit 1
tests killed many:
\t@node_modules/.bin/vitest run $@.test
`,
  'vitest.config.mjs': `
    import { resultReporters } from '${ROOT}/test/support/reporters.ts'
    export default { test: { ...resultReporters(), globals: true, cache: false } }`,
  'a.tests.test.js': `
    test('passes', () => new Promise((resolve) => setTimeout(resolve, 100)), 0)
    test.skip('is skipped', () => {})
    test('compares', () => expect({ term: 1 }).toEqual({ term: 2 }))
    test('waits', () => new Promise(() => {}), 10)
    describe('a suite', () => {
      beforeAll(() => { throw new Error('the hook broke') })
      test('never starts', () => {})
    })
    test('leaks', async () => {
      Promise.reject(new Error('nobody caught this'))
      await new Promise((resolve) => setTimeout(resolve, 10))
    })`,
  'b.tests.test.js': `throw new Error('the import broke')`,
  'c.tests.test.js': `test('crashes', () => process.kill(process.pid, 'SIGKILL'))`,
  'killed.test.js': `
    import { readdirSync, readFileSync } from 'node:fs'
    const folder = process.env.RAFTBASE_TEST_RESULTS
    const recorded = () => readdirSync(folder).map((name) => readFileSync(folder + '/' + name)).join()
    test('fails early', () => { throw new Error('before the end') })
    test('hangs', async () => {
      await expect.poll(recorded, { timeout: ${DEADLINE_MS} }).toContain('hangs')
      process.kill(process.ppid, 'SIGKILL')
      process.kill(process.pid, 'SIGKILL')
    }, ${2 * DEADLINE_MS})`,
  'many.test.js': `for (let n = 1; n <= 60; n++) test('number ' + n, () => { throw new Error('no') })`,
}

const directory = mkdtempSync(join(tmpdir(), 'raftbase-ci-run-'))
let summary = ''
let exitCode = 0

beforeAll(async () => {
  const cwd = join(directory, 'clone')
  mkdirSync(cwd)
  cpSync(join(ROOT, '.ci'), join(cwd, '.ci'), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(cwd, name), text)
  const argv = ['.ci/run', 'many', 'lint', 'tests', 'killed']
  const { code, stdout } = await runCommand('bash', argv, { cwd, timeoutMs: 3 * DEADLINE_MS })
  exitCode = code
  summary = stdout.slice(stdout.search(/^install +\d+ s {2}passed$/m))
})
afterAll(() => rmSync(directory, { recursive: true }))

test('the run fails', () => {
  expect(exitCode).toBe(1)
})

test("each file's duration and failures outlast the run", () => {
  const table = readFileSync(join(directory, 'clone/dist/test-files.tsv'), 'utf8')
  expect(table).toMatch(/\ttests\ta.tests.test.js\t(?!0\.0)[\d.]+\t4\n/)
  expect(table).toMatch(/\tmany\tmany.test.js\t[\d.]+\t60\n/)
})

test.each([
  ['the slowest files', /^ +\d+ s {2}a.tests.test.js$/m],
  ['an assertion', /FAILED: a.tests.test.js: compares\n.*expected .*(\n {4}.*)*"term": 2/],
  ['a timeout', /FAILED: a.tests.test.js: waits\n.*timed out in 10ms/],
  ['a hook', /FAILED: a.tests.test.js: a suite\n.*the hook broke/],
  ['an unhandled error', /FAILED: a.tests.test.js: unhandled error\n.*nobody caught this/],
  ['an import', /FAILED: b.tests.test.js\n.*the import broke/],
  ['a crashed worker', /FAILED: c.tests.test.js.*\n.*did not finish/],
  [
    'a failure before the runner was killed',
    /FAILED: killed.test.js: fails early\n.*before the end/,
  ],
  [
    'the test that ran when the runner was killed',
    /FAILED: killed.test.js: hangs\n.*did not finish/,
  ],
  ['a target without tests', /FAILED: lint\n.*exit code 2.*\n.*a.ts:1: unused variable/],
  // Vitest reports quick tests in batches, in no fixed order.
  ['more failures than fit', /FAILED: many.test.js: number \d+\n!!! FAILED: 10 more in many\n/],
  ['a skipped test', /LEFT OUT: a.tests.test.js: is skipped\n/],
  ['the totals, in the last line', /\n\d+ passed, \d+ failed\n$/],
])('the summary reports %s', (_, expected) => {
  expect(summary).toMatch(expected)
})
