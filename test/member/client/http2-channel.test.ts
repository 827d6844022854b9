// Tests which member a client uses after the last one has refused, hung or failed, and how the
// affected call ends.

import dns from 'node:dns'
import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import {
  type AddressInfo,
  connect,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Reply, SendOptions } from '../../../member/src/client/channel.ts'
import { errorOf, isRetryable } from '../../../member/src/client/failures.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import type { Status } from '../../../member/src/net/grpc/status.ts'
import { eventually } from '../../support/eventually.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

async function urlOf(server: Server, host = '127.0.0.1', port = 0): Promise<string> {
  const sockets: Socket[] = []
  server.on('connection', (socket: Socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(port, host), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `http://${host}:${(server.address() as AddressInfo).port}`
}

/**
 * Starts a server that ends each call with the code in its path and with its own name. A call of
 * /wait is kept in `waiting`.
 */
async function member(name: string, waiting: ServerHttp2Stream[] = []): Promise<string> {
  const server = createServer().on('stream', (stream: ServerHttp2Stream, headers) => {
    stream.on('error', () => undefined).resume()
    const code = headers[':path']!.slice(1)
    if (code === 'wait') waiting.push(stream)
    else stream.respond({ 'grpc-status': code, 'grpc-message': name }, { endStream: true })
  })
  return urlOf(server)
}

function channelTo(endpoints: readonly string[]) {
  const timers = new ManualTimers()
  const channel = new Http2Channel({ endpoints, credentials: {}, timers, first: 0 })
  onTestFinished(() => channel.close())
  const call = (path: string, options: SendOptions = {}): Promise<Reply> =>
    channel.call(path, new Uint8Array(0), options)
  const whoAnswers = async (code = 5): Promise<string> => (await call(`/${code}`)).status.message
  return { channel, timers, call, whoAnswers }
}

test('a client stays after a refusal, and fails over once for all calls that get "unavailable"', async () => {
  const { channel, whoAnswers } = channelTo([
    await member('a'),
    await member('b'),
    await member('c'),
  ])
  const names: string[] = []
  for (let round = 0; round < 4; round++) {
    names.push(await whoAnswers(), ...(await Promise.all([14, 14, 14].map(whoAnswers))))
  }
  expect(names.join('')).toBe('aaaabbbbccccaaaa')
  await new Promise((ended) => channel.listen('/14', new Uint8Array(0), { message() {}, ended }))
  expect(await whoAnswers()).toBe('c')
})

test('a call in flight stays at its member after a failover, and gets its whole response', async () => {
  const waiting: ServerHttp2Stream[] = []
  const { call, whoAnswers } = channelTo([await member('a', waiting), await member('b')])
  const slow = call('/wait')
  expect([await whoAnswers(14), await whoAnswers()]).toEqual(['a', 'b'])
  const more = {
    'raftbase-undone': 'true',
    'raftbase-hint': '50%25',
    'raftbase-details': '{"a":1}',
  }
  waiting[0]!.respond({ 'grpc-status': '14', 'grpc-message': 'late', ...more }, { endStream: true })
  expect(await slow).toEqual({
    status: { code: 14, message: 'late', isUndone: true, hint: '50%', details: { a: 1 } },
  })
  expect(await whoAnswers()).toBe('b')
})

test.each(['is late', 'hangs up', 'answers no ping'])(
  'a client fails over when a member has a request and %s, and the outcome is unknown (guarantee 4)',
  async (what) => {
    const waiting: ServerHttp2Stream[] = []
    const { call, timers, whoAnswers } = channelTo([await member('a', waiting), await member('b')])
    await whoAnswers()
    const reply = call('/wait', what === 'is late' ? { timeoutMs: 1000 } : {})
    await eventually(() => waiting.length === 1)
    if (what === 'hangs up') waiting[0]!.session!.destroy()
    // Two pings fall due before the response to the first can arrive.
    else timers.advance(what === 'is late' ? 1500 : 4000)
    const { status, isUnsent } = await reply
    expect([status.code, status.isUndone, isUnsent]).toEqual([14, undefined, undefined])
    expect(await whoAnswers()).toBe('b')
  },
)

test('a client keeps a member that responds to pings, and a cancelled call ends there too', async () => {
  const waiting: ServerHttp2Stream[] = []
  const { channel, call, timers, whoAnswers } = channelTo([await member('a', waiting)])
  const aborter = new AbortController()
  const reply = call('/wait', { signal: aborter.signal, timeoutMs: 60_000 })
  for (let i = 0; i < 5; i++) {
    for (let trips = 0; trips < 2; trips++) await whoAnswers()
    timers.advance(2000)
  }
  await whoAnswers()
  expect(waiting[0]!.closed).toBe(false)
  aborter.abort()
  await reply
  channel.close()
  await eventually(() => waiting[0]!.closed && timers.count === 0)
})

test('a client fails over from a member that never responds, and counts the request as unsent', async () => {
  const { call, timers, whoAnswers } = channelTo([
    await urlOf(createTcpServer()),
    await member('b'),
  ])
  const reply = call('/5')
  timers.advance(2000)
  expect([(await reply).isUnsent, await whoAnswers()]).toEqual([true, 'b'])
})

test('a request that counts as unsent has not reached a member whose responses are delayed (guarantee 4)', async () => {
  const [arrived, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let requests = 0
  const server = createServer().on('stream', () => requests++)
  server.on('session', (session) => {
    session.on('error', () => undefined).on('close', closed.resolve)
    session.on('remoteSettings', () => arrived.resolve())
  })
  const port = Number(new URL(await urlOf(server)).port)
  const oneWay = createTcpServer((socket) => {
    socket.pipe(connect(port, '127.0.0.1').on('error', () => undefined)).resume()
  })
  const { call, timers } = channelTo([await urlOf(oneWay)])
  const reply = call('/write')
  await arrived.promise
  timers.advance(2000)
  await closed.promise
  expect([(await reply).isUnsent, requests]).toEqual([true, 0])
})

const stranger = (): Promise<string> =>
  urlOf(createTcpServer((socket) => socket.resume().end('HTTP/1.1 400 Bad Request\r\n\r\n')))

const permanenceOf = async (endpoints: readonly string[]): Promise<boolean[]> => {
  const { call } = channelTo(endpoints)
  const results: boolean[] = []
  for (let i = 0; i < 3; i++) results.push((await call('/14')).status.isLasting === true)
  return results
}

test('a client gives up only if no endpoint is a member and none has ever worked', async () => {
  expect(await permanenceOf([await stranger(), await stranger()])).toEqual([false, true, true])
  expect(await permanenceOf([await stranger(), await member('b')])).toEqual([false, false, false])
})

test('a stream that the client can still write to ends when the member ends it', async () => {
  const waiting: ServerHttp2Stream[] = []
  const { channel } = channelTo([await member('a', waiting)])
  const endings: string[] = []
  const ended = ({ message }: Status): void => void endings.push(message)
  for (const path of ['/5', '/wait']) {
    channel.listen(path, new Uint8Array(0), { opened() {}, message() {}, ended })
  }
  await eventually(() => waiting.length === 1)
  const stream = waiting[0]!
  stream.respond({}, { waitForTrailers: true })
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 5, 'grpc-message': 'b' }))
  stream.end()
  await expect.poll(() => endings).toEqual(['a', 'b'])
})

test('closing a client also ends the streams at a member that it has left', async () => {
  const { channel, timers, whoAnswers } = channelTo([await member('a'), await member('b')])
  const endings: Status[] = []
  channel.listen('/wait', new Uint8Array(0), { message() {}, ended: (one) => endings.push(one) })
  expect([await whoAnswers(14), await whoAnswers()]).toEqual(['a', 'b'])
  channel.close()
  await expect.poll(() => [endings.length, timers.count]).toEqual([1, 0])
})

test('a silent member does not hide that another one has reported a missing leader', async () => {
  const silent = createTcpServer()
  const url = await urlOf(silent)
  const { timers, call, whoAnswers } = channelTo([await member('etcdserver: no leader'), url])
  await whoAnswers(14)
  const reply = call('/5')
  await once(silent, 'connection')
  timers.advance(2000)
  expect((await reply).status).toMatchObject({
    message: `the members have no leader: a majority has to be up and connected (${url} cannot be used: nobody answers)`,
    details: { reason: 'noLeader' },
  })
})

test.each([
  [200, 'OUTCOME_UNKNOWN'],
  [401, 'UNAUTHENTICATED'],
  [403, 'PERMISSION_DENIED'],
  [413, 'REQUEST_TOO_LARGE'],
  [502, 'OUTCOME_UNKNOWN'],
])("a proxy's page with status %i is %s, and the client fails over", async (httpStatus, code) => {
  const proxy = createServer((_, response) => {
    response.writeHead(httpStatus, { 'content-type': 'text/html' }).end('<h1>Sorry</h1>')
  })
  const { call, whoAnswers } = channelTo([await urlOf(proxy), await member('b')])
  const message = expect.stringContaining(`HTTP ${httpStatus}`)
  const error = errorOf(await call('/write'))
  expect(error).toMatchObject({ code, message, details: { httpStatus } })
  expect([isRetryable(error, true), isRetryable(error, false)]).toEqual([
    httpStatus !== 413,
    [401, 403].includes(httpStatus),
  ])
  expect(await whoAnswers()).toBe('b')
})

test('a client takes the next address of a name when the first one accepts and is silent', async () => {
  const { port } = new URL(await member('b'))
  const frozen = createTcpServer()
  await urlOf(frozen, '127.0.0.2', Number(port))
  const found = ['127.0.0.2', '127.0.0.1'].map((address) => ({ address, family: 4 }))
  const lookup = (_host: string, _options: object, done: () => void): void =>
    process.nextTick(done, null, found)
  using _ = vi.spyOn(dns, 'lookup').mockImplementation(lookup as never)
  const { call, timers, whoAnswers } = channelTo([`http://members.test:${port}`])
  const reply = call('/5')
  await once(frozen, 'connection')
  timers.advance(2000)
  expect([(await reply).isUnsent, await whoAnswers()]).toEqual([true, 'b'])
})
