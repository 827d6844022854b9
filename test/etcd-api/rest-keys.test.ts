// Tests lists, conditional writes and watches of the REST API on real members. They share one key
// space with etcd clients.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { type MemberProcess, ProcessCluster } from '../support/process-cluster.ts'
import { raftbase } from '../member/cli/support.ts'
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
