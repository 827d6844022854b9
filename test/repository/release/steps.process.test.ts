// A release step with bad input stops before it builds or publishes anything, and names the remedy.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../support/command.ts'
import { ROOT } from '../../support/documents.ts'
import { DEADLINE_MS } from '../../support/eventually.ts'

const REPOSITORY_URL = 'http://127.0.0.1/owner/name'

function runStep(step: string, env: Record<string, string>, date = 'unreleased') {
  const cwd = mkdtempSync(join(tmpdir(), 'raftbase-steps-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  writeFileSync(join(cwd, 'CHANGELOG.md'), `## 1.2.3 (${date})\n`)
  const args = [step, '1.2.3', join(cwd, 'release')]
  return runCommand(join(ROOT, '.release/steps.sh'), args, { timeoutMs: DEADLINE_MS, cwd, env })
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

/** Stands in for GitHub's issuer of identities and for npm, which trusts it for one package. */
async function startRegistry(): Promise<string> {
  const answers: Record<string, object> = {
    'GET /identity?job=1&audience=npm:127.0.0.1 Bearer job': { value: 'identity' },
    'POST /-/npm/v1/oidc/token/exchange/package/@scope%2ftrusted Bearer identity': {
      token: 'secret',
    },
    'GET /-/whoami Bearer valid': { username: 'ada' },
  }
  const server = createServer(({ method, url, headers }, response) => {
    const answer = answers[`${method} ${url} ${headers.authorization}`]
    response.writeHead(answer === undefined ? 404 : 200).end(JSON.stringify(answer))
  })
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

test.each<[Record<string, string>, number, RegExp]>([
  [{ NPM_PACKAGE: '@scope/trusted' }, 0, /^$/],
  [{ NPM_PACKAGE: '@scope/expired' }, 1, /expires after 48 hours: create it again/],
  [{ ACTIONS_ID_TOKEN_REQUEST_URL: '' }, 1, /id-token: write/],
  [{ NPM_TOKEN: 'valid' }, 0, /^$/],
  [{ NPM_TOKEN: 'expired' }, 1, /renew or delete that secret/],
])('release-publisher with %j exits with %i, and prints no token', async (env, code, message) => {
  const url = await startRegistry()
  const result = await runStep('publisher', {
    NPM_REGISTRY: url,
    NPM_TOKEN: '',
    ACTIONS_ID_TOKEN_REQUEST_URL: `${url}/identity?job=1`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'job',
    no_proxy: '127.0.0.1',
    ...env,
  })
  expect(result).toMatchObject({ code, stdout: '', stderr: expect.stringMatching(message) })
})
