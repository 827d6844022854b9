// Puts that are read without node:http: which ones are, and that a client cannot tell.

import { Buffer } from 'node:buffer'
import { describe, expect, test } from 'vitest'
import { ShortPutReader } from '../../../member/src/rest/short-put.ts'
import { listen, RawClient, testApp } from './support.ts'

const HEAD = 'PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ncontent-length: 2\r\n'
const PUT = `${HEAD}\r\nab`
const GET = 'GET /v1/kv/k HTTP/1.1\r\nhost: x\r\n\r\n'

const read = (text: string) => new ShortPutReader(200).read(Buffer.from(text, 'latin1'))
const answers = (count: number) => new RegExp(`(HTTP/1.1 [^]*?\r\n\r\n(ab|\\{.*?\\})){${count}}$`)

test('a short put is taken apart', () => {
  expect(read(`${HEAD}Connection: Keep-Alive\r\n\r\nab`)).toEqual({
    target: '/v1/kv/k',
    headers: { host: 'x', 'content-length': '2', connection: 'Keep-Alive' },
    body: Buffer.from('ab'),
  })
})

test.each([
  ['a part of its body', `${HEAD}\r\na`],
  ['more behind its body', `${PUT}G`],
  ['no end of its headers', HEAD],
  ['two lengths', `${HEAD}content-length: 2\r\n\r\nab`],
  ['a length with a sign', PUT.replace(': 2', ': +2')],
  ['chunks', `${HEAD}transfer-encoding: chunked\r\n\r\nab`],
  ['a header that is unknown', `${HEAD}origin: http://a\r\n\r\nab`],
  ['a space before a colon', PUT.replace('length:', 'length :')],
  ['a bare line feed', `${HEAD}accept: a\ntransfer-encoding: chunked\r\n\r\nab`],
  ['a line feed at the end of a value', `${HEAD}accept: a\n\r\n\r\nab`],
  ['a folded line', `${HEAD}accept: a\r\n b\r\n\r\nab`],
  ['a wish to close', `${HEAD}connection: close\r\n\r\nab`],
  ['no host', PUT.replace('host: x\r\n', '')],
  ['another version', PUT.replace('1.1', '1.0')],
  ['another path', PUT.replace('/kv/', '/kw/')],
  ['long headers', `${HEAD}accept: ${'a'.repeat(200)}\r\n\r\nab`],
])('a request with %s is left to node:http', (_, text) => {
  expect(read(text)).toBeUndefined()
})

async function connected(limits: Parameters<typeof testApp>[0] = {}) {
  const served = testApp(limits)
  const parsed: string[] = []
  served.app.server.on('request', ({ method }) => parsed.push(method!))
  return { ...served, parsed, client: new RawClient(await listen(served.app)) }
}

describe('a connection', () => {
  test('goes to node:http with its first other request, and puts are answered alike before and after', async () => {
    const { client, parsed } = await connected({ headersTimeoutMs: 600_000 })
    for (const [i, request] of [PUT, PUT, GET, PUT].entries()) {
      await client.send(request).untilReceived(answers(i + 1))
    }
    expect(parsed).toEqual(['GET', 'PUT'])
    const [first, , , last] = client.received
      .toLowerCase()
      .replaceAll(/(date: \w+,).*|\d+(?=[,}])/g, '$1')
      .split(/(?=http\/1.1 )/)
    expect(first).toMatch(/^http\/1.1 200 ok/)
    expect(first).toBe(last)
  })

  test('is closed when it has been silent for long after a put', async () => {
    const { client } = await connected({ keepAliveTimeoutMs: 1 })
    expect(await client.send(PUT).untilClosed()).toMatch(/^HTTP\/1.1 200 /)
  })

  test('that is idle does not hold up a stop', async () => {
    const { client, app } = await connected({ closeGraceMs: 600_000 })
    await client.send(PUT).untilReceived(answers(1))
    await app.close()
    await client.untilClosed()
    expect(client.isClosed).toBe(true)
  })
})

test('a put that was refused for the garbage behind it is not carried out (promise 4)', async () => {
  const { app, node } = testApp()
  const client = new RawClient(await listen(app))
  expect(await client.send(`${PUT}garbage\r\n\r\n`).untilClosed()).toMatch(/^HTTP\/1.1 400 /)
  expect(node.asked).toEqual([])
})
