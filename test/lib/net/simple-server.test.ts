// Each request gets one response, and a failing handler ends only its own request.

import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import {
  simpleServer,
  type SimpleRequest,
  type ShortResponse,
} from '../../../lib/net/simple-server.ts'
import { sendOddConnections } from '../../support/odd-requests.ts'
import { RawClient, send } from '../../member/server/rest/support.ts'

const plain = (status: number, body: string): ShortResponse => ({
  status,
  headers: { 'content-type': 'text/plain' },
  body,
})

async function serve(
  answer: (question: SimpleRequest) => ShortResponse | Promise<ShortResponse>,
  limits: { readonly connectionsMax?: number; readonly idleTimeoutMs?: number } = {},
) {
  const errors: unknown[] = []
  const server = simpleServer({
    handle: answer,
    failure: plain(500, 'failed'),
    log: { error: ({ err }: { err: unknown }) => void errors.push(err) },
    connectionsMax: 100,
    headerBytesMax: 16_384,
    requestTimeoutMs: 5_000,
    idleTimeoutMs: 5_000,
    ...limits,
  })
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => {
    server.close()
    server.closeAllConnections()
  })
  return { port: (server.address() as AddressInfo).port, errors, server }
}

test('a handler that throws or rejects causes a 500 and a log line, and the next request is served', async () => {
  const bug = new TypeError('no such thing')
  const { port, errors } = await serve(({ path }) => {
    if (path === '/throws') throw bug
    return path === '/rejects' ? Promise.reject(bug) : plain(200, path)
  })
  for (const path of ['/throws', '/rejects']) {
    const got = await send(port, 'GET', path)
    expect([got.status, got.body.toString()]).toEqual([500, 'failed'])
  }
  expect(errors).toEqual([bug, bug])
  expect((await send(port, 'GET', '//')).body.toString()).toBe('//')
})

test("a response's length counts bytes, not characters", async () => {
  const { port } = await serve(() => plain(200, 'Zürich'))
  expect((await send(port, 'GET', '/')).body.toString()).toBe('Zürich')
})

test('a response with an invalid header becomes a 500 too', async () => {
  const { port, errors } = await serve(() => ({ status: 200, headers: { a: 'b\nc' }, body: '' }))
  expect((await send(port, 'GET', '/')).status).toBe(500)
  expect(errors).toHaveLength(1)
})

test('a connection with more than 64 pending requests is closed', async () => {
  let asked = 0
  const { port } = await serve(() => {
    asked++
    return new Promise(() => undefined)
  })
  const client = new RawClient(port).send('GET / HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(65))
  expect(await client.untilClosed()).toBe('')
  expect(asked).toBe(1)
})

test('64 pipelined requests are all answered', async () => {
  const { port } = await serve(({ path }) => plain(200, path))
  const requests = Array.from({ length: 64 }, (_, i) => `GET /${i} HTTP/1.1\r\nhost: x\r\n\r\n`)
  const received = await new RawClient(port).send(requests.join('')).untilReceived(/\/63$/)
  expect(received.match(/200 OK/g)).toHaveLength(64)
})

test('a connection may be used for ever, one request after the other', async () => {
  const { port } = await serve(({ path }) => plain(200, path))
  const client = new RawClient(port)
  for (let i = 1; i <= 100; i++) {
    const answered = new RegExp(`/${i}$`)
    client.send(`GET /${i} HTTP/1.1\r\nhost: x\r\n\r\n`)
    expect(await client.untilReceived(answered)).toMatch(answered)
  }
})

test('connections beyond the limit are closed without a response', async () => {
  const { port } = await serve(({ path }) => plain(200, path), { connectionsMax: 2 })
  for (const path of ['/1', '/2']) {
    const client = new RawClient(port).send(`GET ${path} HTTP/1.1\r\nhost: x\r\n\r\n`)
    expect(await client.untilReceived(new RegExp(`${path}$`))).toContain('200')
  }
  expect(await new RawClient(port).send('GET / HTTP/1.1\r\nhost: x\r\n\r\n').untilClosed()).toBe('')
})

test('a silent connection is closed, both before a request and while it waits for a response', async () => {
  const { port, server } = await serve(() => new Promise(() => undefined), { idleTimeoutMs: 50 })
  const clients = ['', 'GET / HTTP/1.1\r\nhost: x\r\n\r\n']
  await Promise.all(clients.map((text) => new RawClient(port).send(text).untilClosed()))
  // Node.js measures these by itself, once a second.
  const { headersTimeout, requestTimeout, keepAliveTimeout } = server
  expect([headersTimeout, requestTimeout, keepAliveTimeout]).toEqual([5_000, 5_000, 50])
})

test("garbage after a pending request gets no response in that request's place", async () => {
  const { port } = await serve(() => new Promise(() => undefined))
  const client = new RawClient(port).send('GET / HTTP/1.1\r\nhost: x\r\n\r\n\0\0')
  expect(await client.untilClosed()).toBe('')
})

test('headers that are too long are 431, and what is not HTTP is 400', async () => {
  const { port } = await serve(() => plain(200, ''))
  const long = new RawClient(port).send(`GET / HTTP/1.1\r\nx: ${'a'.repeat(20_000)}\r\n\r\n`)
  expect(await long.untilClosed()).toMatch(/^HTTP\/1.1 431 /)
  expect(await new RawClient(port).send('\0\0').untilClosed()).toMatch(/^HTTP\/1.1 400 /)
})

test('malformed requests only end their own connections', async () => {
  const { port, errors } = await serve(({ path }) => plain(200, path))
  await sendOddConnections({ port }, { seed: 7, count: 200 })
  expect((await send(port, 'GET', '/')).status).toBe(200)
  expect(errors).toEqual([])
})
