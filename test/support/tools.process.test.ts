// A missing program fails in CI, and is skipped with its remedy elsewhere.

import { expect, test } from 'vitest'
import { runCommand } from './command.ts'

function ask(program: string, CI: string) {
  const script = `import { hasPrograms } from '${import.meta.resolve('./tools.ts')}'
    process.stdout.write(String(hasPrograms('the example', 'sh', '${program}')))`
  return runCommand(process.execPath, ['-e', script], { timeoutMs: 60_000, env: { CI } })
}

test('an installed program is used without any message', async () => {
  expect(await ask('git', 'true')).toMatchObject({ code: 0, stdout: 'true', stderr: '' })
})

test('outside CI a missing program is named in one line', async () => {
  const stderr = 'SKIPPED the example: install no-such-program\n'
  expect(await ask('no-such-program', '')).toMatchObject({ code: 0, stdout: 'false', stderr })
})

test('in CI a missing program is an error', async () => {
  const { code, stderr } = await ask('no-such-program', 'true')
  expect(code).toBe(1)
  expect(stderr).toContain('cannot test the example: install no-such-program')
})
