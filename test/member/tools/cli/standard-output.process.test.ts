// Tests a command whose output is read slowly, is read only in part, or cannot be written.

import { expect, test } from 'vitest'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'

const PRINTED = 1_000_000
const PROGRAM = `
  import { withStandardOutput } from '${new URL('../../../../member/src/tools/cli/output/standard-output.ts', import.meta.url).href}'
  const print = async () => { process.stdout.write('x'.repeat(${PRINTED})); return 0 }
  process.exit(await withStandardOutput(print))`

function printInto(redirection: string) {
  const command = `"$0" --input-type=module -e "$1" ${redirection}`
  const args = ['-o', 'pipefail', '-c', command, process.execPath, PROGRAM]
  return killAfterTest(new TestProcess('/bin/bash', args)).result()
}

test('all output arrives, however late it is read', async () => {
  const { stdout } = await printInto('| { sleep 0.5; wc -c; }')
  expect(stdout.trim()).toBe(String(PRINTED))
})

test.skipIf(process.platform !== 'linux')(
  'a full disk fails the command with a one-line message',
  async () => {
    const { code, stderr } = await printInto('>/dev/full')
    expect(stderr).toMatch(/^raftbase: the output could not be written: ENOSPC.*\n$/)
    expect(code).toBe(1)
  },
)

test('a reader that closes the pipe early causes no failure', async () => {
  expect(await printInto('| head -c 10')).toEqual({ code: 0, stdout: 'xxxxxxxxxx', stderr: '' })
})
