// Tests connections to the client URL. HTTP/2 connections are passed on without the timeouts of
// HTTP/1.1, and a JSON stream waits for its reader.

import { Socket } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createClientServer } from '../../../../member/src/server/client-url/client-listener.ts'
import { Pages } from '../../../../member/src/server/client-url/pages.ts'
import type { Accept, Call } from '../../../../member/src/net/grpc/connection.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { OK } from '../../../../member/src/net/grpc/status.ts'
import { eventually } from '../../../support/eventually.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { RawClient, send } from '../rest/support.ts'
import { listenOnLoopback } from '../../net/listener/support.ts'

const PAGES = { corsOrigins: [], hostWhitelist: ['*'], advertiseClientUrls: [] }

async function serve(
  accept: Accept,
  changed: Partial<Parameters<typeof createClientServer>[0]> = {},
) {
  const handedOver: Socket[] = []
  const service = createClientServer({
    hasGateway: true,
    node: new MemoryMemberNode(),
    grpc: {
      serve: (socket) => void handedOver.push(socket as Socket),
      accept,
      messageBytesMax: 1000,
      budget: new ByteBudget(),
      isAuthEnabled: false,
    },
    pages: new Pages(PAGES),
    metrics: { render: async () => '' },
    variables: () => ({}),
    log: { error: () => undefined },
    apiUrls: [],
    healthTimeoutMs: 50,
    ...changed,
  })
  const { listener, port } = await listenOnLoopback(service)
  return { server: service.http, listener, handedOver, port }
}

const IDLE_HANDLER: Accept = () => ({
  needsMessage: false,
  message() {},
  halfClosed() {},
  ready() {},
  closed() {},
})

test('an HTTP/2 connection may idle forever, ends with its client, and is destroyed at a stop', async () => {
  const { listener, handedOver, port } = await serve(IDLE_HANDLER)
  const clients = [1, 2].map(() =>
    new RawClient(port).send('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'),
  )
  await eventually(() => handedOver.length === 2)
  const [first, second] = handedOver.map((socket) => socket.resume()) as [Socket, Socket]
  expect([first.timeout ?? 0, first.listenerCount('timeout')]).toEqual([0, 0])
  const [one] = clients
  one!.socket.end()
  await eventually(() => handedOver.some((socket) => socket.destroyed))
  const left = first.destroyed ? second : first
  expect(left.destroyed).toBe(false)
  await listener.destroy()
  expect(left.destroyed).toBe(true)
})

test('TCP keep-alive detects an HTTP/2 client that has vanished (X3)', async () => {
  const keptAlive = vi.spyOn(Socket.prototype, 'setKeepAlive')
  onTestFinished(() => keptAlive.mockRestore())
  const { handedOver, port } = await serve(IDLE_HANDLER)
  new RawClient(port).send('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0')
  await eventually(() => handedOver.length === 1)
  expect(keptAlive).toHaveBeenCalledWith(true, 60_000)
})

test('a slow probe does not count as an idle connection', async () => {
  const { server } = await serve(IDLE_HANDLER, { healthTimeoutMs: 250_000 })
  expect(server.timeout).toBe(500_000)
})

test('a message within the size limit is accepted even if its JSON is longer and arrives in parts', async () => {
  const lengths: number[] = []
  const { port } = await serve((call) => ({
    ...IDLE_HANDLER(call),
    message(bytes) {
      lengths.push(bytes.length)
      call.end(OK)
    },
  }))
  const body = JSON.stringify({ key: Buffer.alloc(900).toString('base64') })
  const head = `POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`
  const client = new RawClient(port).send(head + body.slice(0, 1100))
  await send(port, 'GET', '/version')
  expect(await client.send(body.slice(1100)).untilReceived(/\{\}$/)).toContain('200 OK')
  expect(lengths).toEqual([903])
})

test('a JSON watch pauses for a client that does not read, and receives gRPC metadata', async () => {
  let call: Call | undefined
  let [isPaused, ends] = [false, 0]
  const { port } = await serve((begun) => {
    call = begun
    return {
      ...IDLE_HANDLER(begun),
      message() {
        while (!isPaused) isPaused = !begun.send(new Uint8Array(5))
      },
      ready: () => begun.end(OK),
      closed: () => {
        ends++
      },
    }
  })
  const keptAlive = vi.spyOn(Socket.prototype, 'setKeepAlive')
  onTestFinished(() => keptAlive.mockRestore())
  const client = new RawClient(port)
  client.socket.pause()
  const head = 'POST /v3/watch HTTP/1.1\r\nHost: a\r\nGrpc-Metadata-HasLeader: true\r\n'
  client.send(`${head}Content-Length: 2\r\n\r\n{}`)
  await eventually(() => isPaused)
  expect(call!.header('hasleader')).toBe('true')
  // TCP keep-alive detects a client that has vanished.
  expect(keptAlive).toHaveBeenCalledWith(true, 60_000)
  client.socket.resume()
  expect(await client.untilReceived(/\r\n0\r\n\r\n$/)).toContain('{"result":{}}\n')
  client.socket.destroy()
  await eventually(() => ends === 1)
  expect(call!.send(new Uint8Array(5))).toBe(true)
})

test('a client has the same time to read a large response as a small one', async () => {
  const { server, port } = await serve((call) => ({
    ...IDLE_HANDLER(call),
    message: () => void call.sendPiece!(new Uint8Array(5)),
  }))
  let socket: Socket | undefined
  server.on('request', (request) => (socket = request.socket))
  const client = new RawClient(port)
  client.send('POST /v3/kv/range HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}')
  await client.untilReceived(/200 OK/)
  expect(socket!.timeout).toBe(60_000)
})

test('allowed hosts match in any spelling, and CORS responses vary by origin', async () => {
  const pages = new Pages({
    ...PAGES,
    corsOrigins: ['http://page.example'],
    hostWhitelist: ['db.example', '::1'],
  })
  const refused = [
    'DB.Example',
    'db.example:2379',
    '[::1]:2379',
    '[::1]',
    'db.example.evil',
    '',
  ].filter((host) => pages.refusalOfHost({ host }) !== undefined)
  expect(refused).toEqual(['db.example.evil', ''])
  expect(pages.refusalOfHost({})?.status).toBe(421)
  expect(pages.fieldsFor({ origin: 'http://page.example' })).toMatchObject({ vary: 'Origin' })
  expect(pages.fieldsFor({ origin: 'http://other.example' })).toEqual({})
})
