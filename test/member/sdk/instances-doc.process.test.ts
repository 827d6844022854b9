// Runs the manual's samples of clients, instances and partitions as they are written.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { compileFunction } from 'node:vm'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../member/src/sdk/connect.ts'
import { openCluster } from '../../../member/src/sdk/open/open-cluster.ts'
import { fencedBlocks, ROOT } from '../../support/documents.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'

function samplesOf(page: string): readonly string[] {
  const blocks = fencedBlocks(readFileSync(join(ROOT, 'docs', page), 'utf8'))
  return blocks.filter(({ language }) => language === 'ts').map(({ text }) => text)
}

function run(sample: string, scope: object): Promise<unknown> {
  const code = sample.replace(/^import (\{.*\}) from 'raftbase'$/m, 'const $1 = raftbase')
  const body = `return (async () => {\n${code}\n})()`
  return compileFunction(body, Object.keys(scope))(...Object.values(scope)) as Promise<unknown>
}

test('the samples of clients.md and partitions.md do what the pages say', async () => {
  const members = await ProcessCluster.create(1)
  onTestFinished(() => members.destroy())
  members.startAll()
  await members.agreedLeader()
  const endpoints = members.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
  const raftbase = { connect, openCluster: () => openCluster({ endpoints }) }
  await using cluster = connect({ endpoints })
  const samples = [...samplesOf('clients.md'), ...samplesOf('partitions.md')]
  expect(samples).toHaveLength(3)
  const [opening, listing, partitioning] = samples as [string, string, string]

  await run(opening, { raftbase })
  expect(await cluster.kv.get('last-started')).toBeDefined()

  const printed: unknown[][] = []
  const log = (...values: unknown[]) => printed.push(values)
  await run(listing, { raftbase, endpoints, console: { log } })
  expect(printed).toContainEqual([expect.any(String), 'http://10.0.0.7:3000', { zone: 'a' }, true])

  expect(await run(`${partitioning}\nreturn isSelf`, { cluster })).toBe(true)
  await expect.poll(() => Array.fromAsync(cluster.kv.list({ prefix: 'orders/' }))).toEqual([])
})
