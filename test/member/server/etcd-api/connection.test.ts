// Tests HTTP/2 clients that stall, declare too large a length or stay idle. Each is cut off in time
// without affecting the others.

import { once } from 'node:events'
import type { ClientHttp2Session } from 'node:http2'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { gzipSync } from 'node:zlib'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Accept, CallHandler } from '../../../../member/src/net/grpc/connection.ts'
import { OwnConnection } from '../../../../member/src/net/grpc/own-http2.ts'
import { systemTimers } from '../../../../lib/clock.ts'
import { GzipScheduler } from '../../../../member/src/net/grpc/gzip-reader.ts'
import { NodeConnection } from '../../../../member/src/net/grpc/node-http2.ts'
import { prefixed, trailersOf } from '../../../../member/src/net/grpc/on-the-wire.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { OK, status } from '../../../../member/src/net/grpc/status.ts'
import { HeaderReader, encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import { GrpcClient } from '../../../system/etcd-api/support/grpc-client.ts'
import {
  DATA,
  END_HEADERS,
  END_STREAM,
  frame,
  FrameClient,
  HEADERS,
  PREFACE,
  REQUEST,
  RESET,
  uint32,
} from '../../../support/http2-frames.ts'

const PATH = '/test/Call'
/** The timeout allows for a busy machine. */
const limits = {
  messageBytesMax: 1000,
  budget: new ByteBudget(),
  callsMax: 4,
  headerBytesMax: 8192,
  gzip: new GzipScheduler(systemTimers),
  idleChecksMax: 2,
}

const UNUSED = { log: { error() {}, debug() {} } }

/** Resolves when the server has read everything that was sent before. */
function settled(session: ClientHttp2Session): Promise<void> {
  return new Promise((resolve) => void session.ping(() => resolve()))
}

type Connection = Pick<NodeConnection, 'check' | 'close'>
type Options = Omit<ConstructorParameters<typeof NodeConnection>[1], 'log' | 'onClose'> & {
  readonly onClose: () => void
}

/** The HTTP/2 implementation of Node.js, and our own. */
const KINDS: readonly (readonly [string, (socket: Socket, options: Options) => Connection])[] = [
  ['Node.js', (socket, options) => new NodeConnection(socket, { ...UNUSED, ...options })],
  ['raftbase', (socket, options) => new OwnConnection(socket, { ...UNUSED, ...options })],
]

/** Echoes the request message. */
const echo: Accept = (call) => ({
  needsMessage: false,
  message(bytes) {
    call.end(OK, Buffer.concat([Buffer.alloc(5), bytes]))
  },
  halfClosed() {},
  ready() {},
  closed() {},
})

describe.each(KINDS)('on HTTP/2 of %s', (_, connect) => {
  /** Starts a server whose calls never end, unless `accept` ends them. */
  async function serve(accept?: Accept, changed: Partial<typeof limits> = {}) {
    const connections: Connection[] = []
    const messages: Uint8Array[] = []
    const endless = (): CallHandler => ({
      get needsMessage() {
        return messages.length === 0
      },
      message: (bytes) => void messages.push(bytes),
      halfClosed() {},
      ready() {},
      closed() {},
    })
    let ends = 0
    const server = createServer({ allowHalfOpen: false }, (socket) => {
      socket.on('error', () => undefined)
      connections.push(
        connect(socket, {
          accept: accept ?? endless,
          limits: { ...limits, ...changed },
          servePlain: (stream) => stream.respond({ ':status': 415 }, { endStream: true }),
          onClose: () => {
            ends++
          },
        }),
      )
    })
    await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
    onTestFinished(() => void server.close())
    const client = new GrpcClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    onTestFinished(() => client.close())
    await once(client.session, 'remoteSettings')
    return { client, messages, look: () => connections[0]!.check(), ends: () => ends }
  }

  test.each([
    ['says nothing', Buffer.alloc(0)],
    ['breaks off in a length', Buffer.from([0, 0, 0])],
    ['breaks off in a message', Buffer.from([0, 0, 0, 1, 0, 1])],
  ])('a call that %s times out at the second periodic check', async (_what, sent) => {
    const { client, messages, look } = await serve()
    const call = client.open(PATH)
    call.stream.write(sent)
    await settled(client.session)
    look()
    await settled(client.session)
    expect(call.ending).toBeUndefined()
    look()
    expect(await call.ended()).toEqual({
      code: 4,
      message: 'grpc: the request did not arrive in time',
    })
    expect(messages).toEqual([])
  })

  test('the timeout of a message starts at its own first byte, regardless of earlier messages', async () => {
    const { client, messages, look } = await serve()
    const call = client.open(PATH)
    for (let round = 1; round <= 3; round++) {
      call.stream.write(Buffer.from([0, 0, 0, 0, 2, 7]))
      await settled(client.session)
      look()
      call.stream.write(Buffer.of(8))
      await expect.poll(() => messages.length).toBe(round)
    }
    await settled(client.session)
    expect(call.ending).toBeUndefined()
  })

  test('partial messages share one budget, and release it however their calls end (X3, X5)', async () => {
    const budget = new ByteBudget(10_000)
    const { client, look } = await serve(echo, { budget, messageBytesMax: 9000, callsMax: 10 })
    const message = prefixed(Buffer.alloc(8000))
    let heldBytes = 0
    const hold = budget.hold.bind(budget)
    budget.hold = (before, now) => {
      heldBytes += now - before
      return hold(before, now)
    }
    const begin = () => {
      const call = client.open(PATH)
      call.stream.write(message.subarray(0, -1))
      return call
    }
    for (const how of ['whole', 'cancelled', 'late']) {
      const call = begin()
      await expect.poll(() => heldBytes).toBeGreaterThanOrEqual(message.length - 1)
      expect(await begin().ended()).toEqual({ code: 8, message: 'etcdserver: too many requests' })
      expect(await client.ask(PATH, Uint8Array.of(7))).toMatchObject({ code: 0 })
      expect(call.ending).toBeUndefined()
      if (how === 'whole') call.stream.write(message.subarray(-1))
      else if (how === 'cancelled') call.cancel()
      else for (let looks = 0; looks < 2; looks++) look()
      await expect.poll(() => heldBytes).toBe(0)
    }
  })

  test('a call that its client has aborted can still be ended', async () => {
    const closed = Promise.withResolvers<void>()
    let unfinished = 0
    const { client } = await serve((call) => ({
      ...echo(call),
      halfClosed() {
        unfinished++
        call.end(OK)
        unfinished--
      },
      closed: closed.resolve,
    }))
    const { stream } = client.open(PATH)
    await new Promise((resolve) => void stream.write(Buffer.alloc(2), resolve))
    await settled(client.session)
    stream.destroy()
    await closed.promise
    expect(unfinished).toBe(0)
  })

  test('a length that is too large is refused before the message arrives', async () => {
    const { client } = await serve()
    const call = client.open(PATH)
    call.stream.write(Buffer.from([0, 0xff, 0xff, 0xff, 0xff]))
    expect(await call.ended()).toEqual({
      code: 8,
      message: 'grpc: received message larger than max (4294967295 vs. 1000)',
    })
  })

  test('headers that are too long end their call, and no other', async () => {
    const { client, messages } = await serve()
    expect(client.session.remoteSettings.maxConcurrentStreams).toBe(limits.callsMax)
    const call = client.open(PATH)
    const long = client.open(PATH, { x: 'y'.repeat(limits.headerBytesMax) })
    expect(await long.ended()).toMatchObject({ code: -1 })
    call.send(Uint8Array.of(7))
    await expect.poll(() => messages.map((message) => [...message])).toEqual([[7]])
  })

  test('a connection without calls is closed after the maximum number of idle checks', async () => {
    const { client, look } = await serve()
    for (let looks = 0; looks < limits.idleChecksMax; looks++) look()
    await new Promise((resolve) => void setTimeout(resolve, 50))
    expect(client.session.closed).toBe(false)
    look()
    await once(client.session, 'close')
  })

  test('a client gets GOAWAY after more than a hundred pings without a call', async () => {
    const { client } = await serve(echo)
    const reasons: string[] = []
    client.session.on('goaway', (_code, _last, reason) => reasons.push(String(reason)))
    for (let i = 0; i < 100; i++) await settled(client.session)
    expect(reasons).toEqual([])
    await settled(client.session)
    await expect.poll(() => reasons[0]).toBe('too_many_pings')
  })

  test('pings keep a connection open, and each call resets the ping count', async () => {
    const { client, look, ends } = await serve(echo)
    for (let round = 0; round < 3; round++) {
      expect(await client.ask(PATH, Uint8Array.of(round))).toMatchObject({
        code: 0,
        bytes: Uint8Array.of(round),
      })
      const plain = client.session.request({ ':path': '/' })
      expect((await once(plain, 'response'))[0]).toMatchObject({ ':status': 415 })
      plain.close()
      for (let i = 0; i < 60; i++) await settled(client.session)
      for (let looks = 0; looks < limits.idleChecksMax; looks++) look()
    }
    await settled(client.session)
    expect(client.session.closed).toBe(false)
    // No state from its calls remains that would keep the connection open.
    for (let looks = 0; looks <= limits.idleChecksMax; looks++) look()
    await once(client.session, 'close')
    await expect.poll(ends).toBe(1)
  })

  test('a client that does not read causes backpressure, and gets the rest when it reads again', async () => {
    const size = 100_000
    let sent = 0
    let isPaused = false
    const { client } = await serve((call) => ({
      needsMessage: false,
      message() {
        while (sent < 1000 && !isPaused) {
          sent++
          isPaused = !call.send(new Uint8Array(5 + size))
        }
      },
      halfClosed() {},
      ready: () => call.end(status('aborted', '50 % – fertig\n')),
      closed() {},
    }))
    const call = client.open(PATH)
    call.stream.pause()
    call.send(new Uint8Array(1))
    await expect.poll(() => isPaused).toBe(true)
    expect(sent).toBeLessThan(100)
    call.stream.resume()
    expect(await call.ended()).toEqual({ code: 10, message: '50 % – fertig\n' })
    const received = (): number => call.received.reduce((sum, { length }) => sum + length, 0)
    await expect.poll(received).toBe(sent * size)
  })

  test('a gzip message arrives before the end of its request, unless it is too large or damaged', async () => {
    const heard: number[] = []
    const { client } = await serve((call) => ({
      needsMessage: false,
      message: ({ length }) => void heard.push(length),
      halfClosed: () => call.end(OK),
      ready() {},
      closed() {},
    }))
    const { messageBytesMax } = limits
    const largest = gzipSync(Buffer.alloc(messageBytesMax))
    const codes: number[] = []
    for (const bytes of [
      largest,
      gzipSync(Buffer.alloc(messageBytesMax + 1)),
      largest.subarray(0, -1),
    ]) {
      const call = client.open(PATH, { 'grpc-encoding': 'gzip' })
      call.stream.end(Buffer.concat([Buffer.of(1, 0, 0, bytes.length >> 8, bytes.length), bytes]))
      codes.push((await call.ended()).code)
    }
    expect([codes, heard]).toEqual([[0, 8, 13], [messageBytesMax]])
  })

  test('an unreadable message is refused, and the handler is notified once when a call ends', async () => {
    let closed = 0
    const { client } = await serve(() => ({
      needsMessage: false,
      message() {},
      halfClosed() {},
      ready() {},
      closed: () => {
        closed++
      },
    }))
    const compressed = client.open(PATH)
    compressed.stream.write(Buffer.from([1, 0, 0, 0, 1, 7]))
    expect(await compressed.ended()).toEqual({
      code: 12,
      message: 'grpc: a compressed message needs grpc-encoding: gzip',
    })
    compressed.halfClose()
    const left = client.open(PATH)
    await settled(client.session)
    left.cancel()
    await expect.poll(() => closed).toBe(2)
    client.open(PATH)
    await settled(client.session)
    client.close()
    await expect.poll(() => closed).toBe(3)
  })
})

test('a trailer tells raftbase clients that a request was definitely not applied', () => {
  const late = status('deadlineExceeded', 'late')
  expect(trailersOf(late)).toEqual({ 'grpc-status': '4', 'grpc-message': 'late' })
  expect(trailersOf({ ...late, isUndone: true })).toMatchObject({ 'raftbase-undone': 'true' })
})

test('the headers of a response to a cancelled call do not enter the HPACK table', async () => {
  const client = new FrameClient()
  const connection = new OwnConnection(client.server, {
    ...UNUSED,
    limits,
    onClose() {},
    servePlain() {},
    accept: (call) => ({
      needsMessage: false,
      message: () => void Promise.resolve().then(() => call.end(OK)),
      halfClosed() {},
      ready() {},
      closed() {},
    }),
  })
  const head = Buffer.concat([REQUEST, encodeLiterals([['content-type', 'application/grpc']])])
  const ask = (id: number) => [
    frame(HEADERS, END_HEADERS, id, head),
    frame(DATA, END_STREAM, id, Buffer.alloc(5)),
  ]
  await client.exchange(PREFACE)
  await client.exchange(Buffer.concat([...ask(1), frame(RESET, 0, 1, uint32(8))]))
  const reader = new HeaderReader()
  for (const id of [3, 5]) {
    const [answer] = await client.exchange(...ask(id))
    expect([answer?.stream, reader.read(answer!.payload, 1000)]).toEqual([
      id,
      [
        [':status', '200'],
        ['content-type', 'application/grpc'],
        ['grpc-accept-encoding', 'identity,gzip'],
        ['grpc-status', '0'],
      ],
    ])
  }
  connection.close()
})
