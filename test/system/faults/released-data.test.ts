// Tests data exactly as 0.1.0 left it: the directories of one and of three members, and a snapshot
// file. Real members of this version find every key and every earlier value that was not compacted,
// and nothing that was deleted.

import { readFileSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { runCommand } from '../../support/command.ts'
import { DEADLINE_MS } from '../../support/eventually.ts'
import { PORTS_IN_DATA } from '../../support/free-ports.ts'
import { PlainHttp } from '../../support/plain-http.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'

const DATA = fileURLToPath(new URL('testdata/data-of-0.1.0.tar.gz', import.meta.url))
const PARALLEL_READS = 16

interface Expected {
  readonly keys: Readonly<Record<string, string>>
  /** Maps a revision to a key and the value that it had at that revision. */
  readonly historic: Readonly<Record<string, readonly [string, string]>>
  /** The revision that was compacted last. */
  readonly compacted: number
}

const http = new PlainHttp()
let directory: string
let expected: { readonly solo: Expected; readonly trio: Expected }

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raftbase-released-'))
  const { code, stderr } = await runCommand('tar', ['-xzf', DATA, '-C', directory], {
    timeoutMs: DEADLINE_MS,
  })
  expect([code, stderr]).toEqual([0, ''])
  expected = JSON.parse(readFileSync(join(directory, 'expected.json'), 'utf8')) as typeof expected
})
afterAll(() => http.close())
afterAll(() => rm(directory, { recursive: true, force: true }))

async function read({ api }: MemberProcess, key: string, query = ''): Promise<string> {
  const path = `/v1/kv/${encodeURIComponent(key)}${query}`
  const { status, body } = await http.send({
    origin: api,
    method: 'GET',
    path,
    timeoutMs: DEADLINE_MS,
  })
  return status === 200 ? body : `${status}`
}

async function findsEverything(member: MemberProcess, { keys, historic, compacted }: Expected) {
  const status = (await (await fetch(`${member.api}/v1/status`)).json()) as Status
  expect(status.keyCount).toBe(Object.keys(keys).length)
  const left = Object.entries(keys)
  const wrong: string[] = []
  const reads = Array.from({ length: PARALLEL_READS }, async () => {
    for (let next = left.pop(); next !== undefined; next = left.pop()) {
      if ((await read(member, next[0])) !== next[1]) wrong.push(next[0])
    }
  })
  await Promise.all(reads)
  expect(wrong).toEqual([])
  for (const [revision, [key, value]] of Object.entries(historic)) {
    expect(await read(member, key, `?revision=${revision}`)).toBe(value)
  }
  const [key] = Object.values(historic)[0]!
  expect(await read(member, key, `?revision=${compacted - 1}`)).toBe('410')
}

/** Starts members with the names, token and URLs that are recorded in the data. */
async function started(
  names: readonly string[],
  { token, dataDir }: { token: string; dataDir: (name: string) => string },
): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(names.length)
  const urls = names.map((_, i) => `http://127.0.0.1:${PORTS_IN_DATA[i]}`)
  for (const [i, member] of cluster.members.entries()) {
    cluster.start(member, [
      `-name=${names[i]}`,
      `-data-dir=${dataDir(names[i]!)}`,
      `-client-url=http://127.0.0.1:${member.clientPort}`,
      `-peer-url=${urls[i]}`,
      `-api-addr=127.0.0.1:${member.apiPort}`,
      `-initial-cluster=${names.map((name, n) => `${name}=${urls[n]}`).join(',')}`,
      `-initial-cluster-token=${token}`,
    ])
  }
  return cluster
}

async function leads(cluster: ProcessCluster): Promise<void> {
  await vi.waitFor(
    async () => {
      for (const { api } of cluster.members) {
        expect((await fetch(`${api}/readyz`)).status).toBe(200)
      }
    },
    { timeout: DEADLINE_MS, interval: 20 },
  )
}

test('one member and three members find their stored data, and accept new writes', async () => {
  for (const [token, names] of [
    ['solo', ['solo']],
    ['trio', ['m0', 'm1', 'm2']],
  ] as const) {
    const dataDir = (name: string): string => join(directory, token, name)
    const cluster = await started(names, { token, dataDir })
    try {
      await leads(cluster)
      for (const member of cluster.members) await findsEverything(member, expected[token])
      const { api } = cluster.members[0]!
      const put = await fetch(`${api}/v1/kv/new`, { method: 'PUT', body: 'here' })
      expect(put.status).toBe(200)
      for (const member of cluster.members) expect(await read(member, 'new')).toBe('here')
    } catch (error) {
      console.log(cluster.outputs())
      throw error
    } finally {
      await cluster.destroy()
    }
  }
})

test('a snapshot file is restored', async () => {
  const target = join(directory, 'restored')
  const url = `http://127.0.0.1:${PORTS_IN_DATA[0]}`
  const program = fileURLToPath(new URL('../../../member/raftbase.js', import.meta.url))
  const { code, stderr } = await runCommand(
    process.execPath,
    [
      program,
      'snapshot',
      'restore',
      join(directory, 'solo.snap'),
      '-name=solo',
      `-data-dir=${target}`,
      `-initial-advertise-peer-urls=${url}`,
      `-initial-cluster=solo=${url}`,
      '-initial-cluster-token=again',
      '-exact-revision',
    ],
    { timeoutMs: DEADLINE_MS },
  )
  expect([code, stderr]).toEqual([0, ''])
  const cluster = await started(['solo'], { token: 'again', dataDir: () => target })
  try {
    await leads(cluster)
    await findsEverything(cluster.members[0]!, expected.solo)
  } finally {
    await cluster.destroy()
  }
})
