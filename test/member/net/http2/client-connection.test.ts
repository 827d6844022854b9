// Tests our HTTP/2 client against the server of Node.js, and against frames that are written here.

import { Buffer } from 'node:buffer'
import { once } from 'node:events'
import { constants, createServer, type ServerHttp2Stream, type ServerOptions } from 'node:http2'
import { type AddressInfo, connect } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { ClientConnection } from '../../../../member/src/net/http2/client-connection.ts'
import { Failure } from '../../../../member/src/net/http2/failure.ts'
import { FrameReader } from '../../../../member/src/net/http2/frame-reader.ts'
import * as h2 from '../../../../member/src/net/http2/frames.ts'
import type { Field } from '../../../../member/src/net/http2/hpack.ts'
import { eventually } from '../../../support/eventually.ts'

const WINDOW_BYTES = 64 * 1024

function clientOn(socket: Duplex, limits: { readonly requestsMax?: number } = {}) {
  const closed = Promise.withResolvers<void>()
  const client = new ClientConnection(socket, {
    ...limits,
    streamWindowBytes: WINDOW_BYTES,
    endOfTurn: setImmediate,
    onOpen() {},
    onGoAway() {},
    onClose: closed.resolve,
  })
  onTestFinished(() => client.destroy())
  const post = (body: Uint8Array = Buffer.of(1), more: readonly Field[] = []) => {
    const headers: Record<string, string> = {}
    const chunks: Uint8Array[] = []
    const { promise: isRefused, resolve } = Promise.withResolvers<boolean>()
    const stream = client.request(
      [[':method', 'POST'], [':scheme', 'http'], [':authority', 'a'], [':path', '/'], ...more],
      {
        headers: (fields) => void Object.assign(headers, Object.fromEntries(fields)),
        data: (bytes) => void chunks.push(bytes),
        closed: resolve,
      },
    )
    stream.write(body, true)
    return { stream, headers, isRefused, body: () => Buffer.concat(chunks) }
  }
  return { client, post, closed: closed.promise }
}

/** The server returns each request's body, and its header `tag`. */
async function echoing(options: ServerOptions = {}) {
  const streams: ServerHttp2Stream[] = []
  const server = createServer(options).on('stream', (stream: ServerHttp2Stream, { tag = '' }) => {
    streams.push(stream.on('error', () => undefined))
    stream.respond({ tag })
    stream.pipe(stream)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return { streams, socket: connect((server.address() as AddressInfo).port, '127.0.0.1') }
}

function frame(type: number, flags: number, stream: number, payload = Buffer.alloc(0)): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, stream)
  head.writeUIntBE(payload.length, 0, 3)
  return Buffer.concat([head, payload])
}

/** `opened` lists, for each write with requests, the IDs of their streams. */
function scripted() {
  const opened: number[][] = []
  let ids: number[] = []
  const frames = new FrameReader((type, _flags, id) => {
    if (type === h2.HEADERS) ids.push(id)
  })
  const writev = (chunks: readonly { chunk: Buffer }[], done: () => void): void => {
    for (const { chunk } of chunks) frames.push(chunk)
    if (ids.length > 0) opened.push(ids)
    ids = []
    done()
  }
  const socket = new Duplex({ read() {}, writev })
  const receive = async (...sent: readonly Buffer[]): Promise<void> => {
    socket.push(Buffer.concat(sent))
    await nextTurn()
    await nextTurn()
  }
  return { ...clientOn(socket), socket, opened, receive }
}

const SETTINGS = frame(h2.SETTINGS, 0, 0)
const ONE_STREAM = frame(h2.SETTINGS, 0, 0, Buffer.of(0, h2.SETTING.streamsMax, 0, 0, 0, 1))
const responseTo = (id: number): Buffer =>
  frame(h2.HEADERS, h2.END_HEADERS | h2.END_STREAM, id, Buffer.of(0x88))

test.each<[string, ServerOptions]>([
  ['its defaults', {}],
  ['padding', { paddingStrategy: constants.PADDING_STRATEGY_CALLBACK }],
  ['three streams at a time', { settings: { maxConcurrentStreams: 3 } }],
  ['small windows', { settings: { initialWindowSize: 3000 } }],
  ['a small header table', { settings: { headerTableSize: 200 } }],
  ['no header table', { settings: { headerTableSize: 0 } }],
])(
  'concurrent requests get their own headers and bodies from a server with %s',
  async (_, options) => {
    const { post } = clientOn((await echoing(options)).socket)
    const sent = Array.from({ length: 300 }, (_unused, i) => ({
      body: Buffer.alloc(i % 100 === 0 ? 300_000 : i, `${i},`),
      // Tags repeat both before and after the table has evicted them, and one spans several frames.
      tag: i === 7 ? '~'.repeat(20_000) : `tag ${i % 2 === 0 ? i % 10 : i % 250}`,
    }))
    const calls = sent.map(({ body, tag }) => post(body, [['tag', tag]]))
    await Promise.all(calls.map(({ isRefused }) => isRefused))
    expect(calls.map(({ headers }) => headers['tag'])).toEqual(sent.map(({ tag }) => tag))
    expect(calls.findIndex((call, i) => !call.body().equals(sent[i]!.body))).toBe(-1)
  },
)

test('a paused reader holds up only its own response, and then gets all of it before the end', async () => {
  const { socket, streams } = await echoing()
  const { post } = clientOn(socket)
  const bodies = [Buffer.alloc(8 * WINDOW_BYTES, 'long'), Buffer.from('short')]
  const paused = bodies.map((body) => post(body))
  for (const { stream } of paused) stream.pause()
  const other = post(bodies[0])
  await other.isRefused
  await eventually(() => paused[0]!.stream.receiveWindow === 0 && paused[1]!.stream.isClosed)
  expect([other.body().length, streams[0]!.closed]).toEqual([bodies[0]!.length, false])
  expect(paused.map(({ body }) => body().length)).toEqual([0, 0])
  for (const [i, { stream, isRefused, body }] of paused.entries()) {
    stream.resume()
    await isRefused
    expect(body().equals(bodies[i]!)).toBe(true)
  }
})

test('a connection that has used up its stream IDs finishes its requests and closes', async () => {
  const { client, post, closed } = clientOn((await echoing()).socket, { requestsMax: 2 })
  const first = post(Buffer.from('a'))
  expect(client.isUsable).toBe(true)
  const last = post(Buffer.from('b'))
  expect(client.isUsable).toBe(false)
  await closed
  expect(`${first.body().toString()}${last.body().toString()}`).toBe('ab')
})

test('the requests of one turn leave in one write, without those that were cancelled', async () => {
  const { post, opened, receive } = scripted()
  await receive(SETTINGS)
  post()
  post().stream.cancel()
  for (let i = 0; i < 20; i++) await Promise.resolve()
  post()
  await nextTurn()
  post()
  await nextTurn()
  expect(opened).toEqual([[1, 3], [5]])
})

test('GOAWAY refuses only the requests after its last stream (guarantee 4)', async () => {
  const { post, receive, socket } = scripted()
  const calls = [post(), post(), post()]
  await receive(SETTINGS)
  await receive(frame(h2.GOAWAY, 0, 0, Buffer.of(0, 0, 0, 3, 0, 0, 0, 0)), responseTo(1))
  socket.destroy()
  expect(await Promise.all(calls.map(({ isRefused }) => isRefused))).toEqual([false, false, true])
  expect(calls.map(({ headers }) => headers[':status'])).toEqual(['200', undefined, undefined])
})

test('after a reset or a lost connection, a request counts as refused only if it certainly was (guarantee 4)', async () => {
  const { post, receive, socket, opened } = scripted()
  const calls = [post(), post(), post(), post()]
  await receive(ONE_STREAM)
  await receive(frame(h2.RST_STREAM, 0, 1, Buffer.of(0, 0, 0, h2.REFUSED_STREAM)))
  await receive(frame(h2.RST_STREAM, 0, 3, Buffer.of(0, 0, 0, h2.INTERNAL_ERROR)))
  socket.destroy()
  const refusals = await Promise.all(calls.map(({ isRefused }) => isRefused))
  expect([opened.flat(), refusals]).toEqual([
    [1, 3, 5],
    [true, false, false, true],
  ])
})

const fullFrame = frame(h2.DATA, 0, 1, Buffer.alloc(h2.PAYLOAD_BYTES))
const emptyParts = Array.from({ length: 3000 }, () => frame(h2.CONTINUATION, 0, 1))

test.each<[string, readonly Buffer[]]>([
  ['more data than the window allows', Array.from({ length: 5 }, () => fullFrame)],
  ['headers without an end', [frame(h2.HEADERS, 0, 1), ...emptyParts]],
  ['an unknown header index', [frame(h2.HEADERS, h2.END_HEADERS, 1, Buffer.of(0xfe))]],
  ['a truncated frame', [frame(h2.RST_STREAM, 0, 1, Buffer.of(0))]],
])('a server that sends %s loses the connection', async (_, frames) => {
  const { client, post, receive } = scripted()
  const { stream, isRefused } = post()
  stream.pause()
  await receive(SETTINGS)
  await receive(...frames)
  expect(client.error).toBeInstanceOf(Failure)
  expect(await isRefused).toBe(false)
})
