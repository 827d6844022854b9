// Runs the README's program as it says: three instances, of which the leading one is killed.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { fencedBlocks, ROOT } from '../support/documents.ts'
import { DevRun } from './dev-run.ts'

const NAMES = ['n1', 'n2', 'n3']

test("one instance of the README's program leads, and another continues its count", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-readme-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const blocks = fencedBlocks(readFileSync(join(ROOT, 'README.md'), 'utf8'))
  const sample = blocks.find(({ language }) => language === 'js')
  writeFileSync(join(folder, 'main.mjs'), sample!.text)
  const dev = await DevRun.start(join(folder, 'main.mjs'))
  const countsOf = (name: string) => dev.printed(name, /count (\d+)/).map(([, n]) => Number(n))
  const pidOf = (name: string) => dev.printed(name, /process (\d+) leads/)[0]?.[1]
  const leading = (names: readonly string[]) => names.filter((name) => pidOf(name) !== undefined)

  await dev.until('all to see the count', () => NAMES.every((name) => countsOf(name).length > 0))
  expect(leading(NAMES)).toHaveLength(1)
  const [first] = leading(NAMES) as [string]
  process.kill(Number(pidOf(first)), 'SIGKILL')

  const others = NAMES.filter((name) => name !== first)
  await dev.until('a successor', () => leading(others).length > 0)
  const next = Math.max(...NAMES.flatMap(countsOf)) + 1
  await dev.until(`count ${next}`, () => others.every((name) => countsOf(name).includes(next)))
  expect(leading(others)).toHaveLength(1)
  for (const counts of others.map(countsOf)) {
    expect(counts).toEqual(counts.map((_, i) => counts[0]! + i))
  }
  expect(await dev.stop()).toBe(0)
  expect(dev.output).not.toContain('RaftbaseError')
})
