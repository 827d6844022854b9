// Tests /v1/kv and /v1/watch on an in-memory member: parameters, output format, paging and
// resuming.

import { expect, test } from 'vitest'
import { Value } from 'typebox/value'
import { KeyListSchema } from '../../../../member/src/wire/rest-contract.ts'
import { eventually } from '../../../support/eventually.ts'
import { listen, testApp } from './support.ts'

test('the keys below a prefix are listed in pages, text as text and other bytes in base64', async () => {
  const { app } = testApp()
  for (const key of ['jobs/2', 'jobs/1', 'jobs/%FF', 'other']) {
    const payload = key === 'jobs/2' ? Buffer.of(0xff) : 'x'
    await app.inject({ method: 'PUT', url: `/v1/kv/${key}`, payload })
  }
  const first = (await app.inject({ url: '/v1/kv?prefix=jobs/&limit=2' })).json()
  expect(Value.Check(KeyListSchema, first)).toBe(true)
  expect(first).toMatchObject({
    revision: 5,
    keys: [
      { key: 'jobs/1', value: 'x', modRevision: 3, createRevision: 3, version: 1 },
      { key: 'jobs/2', valueBase64: '/w==', modRevision: 2 },
    ],
  })
  const { next } = first as { next: string }
  const rest = (await app.inject({ url: `/v1/kv?prefix=jobs/&after=${next}` })).json()
  expect(rest).toMatchObject({ keys: [{ keyBase64: 'am9icy//' }] })
  expect(rest).not.toHaveProperty('next')
})

test('a list respects consistency, revision and limit', async () => {
  const { app, node } = testApp()
  for (let i = 0; i < 101; i++) {
    await app.inject({ method: 'PUT', url: `/v1/kv/${100 + i}`, payload: 'x' })
  }
  node.asked.length = 0
  const list = async (query: string) => {
    return (await app.inject({ url: `/v1/kv?${query}` })).json<{ keys: unknown[]; next?: string }>()
  }
  expect((await list('consistency=serializable')).keys).toHaveLength(100)
  expect(new Set(node.asked)).toEqual(new Set(['get serializable']))
  const all = await list('limit=101')
  expect([all.keys.length, all.next]).toEqual([101, undefined])
  expect(node.asked.at(-1)).toBe('get linearizable')
  expect((await list('revision=4')).keys).toHaveLength(3)
})

test.each([
  ['/v1/kv?limit=0', 'limit'],
  ['/v1/kv?limit=1001', 'limit'],
  ['/v1/kv?revision=x', 'revision'],
  ['/v1/watch?since=x', 'since'],
])('%s is refused', async (url, field) => {
  const { app } = testApp()
  const refused = await app.inject({ url })
  expect(refused.statusCode).toBe(400)
  expect(refused.json()).toMatchObject({ code: 'INVALID_ARGUMENT', field })
})

test('changes arrive as events whose IDs let a client resume', async () => {
  const { app, node } = testApp()
  const port = await listen(app)
  const url = `http://127.0.0.1:${port}/v1/watch?prefix=a&since=3`
  const response = await fetch(url, { headers: { 'last-event-id': '7' } })
  expect(response.headers.get('content-type')).toBe('text/event-stream')
  let heard = ''
  const reading = (async () => {
    for await (const chunk of response.body!) heard += Buffer.from(chunk).toString()
  })()
  await eventually(() => heard.includes('id: 7'))
  await app.inject({ method: 'PUT', url: '/v1/kv/a', payload: 'x' })
  await app.inject({ method: 'PUT', url: '/v1/kv/b', payload: 'x' })
  await app.inject({ method: 'DELETE', url: '/v1/kv/a' })
  await eventually(() => heard.includes('event: delete'))
  expect(heard.slice(heard.indexOf('event:'))).toBe(
    'event: put\nid: 2\ndata: {"key":"a","value":"x","createRevision":2,"modRevision":2,"version":1}\n\n' +
      'event: delete\nid: 4\ndata: {"key":"a","modRevision":4}\n\n',
  )
  const closed = app.close()
  await Promise.all([reading, closed])
  expect(node.keys.watchCount).toBe(0)
})
