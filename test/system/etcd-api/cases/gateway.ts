// Tests the general rules of the JSON gateway: its paths, the accepted input, and the HTTP status
// of each error.

import { connect } from 'node:net'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { ask } from '../support/http-client.ts'
import type { Served } from '../support/servers.ts'

const PATHS =
  `kv/range kv/put kv/deleterange kv/txn kv/compaction watch lease/grant lease/revoke kv/lease/revoke
  lease/keepalive lease/timetolive kv/lease/timetolive lease/leases kv/lease/leases lock/lock lock/unlock election/campaign
  election/proclaim election/leader election/observe election/resign`.split(/\s+/)

const base64 = (text: string): string => Buffer.from(text).toString('base64')

export function gatewayCases(served: Served): void {
  const post = async (path: string, body: unknown, headers = {}) => {
    const text = typeof body === 'string' ? body : JSON.stringify(body)
    const url = served.urls[0] + path
    const {
      status,
      headers: answered,
      body: answer,
    } = await ask(url, {
      method: 'POST',
      body: text,
      headers,
    })
    // Some builds of etcd put spaces after commas.
    const plain = answer.replaceAll(/, (?=["{])/g, ',')
    return { status, type: answered['content-type'], text: plain }
  }

  test('each method has a path that accepts only POST, and no other path exists', async () => {
    const method = {
      status: 501,
      body: expect.stringMatching(/^\{"code":12, ?"message":"Method Not Allowed"\}$/),
    }
    for (const path of PATHS) {
      for (const version of ['v3', 'v3beta']) {
        const { status, body } = await ask(`${served.urls[0]}/${version}/${path}`)
        expect({ path, status, body }).toEqual({ path, ...method })
      }
    }
    for (const path of ['/v3/kv/rangestream', '/v3/kv', '/v3/health/check', '/v3/kv/range/']) {
      expect(await post(path, {})).toEqual({
        status: 404,
        type: 'application/json',
        text: '{"code":5,"message":"Not Found"}',
      })
    }
    expect((await post('/v2/keys/a', {})).status).toBe(404)
  })

  test('unnormalized paths are redirected, and escaped letters are decoded', async () => {
    for (const [path, location] of [
      ['//v3/kv/range', '/v3/kv/range'],
      ['/v3/./a/../kv//range', '/v3/kv/range'],
      ['//health?a=//', '/health?a=//'],
    ]) {
      const { status, headers } = await ask(served.urls[0]!, { path, method: 'POST' })
      expect([status, headers.location]).toEqual([307, location])
    }
    expect((await post('/v3/kv/%72ange', { key: 'YQ==' })).status).toBe(200)
  })

  test('unknown names of enums are accepted where they do no harm', async () => {
    const compare = [{ key: 'YQ==', result: 'equal', target: '' }]
    const success = [{ request_range: { key: 'YQ==', sort_order: 'ascend' } }]
    expect((await post('/v3/kv/txn', { compare, success })).status).toBe(200)
  })

  test('a WebSocket carries one request or response in each message', async () => {
    const key = served.prefix()
    const socket = new WebSocket(`${served.urls[0]}/v3/watch`)
    onTestFinished(() => socket.terminate())
    const next = async (): Promise<unknown> =>
      JSON.parse(String((await once(socket, 'message'))[0]))
    await once(socket, 'open')
    socket.send(JSON.stringify({ create_request: { key: base64(key), watch_id: 7 } }))
    expect(await next()).toMatchObject({ result: { created: true } })
    const value = '.'.repeat(300_000)
    const [event] = await Promise.all([next(), served.client.put({ key, value })])
    expect(event).toMatchObject({ result: { events: [{ kv: { value: base64(value) } }] } })
    socket.send('{"cancel_request":{"watch_id":7}}')
    expect(await next()).toMatchObject({ result: { canceled: true } })
  })

  test("field names match etcd's, including their case", async () => {
    const { text } = await post('/v3/lease/grant', { TTL: '60' })
    const { ID } = JSON.parse(text) as { ID: string }
    const key = base64(served.prefix())
    await post('/v3/kv/put', { key, lease: ID })
    const left = await post('/v3/lease/timetolive', { ID, keys: true })
    expect(left.text).toMatch(
      new RegExp(`,"ID":"${ID}","TTL":"\\d+","grantedTTL":"60","keys":\\["${key}"\\]\\}$`),
    )
    const name = base64(served.prefix())
    const won = await post('/v3/election/campaign', { name, lease: ID, value: 'djE=' })
    expect(won.text).toContain(`"leader":{"name":"${name}","key":"`)
  })

  test('bytes are accepted in both base64 alphabets, with or without padding, and returned in the standard one', async () => {
    // The alphabets differ in these characters: 0xfb 0xef 0xff is ++// in one and --__ in the
    // other.
    for (const key of ['++//AQ==', '--__AQ==', '--__AQ']) {
      expect((await post('/v3/kv/put', { key, value: 'Yg==' })).status).toBe(200)
      expect((await post('/v3/kv/range', { key })).text).toContain('"kvs":[{"key":"++//AQ=="')
    }
    for (const key of ['YQ=', 'Y', '+_+_', 'a b', 5]) {
      const { status, text } = await post('/v3/kv/range', { key })
      expect([key, status, text.slice(0, 9)]).toEqual([key, 400, '{"code":3'])
    }
  })

  test('numbers may be numbers or strings, enums may be names or numbers, and unknown fields are ignored', async () => {
    const prefix = served.prefix()
    for (const name of ['a', 'b']) await served.client.put({ key: prefix + name })
    const range = { key: base64(prefix), rangeEnd: base64(`${prefix}~`) }
    for (const query of [
      { limit: 1, sort_order: 'DESCEND' },
      { limit: '1', sortOrder: 2, unknown: [{ a: 1 }] },
    ]) {
      const { text } = await post('/v3/kv/range', { ...range, ...query })
      expect(text).toContain(`"kvs":[{"key":"${base64(`${prefix}b`)}"`)
      expect(text).toMatch(/\],"more":true,"count":"2"\}$/)
    }
  })

  test('conflicting or duplicate fields are refused, and nothing is applied', async () => {
    const [key, other] = [base64(served.prefix()), base64(served.prefix())]
    const operation = { request_put: { key }, request_delete_range: { key: other } }
    const txn = await post('/v3/kv/txn', { success: [operation] })
    expect([txn.status, txn.text.slice(0, 9)]).toEqual([400, '{"code":3'])
    for (const text of [
      `{"key":"${key}","prev_kv":true,"prevKv":false}`,
      `{"key":"${key}","value":"YQ==","value":"Yg=="}`,
    ]) {
      const twice = await post('/v3/kv/put', text)
      expect([twice.status, twice.text.slice(0, 9)]).toEqual([400, '{"code":3'])
    }
    expect((await post('/v3/kv/range', { key })).text).not.toContain('kvs')
  })

  test('an error has its gRPC code and the matching HTTP status', async () => {
    const lease = { ID: 4711 }
    await post('/v3/lease/grant', { ...lease, TTL: 60 })
    for (const [path, body, status, code] of [
      ['/v3/election/leader', { name: base64(served.prefix()) }, 500, 2],
      ['/v3/kv/put', {}, 400, 3],
      ['/v3/lease/revoke', { ID: 4712 }, 404, 5],
      ['/v3/kv/put', { key: 'YQ==', value: 'A'.repeat(2_900_000) }, 429, 8],
      ['/v3/lease/grant', { ...lease, TTL: 60 }, 400, 9],
      ['/v3/kv/compaction', { revision: 1_000_000_000 }, 400, 11],
    ] as const) {
      const { status: got, type, text } = await post(path, body)
      expect([path, got, type, Object.keys(JSON.parse(text))]).toEqual([
        path,
        status,
        'application/json',
        ['code', 'message'],
      ])
      expect(JSON.parse(text)).toMatchObject({ code })
    }
  })

  test('a token and gRPC metadata may be sent as headers', async () => {
    const headers = { authorization: 'Bearer abc', 'grpc-metadata-hasleader': 'true' }
    expect((await post('/v3/kv/range', { key: 'YQ==' }, headers)).status).toBe(200)
  })

  test('clients that disconnect at any point do not affect later requests', async () => {
    const { hostname: host, port } = new URL(served.urls[0]!)
    const body = '{"create_request":{"key":"YQ=="}}'
    const head = 'POST /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\n'
    const whole = `${head}Content-Length: ${body.length}\r\n\r\n${body}`
    for (const length of [head.length, whole.length - 5, whole.length]) {
      const socket = connect(Number(port), host)
      socket.on('error', () => undefined)
      socket.write(whole.slice(0, length))
      if (length === whole.length) await once(socket, 'data')
      else await once(socket, 'connect')
      socket.resetAndDestroy()
    }
    expect((await post('/v3/kv/range', { key: 'YQ==' })).status).toBe(200)
  })
}
