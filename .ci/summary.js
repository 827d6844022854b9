// Prints the end of .ci/run: each step's duration, the skipped and the failed tests, and the totals.
// It also adds each test file's duration and failures to a table that outlasts the run.
// It is plain JavaScript, because it must run on the machine's Node.js when `make install` has failed.

import { appendFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

// These limits apply to each step, so that many failures in one step do not hide another step's.
const NAMES_MAX = 50
const ERRORS_MAX = 10
const ERROR_LINES_MAX = 8
const OUTPUT_LINES_MAX = 20
const LINE_CHARS_MAX = 300
/** `timeout` ends with the first code, or with the second if it has to kill the command. */
const TIMEOUT_CODES = ['124', '137']
const UNFINISHED = 'It did not finish: its process crashed, was killed or ran out of time.'
const FILES_TABLE = 'dist/test-files.tsv'
const SLOWEST_MAX = 15

const results = process.argv[2]

function linesOf(text) {
  return text.split('\n').filter((line) => line.trim() !== '')
}

/** Reads what test/support/reporters.ts has recorded. */
function recordsOf(step) {
  return readdirSync(join(results, step)).flatMap((name) => {
    // A run that was killed can leave its last line incomplete.
    const lines = readFileSync(join(results, step, name), 'utf8')
      .split('\n')
      .slice(0, -1)
    const latest = new Map(lines.map((line) => JSON.parse(line)).map((test) => [test.id, test]))
    return [...latest.values()]
  })
}

/** A failed file or suite counts as a test. */
function testsOf(step) {
  return recordsOf(step)
    .filter(({ status }) => status !== 'ended')
    .map(({ title, status, error }) =>
      status === 'pending'
        ? { title, status: 'failed', details: [UNFINISHED] }
        : { title, status, details: linesOf(error).slice(0, ERROR_LINES_MAX) },
    )
}

/** A file that did not finish has a duration of 0. */
function filesOf(step) {
  const files = new Map()
  for (const { file, status, durationMs = 0 } of recordsOf(step)) {
    const row = files.get(file) ?? { step, file, seconds: 0, failures: 0 }
    row.seconds += durationMs / 1000
    if (status === 'failed' || status === 'pending') row.failures++
    files.set(file, row)
  }
  return [...files.values()]
}

function reportFiles(files) {
  files.sort((a, b) => b.seconds - a.seconds)
  const date = new Date().toISOString()
  const rows = files.map(
    ({ step, file, seconds, failures }) =>
      `${[date, step, file, seconds.toFixed(1), failures].join('\t')}\n`,
  )
  mkdirSync(dirname(FILES_TABLE), { recursive: true })
  appendFileSync(FILES_TABLE, rows.join(''))
  console.log(`\nThe slowest test files (${FILES_TABLE} has all):`)
  for (const { file, seconds } of files.slice(0, SLOWEST_MAX))
    console.log(`${seconds.toFixed(0).padStart(5)} s  ${file}`)
}

/** Describes a step whose tests do not explain its failure, such as a linter. */
function failureOf(step, code) {
  const output = linesOf(readFileSync(join(results, `${step}.log`), 'utf8'))
  const reason = TIMEOUT_CODES.includes(code) ? 'It was killed or ran out of time' : 'It failed'
  const heading = `${reason}, with exit code ${code}. Its output ends with:`
  return { title: step, status: 'failed', details: [heading, ...output.slice(-OUTPUT_LINES_MAX)] }
}

function printFailures(step, failures) {
  for (const [index, { title, details }] of failures.slice(0, NAMES_MAX).entries()) {
    console.log(`!!! FAILED: ${title}`)
    if (index >= ERRORS_MAX) continue
    for (const line of details) console.log(`    ${line.slice(0, LINE_CHARS_MAX)}`)
  }
  if (failures.length > NAMES_MAX)
    console.log(`!!! FAILED: ${failures.length - NAMES_MAX} more in ${step}`)
}

/** Many log viewers show only the end, where one file's failures would otherwise hide all others. */
function printFirstFailures(failures) {
  const firsts = new Map()
  for (const failure of failures) {
    const [file] = failure.title.split(': ')
    if (!firsts.has(file)) firsts.set(file, failure)
  }
  console.log('\nThe first failure of each file:')
  for (const { title, details } of [...firsts.values()].slice(0, NAMES_MAX))
    console.log(`${title}: ${details[0]}`.slice(0, LINE_CHARS_MAX))
}

console.log()
const steps = linesOf(readFileSync(join(results, 'steps'), 'utf8')).map((line) => {
  const [step, code, seconds] = line.split(' ')
  const status = code === '0' ? 'passed' : 'failed'
  const tests = testsOf(step)
  if (TIMEOUT_CODES.includes(code) || !tests.some((test) => test.status === status))
    tests.unshift(code === '0' ? { title: step, status } : failureOf(step, code))
  console.log(`${step.padEnd(24)}${seconds.padStart(5)} s  ${status}`)
  const having = (wanted) => tests.filter((test) => test.status === wanted)
  return { step, passed: having('passed'), failed: having('failed'), skipped: having('skipped') }
})
reportFiles(steps.flatMap(({ step }) => filesOf(step)))
for (const { title } of steps.flatMap(({ skipped }) => skipped))
  console.log(`!!! LEFT OUT: ${title}`)
for (const { step, failed } of steps) printFailures(step, failed)
const allFailures = steps.flatMap(({ failed }) => failed)
const failedCount = allFailures.length
if (failedCount > 1) printFirstFailures(allFailures)
console.log(`\n${steps.flatMap(({ passed }) => passed).length} passed, ${failedCount} failed`)
process.exitCode = failedCount === 0 ? 0 : 1
