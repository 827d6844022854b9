// Tests a command whose output is read slowly, is read only in part, or cannot be written.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'

const PRINTED = 1_000_000
const PROGRAM = `
  import { withStandardOutput } from '${new URL('../../../../member/src/tools/cli/output/standard-output.ts', import.meta.url).href}'
  const print = async () => { process.stdout.write('x'.repeat(${PRINTED})); return 0 }
  process.exit(await withStandardOutput(print))`

function printInto(redirection: string) {
  const command = `"$0" --input-type=module -e "$1" ${redirection}`
  return spawn('/bin/bash', ['-o', 'pipefail', '-c', command, process.execPath, PROGRAM])
}

test('all output arrives, however late it is read', async () => {
  const child = printInto('| { sleep 0.5; wc -c; }')
  expect((await text(child.stdout)).trim()).toBe(String(PRINTED))
})

test.skipIf(process.platform !== 'linux')(
  'a full disk fails the command with a one-line message',
  async () => {
    const child = printInto('>/dev/full')
    const exited = once(child, 'exit')
    expect(await text(child.stderr)).toMatch(
      /^raftbase: the output could not be written: ENOSPC.*\n$/,
    )
    expect((await exited)[0]).toBe(1)
  },
)

test('a reader that closes the pipe early causes no failure', async () => {
  const child = printInto('| head -c 10')
  const exited = once(child, 'exit')
  expect([await text(child.stdout), await text(child.stderr)]).toEqual(['xxxxxxxxxx', ''])
  expect((await exited)[0]).toBe(0)
})
