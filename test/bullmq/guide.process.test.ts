// Runs the program of docs/bullmq.md as it is written, on free ports.

import { execFile } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { MEMBER_ARGS_VARIABLE } from '../../lib/contracts/application.ts'
import { fencedBlocks, ROOT } from '../support/documents.ts'
import { DEADLINE_MS } from '../support/eventually.ts'
import { ProcessCluster } from '../support/process-cluster.ts'

test("the guide's program completes its job and exits", async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const cwd = cluster.directory
  const { text } = fencedBlocks(readFileSync(join(ROOT, 'docs/bullmq.md'), 'utf8'))[0]!
  writeFileSync(join(cwd, 'main.mts'), text)
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  const flags = JSON.stringify(cluster.flags(cluster.member('n1')))
  const env = { ...process.env, [MEMBER_ARGS_VARIABLE]: flags }
  const argv = ['--import', join(ROOT, 'test/examples/from-sources.ts'), 'main.mts']
  const run = promisify(execFile)(process.execPath, argv, { cwd, env, timeout: DEADLINE_MS })
  expect((await run).stdout).toMatch(/^sent to ada$/m)
})
