// The bundle of the operator's image runs with the image's command line and without node_modules.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { bundleOperator } from '../../operator/bundle.ts'
import { VERSION } from '../../operator/src/version.ts'
import { runCommand } from '../support/command.ts'

test('the bundle starts, and omits the generated Kubernetes classes', async () => {
  const root = mkdtempSync(join(tmpdir(), 'raftbase-operator-bundle-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  await bundleOperator(join(root, 'app/operator/src'))
  const dockerfile = readFileSync(new URL('../../operator/Dockerfile', import.meta.url), 'utf8')
  const command = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(dockerfile)![1]!) as string[]
  const args = [...command.slice(1, -1), join(root, command.at(-1)!), '-version']
  const ran = await runCommand(process.execPath, args, { timeoutMs: 60_000 })
  expect(ran).toEqual({ code: 0, stdout: `raftbase-operator Version: ${VERSION}\n`, stderr: '' })
  const code = readFileSync(join(root, 'app/operator/src/main.js'), 'utf8')
  expect(code.includes('V1PodSpec')).toBe(false)
  // test/e2e/support/kind-setup.ts rewrites this line.
  expect(/^(const|var) RENDERER_REVISION = \d+/m.test(code)).toBe(true)
})
