// Which member a program asks after the last one has refused, hung or gone, and what it is told of the call that met this.

import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import {
  type AddressInfo,
  createServer as createTcpServer,
  type Server,
  type Socket,
} from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { Reply, SendOptions } from '../../../member/src/client/channel.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { eventually } from '../../support/eventually.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

async function urlOf(server: Server): Promise<string> {
  const sockets: Socket[] = []
  server.on('connection', (socket: Socket) => sockets.push(socket.on('error', () => undefined)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Ends a call with the code that its path names, and with its own name. A call of /wait is kept in `waiting`. */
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

test('a verdict keeps the member; "unavailable" leads to the next, once for all calls that met it', async () => {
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

test('a call under way stays at a member that others have left, and gets its whole answer', async () => {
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
  'a member that has a request and %s is left, and the request may have happened (promise 4)',
  async (what) => {
    const waiting: ServerHttp2Stream[] = []
    const { call, timers, whoAnswers } = channelTo([await member('a', waiting), await member('b')])
    await whoAnswers()
    const reply = call('/wait', what === 'is late' ? { timeoutMs: 1000 } : {})
    await eventually(() => waiting.length === 1)
    if (what === 'hangs up') waiting[0]!.session!.destroy()
    // Two pings fall due before the answer to the first can come.
    else timers.advance(what === 'is late' ? 1500 : 4000)
    const { status, isUnsent } = await reply
    expect([status.code, status.isUndone, isUnsent]).toEqual([14, undefined, undefined])
    expect(await whoAnswers()).toBe('b')
  },
)

test('a member that answers its pings is kept, and a call that is given up ends there too', async () => {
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

test('a member that never says a word has seen no request, and is left', async () => {
  const { call, timers, whoAnswers } = channelTo([
    await urlOf(createTcpServer()),
    await member('b'),
  ])
  const reply = call('/5')
  timers.advance(2000)
  expect([(await reply).isUnsent, await whoAnswers()]).toEqual([true, 'b'])
})

const stranger = (): Promise<string> =>
  urlOf(createTcpServer((socket) => socket.resume().end('HTTP/1.1 400 Bad Request\r\n\r\n')))

const verdictsOf = async (endpoints: readonly string[]): Promise<boolean[]> => {
  const { call } = channelTo(endpoints)
  const verdicts: boolean[] = []
  for (let i = 0; i < 3; i++) verdicts.push((await call('/14')).status.isLasting === true)
  return verdicts
}

test('an address that leads elsewhere is given up only if all do, and none has ever worked', async () => {
  expect(await verdictsOf([await stranger(), await stranger()])).toEqual([false, true, true])
  expect(await verdictsOf([await stranger(), await member('b')])).toEqual([false, false, false])
})
