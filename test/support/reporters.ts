// Records test results for .ci/summary.js in the directory that RAFTBASE_TEST_RESULTS names. Each
// result is appended as one line at once, so a run that is killed leaves what it knew. Vitest's JSON
// reporter writes only at the end, and omits unhandled errors and those of a suite's hooks.

import { appendFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Reporter, TestCase, TestModule, TestSuite } from 'vitest/node'

type Entity = TestModule | TestSuite | TestCase

interface TestError {
  readonly name?: string | undefined
  readonly message: string
  readonly diff?: string | undefined
  readonly cause?: unknown
  readonly VITEST_TEST_PATH?: unknown
}

/** A later line replaces an earlier one with the same `id`. */
interface ResultLine {
  readonly id: string
  readonly title: string
  /** `ended` is for a file that has run to its end, which does not count as a test. */
  readonly status: 'pending' | 'passed' | 'failed' | 'skipped' | 'ended'
  readonly error?: string
  readonly file: string
  /** A file that has ended reports its duration, including its imports and hooks. */
  readonly durationMs?: number
}

export function resultReporters(): { readonly reporters: ('default' | Reporter)[] } {
  const directory = process.env['RAFTBASE_TEST_RESULTS']
  if (directory === undefined || directory === '') return { reporters: ['default'] }
  // One command can start the test runner several times.
  const path = join(directory, `vitest-${process.pid}-${Date.now()}.jsonl`)
  return { reporters: ['default', resultReporter(path)] }
}

function resultReporter(path: string): Reporter {
  const append = (line: ResultLine): void => appendFileSync(path, `${JSON.stringify(line)}\n`)
  const record = (entity: Entity, status: ResultLine['status'], errors?: readonly TestError[]) =>
    append({
      id: entity.id,
      title: titleOf(entity),
      status,
      error: textOf(errors ?? []),
      file: titleOf(entity.type === 'module' ? entity : entity.module),
      ...(entity.type === 'module' && status !== 'pending' && { durationMs: durationOf(entity) }),
    })
  return {
    onTestModuleQueued: (file) => record(file, 'pending'),
    onTestCaseReady: (test) => record(test, 'pending'),
    onTestCaseResult: (test) => record(test, test.result().state, test.result().errors),
    onTestModuleEnd(file) {
      for (const suite of file.children.allSuites()) {
        if (suite.errors().length > 0) record(suite, 'failed', suite.errors())
      }
      if (file.errors().length > 0) record(file, 'failed', file.errors())
      else if (!['queued', 'pending'].includes(file.state())) record(file, 'ended')
    },
    onTestRunEnd(_, errors: readonly TestError[]) {
      for (const [index, error] of errors.entries()) {
        const origin = error.VITEST_TEST_PATH
        const file = typeof origin === 'string' ? relative('.', origin) : 'vitest'
        const title = `${file}: unhandled error`
        append({ id: `unhandled-${index}`, title, status: 'failed', error: textOf([error]), file })
      }
    },
  }
}

function durationOf(file: TestModule): number {
  const { collectDuration, duration } = file.diagnostic()
  return Math.round(collectDuration + duration)
}

function titleOf(entity: Entity): string {
  if (entity.type === 'module') return relative('.', entity.moduleId)
  return `${titleOf(entity.module)}: ${entity.fullName}`
}

function textOf(errors: readonly TestError[]): string {
  return errors
    .flatMap(({ name = 'Error', message, diff, cause }) => {
      const reason = (cause as Partial<TestError> | null | undefined)?.message
      return [`${name}: ${message}`, reason && `Caused by: ${reason}`, diff]
    })
    .filter(Boolean)
    .join('\n')
}
