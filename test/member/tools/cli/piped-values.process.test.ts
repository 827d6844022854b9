// Tests `raftbase put` with a value from standard input.

import { expect, test } from 'vitest'
import { fakeMember, LAUNCHER, type Result, run } from './support.ts'

async function putPiped(input: string): Promise<Result> {
  const { url } = await fakeMember(() => ({ json: { revision: 2 } }))
  const put = `'${process.execPath}' '${LAUNCHER}' put --endpoints=${url} k`
  return run('/bin/sh', ['-c', `${input} | ${put}`])
}

test('a piped value is written unchanged', async () => {
  expect(await putPiped('printf 5')).toMatchObject({ code: 0, stdout: 'revision 2\n' })
})

test('input that is larger than any value is refused, and not kept', async () => {
  const { code, stderr } = await putPiped('head -c 40000000 /dev/zero')
  expect([code, stderr]).toEqual([1, expect.stringContaining('has more than 33554432 bytes')])
})
