// Tests etcd's API as JSON over HTTP, as curl and languages without gRPC use it. The raw text is
// compared, because scripts search it for substrings.

import { request } from 'node:http'
import { expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import type { Served } from '../support/servers.ts'

const base64 = (text: string): string => Buffer.from(text).toString('base64')

interface Answer {
  readonly status: number
  readonly text: string
}

/**
 * Replaces cluster-specific numbers with N, and removes the spaces that some builds of etcd put
 * after commas.
 */
function plain(text: string): string {
  return text
    .replaceAll(', "', ',"')
    .replaceAll(/"(cluster_id|member_id|revision|raft_term)":"\d+"/g, '"$1":"N"')
}

const HEADER = '"header":{"cluster_id":"N","member_id":"N","revision":"N","raft_term":"N"}'

export function jsonCases(served: Served): void {
  const ask = async (path: string, body: unknown, headers = {}): Promise<Answer> => {
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    const response = await fetch(served.urls[0] + path, { method: 'POST', body: text, headers })
    return { status: response.status, text: plain(await response.text()) }
  }

  test('keys are written, read and deleted', async () => {
    const key = base64(served.prefix())
    expect(await ask('/v3/kv/put', { key, value: 'YmFy' })).toEqual({
      status: 200,
      text: `{${HEADER}}`,
    })
    const found = await ask('/v3/kv/range', { key })
    expect(found.text.replaceAll(/(create|mod)_revision":"\d+"/g, '$1_revision":"N"')).toBe(
      `{${HEADER},"kvs":[{"key":"${key}","create_revision":"N","mod_revision":"N","version":"1","value":"YmFy"}],"count":"1"}`,
    )
    expect((await ask('/v3beta/kv/deleterange', { key })).text).toBe(`{${HEADER},"deleted":"1"}`)
    expect((await ask('/v3/kv/range', { key })).text).toBe(`{${HEADER}}`)
  })

  test('a transaction has a response for each of its operations', async () => {
    const key = base64(served.prefix())
    const txn = {
      compare: [{ target: 'CREATE', key, createRevision: '0' }],
      success: [{ requestPut: { key, value: 'YmFy' } }],
      failure: [{ request_range: { key } }],
    }
    expect((await ask('/v3/kv/txn', txn)).text).toBe(
      `{${HEADER},"succeeded":true,"responses":[{"response_put":{"header":{"revision":"N"}}}]}`,
    )
    expect((await ask('/v3/kv/txn', txn)).text).toContain(
      '"responses":[{"response_range":{"header"',
    )
  })

  test('errors have a gRPC code and an HTTP status', async () => {
    expect(await ask('/v3/kv/range', {})).toEqual({
      status: 400,
      text: '{"code":3,"message":"etcdserver: key is not provided"}',
    })
    expect(await ask('/v3/kv/put', '')).toEqual({
      status: 400,
      text: '{"code":3,"message":"etcdserver: key is not provided"}',
    })
    expect(await ask('/v3/lease/revoke', { ID: 4711 })).toEqual({
      status: 404,
      text: '{"code":5,"message":"etcdserver: requested lease not found"}',
    })
    expect(await ask('/v3/nothing', {})).toEqual({
      status: 404,
      text: '{"code":5,"message":"Not Found"}',
    })
    const malformed = await ask('/v3/kv/range', '{"key":')
    expect({ ...malformed, text: malformed.text.slice(0, 9) }).toEqual({
      status: 400,
      text: '{"code":3',
    })
  })

  test('leases are granted, renewed one by one and listed', async () => {
    const { text } = await ask('/v3/lease/grant', { TTL: 20 })
    expect(text).toMatch(/^\{"header":\{.*\},"ID":"\d+","TTL":"20"\}$/)
    const { ID } = JSON.parse(text) as { ID: string }
    const renewed = `{"result":{${HEADER},"ID":"${ID}","TTL":"20"}}\n`
    expect((await ask('/v3/lease/keepalive', `{"ID":"${ID}"}{"ID":${ID}}`)).text).toBe(
      renewed + renewed,
    )
    expect((await ask('/v3/lease/leases', '')).text).toContain(`{"ID":"${ID}"}`)
  })

  test('a watch sends one line for each response, until its client disconnects', async () => {
    const prefix = served.prefix()
    const key = base64(prefix)
    let heard = ''
    const create = JSON.stringify({ create_request: { key } })
    const watch = request(`${served.urls[0]}/v3/watch`, { method: 'POST' }, (response) => {
      response.on('data', (chunk: Buffer) => (heard += chunk.toString()))
      response.on('error', () => undefined)
    })
    watch.on('error', () => undefined)
    watch.end(create)
    const lines = (count: number): Promise<string[]> =>
      eventually('lines of a watch', async () => {
        const whole = plain(heard).split('\n').slice(0, -1)
        return whole.length < count ? undefined : whole
      })
    expect(await lines(1)).toEqual([`{"result":{${HEADER},"created":true}}`])
    await served.client.put({ key: prefix, value: 'x' })
    await served.client.delete({ key: prefix })
    const [, put, deleted] = await lines(3)
    expect(put).toMatch(/^\{"result":\{"header":\{.*\},"events":\[\{"kv":\{"key":/)
    expect(deleted).toContain('"events":[{"type":"DELETE","kv":{"key":')
    watch.destroy()
    const left = request(`${served.urls[0]}/v3/watch`, { method: 'POST' }).on(
      'error',
      () => undefined,
    )
    left.end()
    setTimeout(() => left.destroy(), 50)
    expect((await ask('/v3/kv/range', { key })).text).toBe(`{${HEADER}}`)
  })
}
