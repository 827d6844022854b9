// A release step with bad input stops before it builds or publishes anything, and names the remedy.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../support/command.ts'
import { ROOT } from '../support/documents.ts'

const REPOSITORY_URL = 'http://127.0.0.1/owner/name'

function runStep(step: string, env: Record<string, string>, date = 'unreleased') {
  const cwd = mkdtempSync(join(tmpdir(), 'raftbase-steps-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'CHANGELOG.md'), `## 1.2.3 (${date})\n`)
  const args = [step, '1.2.3', join(cwd, 'release')]
  return runCommand(join(ROOT, '.release/steps.sh'), args, { timeoutMs: 30_000, cwd, env })
}

test.each<[string, Record<string, string>, string]>([
  ['check', { TAG: 'v1.2.4' }, 'use the tag v1.2.3'],
  ['check', { TAG: 'v1.2.3' }, 'no dated section'],
  ['build', { REPOSITORY_URL: '' }, 'use the web address'],
  ['build', { REPOSITORY_URL: `${REPOSITORY_URL}.git` }, 'use the web address'],
  ['build', { REPOSITORY_URL, REGISTRY: '127.0.0.1/Owner' }, 'a lower-case path'],
  ['build', { REPOSITORY_URL, REGISTRY: '127.0.0.1/owner', NPM_PACKAGE: 'a/b' }, 'package name'],
  ['push', {}, 'run make release-build'],
  ['sign', {}, 'run make release-push'],
])('release-%s rejects %j', async (step, env, remedy) => {
  const { code, stderr } = await runStep(step, env)
  expect(stderr).toContain(remedy)
  expect(code).toBe(1)
})

test('release-check accepts the tag of a version that the changelog dates', async () => {
  expect(await runStep('check', { TAG: 'v1.2.3' }, '2030-01-31')).toMatchObject({ code: 0 })
})
