// Tests lists, conditional writes and watches of the REST API on real members. They share one key
// space with etcd clients.

import { afterAll, beforeAll, expect, test } from 'vitest'
import type { IncrementResult } from '../../../member/src/wire/rest-contract.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { raftbase } from '../../member/tools/cli/support.ts'
import { EtcdClient } from './support/etcd-client.ts'

let cluster: ProcessCluster
let members: MemberProcess[]
let client: EtcdClient

beforeAll(async () => {
  cluster = await ProcessCluster.create(3)
  cluster.startAll()
  await cluster.agreedLeader()
  members = [...cluster.members]
  client = new EtcdClient(`http://127.0.0.1:${members[0]!.clientPort}`)
})

afterAll(async () => {
  client?.close()
  await cluster?.destroy()
})

const api = (member: number, path: string, init?: RequestInit): Promise<Response> =>
  fetch(members[member]!.api + path, init)

test('exactly one of several writers with the same ETag wins', async () => {
  await api(0, '/v1/kv/race', { method: 'PUT', body: '0' })
  const etag = (await api(1, '/v1/kv/race')).headers.get('etag')!
  const writes = Array.from({ length: 9 }, async (_, i) => {
    const headers = { 'if-match': etag }
    return (await api(i % 3, '/v1/kv/race', { method: 'PUT', body: String(i), headers })).status
  })
  expect((await Promise.all(writes)).toSorted((a, b) => a - b)).toEqual([
    200,
    ...Array<number>(8).fill(412),
  ])
})

test('lists see what was written through another member, also at a revision', async () => {
  const { header } = await client.put({ key: 'list/a', value: '1' })
  await client.put({ key: 'list/b', value: '2' })
  const now = (await (await api(1, '/v1/kv?prefix=list/')).json()) as { keys: { key: string }[] }
  expect(now.keys.map(({ key }) => key)).toEqual(['list/a', 'list/b'])
  const past = await api(2, `/v1/kv?prefix=list/&revision=${header!.revision}`)
  expect(await past.json()).toMatchObject({ keys: [{ key: 'list/a', value: '1' }] })
})

async function listed(after: string): Promise<string[]> {
  const query = `prefix=page/&after=${Buffer.from(after).toString('base64url')}`
  const { keys } = (await (await api(1, `/v1/kv?${query}`)).json()) as { keys: { key: string }[] }
  return keys.map(({ key }) => key)
}

test('a list stays within its prefix, whatever `after` is', async () => {
  for (const key of ['middle', 'page/a', 'page/b', 'pagf']) await client.put({ key, value: 'x' })
  expect(await listed('')).toEqual(['page/a', 'page/b'])
  expect(await listed('list')).toEqual(['page/a', 'page/b'])
  expect(await listed('page/a')).toEqual(['page/b'])
  expect(await listed('zzz')).toEqual([])
})

test('a watch misses nothing between two connections, and is refused at a compacted revision', async () => {
  const { header } = await client.put({ key: 'watch/0', value: 'x' })
  for (const key of ['watch/1', 'watch/2']) await client.put({ key, value: 'x' })
  await client.delete({ key: 'watch/', rangeEnd: 'watch0' })
  const abort = new AbortController()
  const since = header!.revision
  const response = await api(1, `/v1/watch?prefix=watch/&since=${since}`, { signal: abort.signal })
  let heard = ''
  for await (const chunk of response.body!) {
    heard += Buffer.from(chunk).toString()
    if (heard.endsWith('}\n\n') && heard.split('event: delete').length === 4) break
  }
  expect(heard.match(/^(event|id): .*$/gm)).toEqual([
    `id: ${since}`,
    'event: put',
    `id: ${since + 1}`,
    'event: put',
    `id: ${since + 2}`,
    'event: delete',
    'event: delete',
    'event: delete',
    `id: ${since + 3}`,
  ])
  await client.compact(since + 2)
  const gone = await api(0, `/v1/watch?since=${since}`)
  expect(gone.status).toBe(410)
})

test('the command line reads, writes and deletes through any member', async () => {
  const at = ['--endpoints', `http://127.0.0.1:1,${members[2]!.api}`]
  expect(await raftbase('put', 'cli/a', 'one', ...at)).toMatchObject({ code: 0 })
  expect(await raftbase('get', 'cli/a', ...at)).toEqual({ code: 0, stdout: 'one', stderr: '' })
  const { stdout } = await raftbase('get', 'cli/', '--prefix', ...at)
  expect(stdout).toMatch(/^KEY +REVISION +VALUE\ncli\/a +\d+ +one\n$/)
  expect(await raftbase('delete', 'cli/a', ...at)).toMatchObject({ code: 0, stdout: 'deleted\n' })
  expect(await raftbase('get', 'cli/a', ...at)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('there is no such key') as string,
  })
})

async function post(member: number, path: string, init?: RequestInit): Promise<unknown> {
  return (await api(member, path, { method: 'POST', ...init })).json()
}

test('a deadline can be set, read, moved and cleared, and deletes its key', async () => {
  const key = 'ttl/%FF/touch'
  const remainingMs = async () => {
    const { headers } = await api(1, `/v1/kv/${key}`, { method: 'HEAD' })
    return Number(headers.get('raftbase-remaining-ms') ?? Number.NaN)
  }
  for (const headers of [{}, { 'if-match': '*' }]) {
    await api(0, `/v1/kv/${key}?ttlSeconds=600`, { method: 'PUT', body: 'v', headers })
    expect(await remainingMs()).toBeCloseTo(600_000, -5)
    await api(0, `/v1/kv/${key}`, { method: 'PUT', body: 'v' })
    expect(await remainingMs()).toBeNaN()
  }
  const etag = (await api(1, `/v1/kv/${key}`)).headers.get('etag')!
  const touched = await post(2, `/v1/touch/${key}?ttlSeconds=9000000000`)
  const read = await api(1, `/v1/kv/${key}`, { headers: { 'if-none-match': etag } })
  expect(read.status).toBe(304)
  expect(touched).toEqual({ expiresAt: read.headers.get('raftbase-expires-at'), remainingMs: 9e12 })
  await post(2, `/v1/touch/${key}?ttlSeconds=1`)
  await expect.poll(async () => (await api(1, `/v1/kv/${key}`)).status).toBe(404)
  expect(await post(2, `/v1/touch/${key}?ttlSeconds=1`)).toMatchObject({ code: 'NOT_FOUND' })
})

test('concurrent increments count exactly, and only the first sets the deadline', async () => {
  const first = (await post(0, '/v1/increment/n/a?by=-5&ttlSeconds=600')) as IncrementResult
  expect(first).toMatchObject({ value: -5, remainingMs: 600_000 })
  const all = Array.from({ length: 12 }, (_, i) => post(i % 3, '/v1/increment/n%2Fa?ttlSeconds=1'))
  const results = (await Promise.all(all)) as IncrementResult[]
  expect(new Set(results.map(({ value }) => value)).size).toBe(12)
  expect(new Set(results.map(({ expiresAt }) => expiresAt))).toEqual(new Set([first.expiresAt]))
  expect(await (await api(1, '/v1/kv/n/a')).text()).toBe('7')
  expect(await post(0, '/v1/increment/n/b')).toEqual({ value: 1, revision: expect.any(Number) })
})

test.each<[string, RequestInit, object]>([
  ['kv/bad?ttlSeconds=0', { method: 'PUT' }, { field: 'ttlSeconds' }],
  ['kv/bad?ttlSeconds=9000000001', { method: 'PUT' }, { field: 'ttlSeconds' }],
  ['touch/bad', {}, { field: 'ttlSeconds', detail: 'a required query parameter is missing' }],
  ['touch/bad?ttlSeconds=-1', {}, { field: 'ttlSeconds' }],
  ['touch/bad?ttlSeconds=1', { headers: { 'if-match': '*' } }, { field: 'if-match' }],
  ['increment/', {}, { field: 'key' }],
  ['increment/bad?by=1.5', {}, { field: 'by' }],
  ['increment/bad?by=9007199254740992', {}, { field: 'by' }],
  ['increment/bad', { body: '{"by":5}' }, { field: 'body' }],
  ['increment/bad', { headers: { 'if-none-match': '*' } }, { field: 'if-none-match' }],
  ['increment/bad', {}, { detail: expect.stringContaining('not a safe integer') }],
])('/v1/%s with %j is refused and changes nothing', async (path, init, problem) => {
  await client.put({ key: 'bad', value: 'text' })
  expect(await post(0, `/v1/${path}`, init)).toMatchObject({ code: 'INVALID_ARGUMENT', ...problem })
  const read = await api(0, '/v1/kv/bad')
  expect([await read.text(), read.headers.get('raftbase-expires-at')]).toEqual(['text', null])
})
