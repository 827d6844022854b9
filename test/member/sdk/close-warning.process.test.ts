// The rejections that `close` causes are quiet, so its warning is the only sign of a lost write.

import { expect, test } from 'vitest'
import { BUNDLED_LIBRARY } from '../../support/bundled-member.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { TestProcess } from '../../support/test-process.ts'

test('a program that exits right after close still warns of the writes given up', async () => {
  const code = `import { once } from 'node:events'
    import { createServer } from 'node:net'
    import { connect } from '${BUNDLED_LIBRARY}'
    const silent = createServer().listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const cluster = connect({ endpoints: '127.0.0.1:' + silent.address().port })
    cluster.kv.put('a', '', { timeoutMs: 100 })
    await cluster.close()
    process.exit(3)`
  const program = new TestProcess(process.execPath, ['--input-type=module', '-e', code])
  killAfterTest(program)
  expect(await program.ended).toBe(3)
  expect(program.stderr).toContain('close() gave up on writes')
})
