// Prints the end of .ci/run: each step's duration, the skipped and the failed tests, and the totals.
// It is plain JavaScript, because it must run on the machine's Node.js when `make install` has failed.

import { readdirSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'

const FAILURES_SHOWN_MAX = 20
const results = process.argv[2]

/** The tests in a step's vitest reports. A file that failed as a whole counts as one more. */
function testsOf(step) {
  return readdirSync(join(results, step))
    .flatMap((name) => JSON.parse(readFileSync(join(results, step, name), 'utf8')).testResults)
    .flatMap(({ name, message, assertionResults }) => [
      ...(message ? [{ title: relative('.', name), status: 'failed', error: message }] : []),
      ...assertionResults.map(({ fullName, status, failureMessages }) => ({
        title: `${relative('.', name)}: ${fullName}`,
        status,
        error: failureMessages?.[0] ?? '',
      })),
    ])
}

const passed = []
const failed = []
const skipped = []
console.log()
for (const line of readFileSync(join(results, 'steps'), 'utf8').trim().split('\n')) {
  const [step, code, seconds] = line.split(' ')
  const status = code === '0' ? 'passed' : 'failed'
  const tests = testsOf(step)
  if (!tests.some((test) => test.status === status))
    tests.push({ title: step, status, error: `exit code ${code}` })
  for (const test of tests) (({ passed, failed })[test.status] ?? skipped).push(test)
  console.log(`${step.padEnd(24)}${seconds.padStart(5)} s  ${status}`)
}
for (const { title } of skipped) console.log(`!!! LEFT OUT: ${title}`)
for (const { title, error } of failed.slice(0, FAILURES_SHOWN_MAX))
  console.log(`!!! FAILED: ${title}\n    ${error.replace(/\s+/g, ' ').slice(0, 400)}`)
console.log(`\n${passed.length} passed, ${failed.length} failed`)
process.exitCode = failed.length === 0 ? 0 : 1
