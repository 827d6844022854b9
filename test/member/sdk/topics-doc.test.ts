// Runs the manual's sample of topics as it is written.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { compileFunction } from 'node:vm'
import { expect, test } from 'vitest'
import { startTestCluster } from '../../../member/src/sdk/testing/testing.ts'
import { fencedBlocks, ROOT } from '../../support/documents.ts'

test('the sample under Topics prints its message, and ends with its signal', async () => {
  const blocks = fencedBlocks(readFileSync(join(ROOT, 'docs/embedding.md'), 'utf8'))
  const sample = blocks.find(({ text }) => text.includes('member.subscribe('))!.text
  await using member = await startTestCluster()
  const stopping = new AbortController()
  const printed: unknown[] = []
  const log = (value: unknown) => {
    printed.push(value)
    stopping.abort()
  }
  const scope = { member, signal: stopping.signal, console: { log } }
  const run = compileFunction(`return (async () => {\n${sample}\n})()`, Object.keys(scope))
  await expect(run(...Object.values(scope))).rejects.toMatchObject({ name: 'AbortError' })
  expect(printed).toEqual([{ from: 'ada', text: 'hello' }])
})
