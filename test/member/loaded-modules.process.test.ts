// What a member does not load at its start: memory and time that every one of them would pay for.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

test('a member loads nothing of what Node.js has for programs that are browsers', () => {
  const server = join(import.meta.dirname, '../../member/src/boot/server.ts')
  const program = `await import(${JSON.stringify(server)}); console.log(process.moduleLoadList.join('\\n'))`
  const loaded = execFileSync(process.execPath, ['--input-type=module', '-e', program], {
    encoding: 'utf8',
  })
  expect(loaded).toContain('NativeModule http')
  expect(loaded).not.toContain('undici')
})
