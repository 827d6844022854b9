// Tests the HTTP endpoints of the client URL: etcd's health checks, and a pointer to the REST API
// for all other paths. HTTP/2 connections are passed on unread.

import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { connect, type IncomingHttpHeaders } from 'node:http2'
import { type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createClientServer } from '../../../../member/src/server/client-url/client-listener.ts'
import { Pages } from '../../../../member/src/server/client-url/pages.ts'
import type {
  Accept,
  ServePlain,
  Call,
  CallHandler,
} from '../../../../member/src/net/grpc/connection.ts'
import { NodeConnection } from '../../../../member/src/net/grpc/node-http2.ts'
import { OwnConnection } from '../../../../member/src/net/grpc/own-http2.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { OK } from '../../../../member/src/net/grpc/status.ts'
import { encodeRangeResponse, newRangeResponse } from '../../../../member/src/wire/kv.gen.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { RawClient, send } from '../rest/support.ts'
import { listenOnLoopback } from '../../net/listener/support.ts'

function raise(message: string): never {
  throw new Error(message)
}

const NO_SERVICE: Accept = () => raise('nothing here asks a service')

async function serve(
  accept: Accept = NO_SERVICE,
  changed: Partial<Parameters<typeof createClientServer>[0]> = {},
) {
  const node = new MemoryMemberNode()
  const errors: unknown[] = []
  const handedOver: Socket[] = []
  const service = createClientServer({
    hasGateway: true,
    node,
    grpc: {
      serve: (socket) => void handedOver.push(socket as Socket),
      accept,
      messageBytesMax: 1000,
      budget: new ByteBudget(),
      isAuthEnabled: false,
    },
    pages: new Pages({ corsOrigins: [], hostWhitelist: ['*'], advertiseClientUrls: [] }),
    metrics: { render: async () => 'a_total 1\n' },
    variables: () => ({ cmdline: ['raftbase'] }),
    log: { error: ({ err }: { err: unknown }) => void errors.push(err) } as never,
    apiUrls: ['http://10.0.0.7:8080'],
    healthTimeoutMs: 50,
    ...changed,
  })
  const { port } = await listenOnLoopback(service)
  const ask = async (path: string, method = 'GET') => {
    const { status, body } = await send(port, method, path)
    return [status, body.toString()]
  }
  return { node, ask, errors, handedOver, port, server: service.http }
}

test('/health responds as in etcd', async () => {
  const { node, ask } = await serve()
  expect(await ask('/health')).toEqual([200, '{"health":"true","reason":""}'])
  node.leader = undefined
  expect(await ask('/health')).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}\n'])
  expect((await ask('/health?serializable=true'))[0]).toBe(200)
  // Only a serializable read succeeds without a majority.
  expect(node.asked.at(-1)).toBe('get serializable')
  expect(await ask('/health', 'POST')).toEqual([405, 'Method Not Allowed\n'])
})

test('the redirect of an unnormalized path never leads to another host', async () => {
  const { port } = await serve()
  const { status, headers } = await send(port, 'GET', '//\\other.example')
  expect([status, headers['location']]).toEqual([307, '/%5Cother.example'])
})

test('before anything is committed the version of the cluster is not decided', async () => {
  const { node, ask } = await serve()
  vi.spyOn(node, 'status').mockReturnValue({ ...node.status(), applied: 0 })
  const versions = '{"etcdserver":"3.7.0","etcdcluster":"not_decided","storage":"unknown"}'
  expect(await ask('/version')).toEqual([200, versions])
})

test('a learner with corrupt data is live but not ready', async () => {
  const { node, ask } = await serve()
  const status = { ...node.status(), role: 'learner', alarms: ['CORRUPT'] } as const
  vi.spyOn(node, 'status').mockReturnValue(status)
  expect(await ask('/livez')).toEqual([200, 'ok\n'])
  expect(await ask('/readyz')).toEqual([
    503,
    `[-]data_corruption failed: alarm activated: CORRUPT
[+]serializable_read ok
[+]linearizable_read ok
[-]non_learner failed: not supported for learner

`,
  ])
  expect(await ask('/health')).toEqual([503, '{"health":"false","reason":"ALARM CORRUPT"}\n'])
})

test('a probe fails if its read times out', async () => {
  const { node, ask } = await serve()
  node.mode = 'stuck'
  const failure = 'etcdserver: request timed out'
  expect(await ask('/health')).toEqual([
    503,
    `{"health":"false","reason":"RANGE ERROR:${failure}"}\n`,
  ])
  expect(await ask('/readyz/linearizable_read')).toEqual([
    503,
    `[-]linearizable_read failed: ${failure}\n\n`,
  ])
})

test.each([
  ['says nothing', ''],
  ['begins with half of the preface of HTTP/2', 'PRI'],
  ['never ends its headers', 'GET /health HTTP/1.1\r\nHost: a\r\nX: '],
  ['never ends its body', 'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{'],
])('a client that %s is cut off, however steadily it trickles data', async (_, opening) => {
  const handler = { needsMessage: true, message() {}, halfClosed() {}, ready() {}, closed() {} }
  const { port, errors } = await serve(() => handler, { requestTimeoutMs: 200 })
  const client = new RawClient(port).send(opening)
  const dribble = setInterval(() => {
    if (opening.length > 3) client.send('a')
  }, 50)
  await client.untilClosed()
  clearInterval(dribble)
  expect(errors).toEqual([])
})

test.each([
  [
    'a head that is longer than 32 KiB',
    `GET /health HTTP/1.1\r\nX: ${'a'.repeat(33_000)}\r\n\r\n`,
    431,
  ],
  [
    'a length that is none',
    'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n',
    400,
  ],
  ['no HTTP at all', 'hello\r\n\r\n', 400],
])('%s is refused, and the connection is closed', async (_, text, status) => {
  const { port } = await serve()
  expect(await new RawClient(port).send(text).untilClosed()).toContain(`HTTP/1.1 ${status} `)
})

test('endless JSON is refused before it exceeds the memory limit of a request', async () => {
  const handler = { needsMessage: true, message() {}, halfClosed() {}, ready() {}, closed() {} }
  const { port } = await serve(() => handler)
  const head = 'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n'
  const client = new RawClient(port).send(`${head}7d2\r\n{"key":"${'a'.repeat(1994)}\r\n`)
  expect(await client.untilReceived(/bytes of JSON/)).toContain('HTTP/1.1 429 ')
})

/** Sends a POST as a browser does for a page at b.c. */
function postFromPage(port: number): Promise<string> {
  const head =
    'POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nOrigin: http://b.c\r\nContent-Length: 0\r\n\r\n'
  return new RawClient(port).send(head).untilReceived(/\r\n\r\n/)
}

test('a cross-origin request is refused unless CORS allows its origin, which may then write', async () => {
  const { port: closed } = await serve()
  const pages = new Pages({ corsOrigins: ['*'], hostWhitelist: ['*'], advertiseClientUrls: [] })
  const { port: open } = await serve((call) => raise(call.path), { pages })
  expect(await postFromPage(closed)).toMatch(/^HTTP\/1.1 403 /)
  // The request reaches the service, which is a stub that throws.
  const answer = await postFromPage(open)
  expect(answer).toMatch(/^HTTP\/1.1 500 /)
  expect(answer.toLowerCase()).toContain('access-control-allow-origin: *')
})

test('every other path gets a 404 that points to the REST API', async () => {
  const { ask, errors } = await serve()
  const problem = expect.stringContaining('http://10.0.0.7:8080')
  for (const path of ['/etcdserverpb.KV/Range', '/v2/keys/a', '/v3alpha/kv/range']) {
    expect(await ask(path, 'POST')).toEqual([404, problem])
  }
  for (const path of ['/', '/\\', '/%', '/v1/kv/a', '/cluster/nodes']) {
    expect(await ask(path)).toEqual([404, problem])
  }
  expect(errors).toEqual([])
})

test('/version reports the etcd version that the API is compatible with', async () => {
  const { ask } = await serve()
  const versions = '{"etcdserver":"3.7.0","etcdcluster":"3.7.0","storage":"3.7.0"}'
  expect(await ask('/version')).toEqual([200, versions])
  expect(await ask('/version', 'POST')).toEqual([405, 'Method Not Allowed\n'])
})

test('the JSON gateway refuses unknown paths and methods as etcd does', async () => {
  const { ask } = await serve()
  expect(await ask('/v3/kv/nothing', 'POST')).toEqual([404, '{"code":5,"message":"Not Found"}'])
  expect(await ask('/v3/kv/range')).toEqual([501, '{"code":12,"message":"Method Not Allowed"}'])
})

test('a bug in a JSON gateway handler returns 500 and is logged', async () => {
  const { ask, errors } = await serve()
  expect((await ask('/v3/kv/range', 'POST'))[0]).toBe(500)
  expect(errors).toHaveLength(1)
})

test('a bug in /health returns 500 and is logged', async () => {
  const { node, ask, errors } = await serve()
  node.mode = 'broken'
  expect((await ask('/health'))[0]).toBe(500)
  expect(errors).toHaveLength(1)
})

test('an HTTP/2 connection is passed on with its preface still unread', async () => {
  const { port, handedOver } = await serve()
  const preface = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'
  const client = new RawClient(port).send(preface.slice(0, 2))
  await new Promise((resolve) => setTimeout(resolve, 20))
  expect(handedOver).toEqual([])
  client.send(preface.slice(2))
  await expect.poll(() => handedOver).toHaveLength(1)
  const [socket] = handedOver
  let heard = ''
  socket!.on('data', (chunk: Buffer) => (heard += chunk.toString()))
  await expect.poll(() => heard).toBe(preface)
  socket!.destroy()
  await client.untilClosed()
})

test.each([
  ['/v3/kv/range', 'an unread unary response times out', 60_000],
  ['/v3/watch', 'a watch has no idle timeout', 0],
])('%s: %s', async (path, _, timeoutMs) => {
  const handler = { needsMessage: false, halfClosed() {}, ready() {}, closed() {} }
  // This is larger than all the buffers between the server and the client.
  const value = new Uint8Array(32 * 1024 * 1024)
  const kv = { key: value.subarray(0, 1), value, lease: 0n }
  const kvs = [{ ...kv, createRevision: 1, modRevision: 1, version: 1 }]
  const large = Buffer.concat([new Uint8Array(5), encodeRangeResponse(newRangeResponse({ kvs }))])
  const { server, port } = await serve(
    (call): CallHandler => ({
      ...handler,
      message: () => (timeoutMs === 0 ? call.send(new Uint8Array(5)) : call.end(OK, large)),
    }),
  )
  const answered = new Promise<ServerResponse>((resolve) => {
    server.on('request', (_request, response) => resolve(response))
  })
  const client = new RawClient(port)
  client.socket.pause()
  client.send(`POST ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}`)
  const response = await answered
  await expect.poll(() => response.headersSent).toBe(true)
  expect(response.writableFinished).toBe(false)
  expect(response.socket?.timeout ?? 0).toBe(timeoutMs)
  client.socket.destroy()
})

/** Completes Put calls, and then throws for every call. */
const faulty: Accept = (call) => {
  if (call.path.endsWith('Put')) call.end(OK)
  return raise('a bug')
}

type Kind = typeof NodeConnection | typeof OwnConnection

async function overHttp2(
  Connection: Kind,
  accept: Accept,
  requestTimeoutMs = 10_000,
  changed = {},
) {
  const serveHttp2 = (socket: Duplex, servePlain: ServePlain): void => {
    const limits = {
      messageBytesMax: 1000,
      budget: new ByteBudget(),
      isAuthEnabled: false,
      callsMax: 4,
      headerBytesMax: 8192,
      idleChecksMax: 2,
    }
    const log = { error() {}, debug() {} }
    // The server responds as it would after a TLS handshake.
    Object.assign(socket, { encrypted: true })
    // oxlint-disable-next-line typescript/no-meaningless-void-operator -- The object registers itself.
    void new Connection(socket, { accept, servePlain, limits, log, onClose() {} })
  }
  const grpc = {
    serve: serveHttp2,
    accept,
    messageBytesMax: 1000,
    budget: new ByteBudget(),
    isAuthEnabled: false,
  }
  const { port, errors } = await serve(accept, { grpc, requestTimeoutMs, ...changed })
  const session = connect(`http://127.0.0.1:${port}`)
  onTestFinished(() => session.destroy())
  return { session, errors }
}

describe.each<[string, Kind]>([
  ['Node.js', NodeConnection],
  ['raftbase', OwnConnection],
])('on HTTP/2 of %s', (_, kind) => {
  test('a bug in a request over HTTP/2 ends only that request, even after its response', async () => {
    const { session, errors } = await overHttp2(kind, faulty)
    const statusOf = async (path: string): Promise<unknown> => {
      const stream = session.request({ ':method': 'POST', ':path': path })
      stream.on('error', () => undefined)
      stream.end('{}')
      const [headers] = (await once(stream, 'response')) as [IncomingHttpHeaders]
      return headers[':status']
    }
    expect(await statusOf('/v3/kv/range')).toBe(500)
    expect(await statusOf('/v3/kv/put')).toBe(200)
    await expect.poll(() => errors).toHaveLength(2)
    expect(await statusOf('/v3/kv/range')).toBe(500)
  })

  test('over HTTP/2 an incomplete request is cut off, while a complete one keeps waiting for its response (X3)', async () => {
    const calls: Call[] = []
    const { session } = await overHttp2(
      kind,
      (call) => {
        calls.push(call)
        return { needsMessage: false, message() {}, halfClosed() {}, ready() {}, closed() {} }
      },
      2000,
    )
    const headers = { ':method': 'POST', ':path': '/v3/lock/lock' }
    const whole = session.request(headers).end('{}')
    const half = session.request(headers).on('error', () => undefined)
    half.write('{"name":')
    await new Promise((resolve) => void half.resume().once('close', resolve))
    calls[0]!.end(OK)
    expect((await once(whole, 'response'))[0]).toMatchObject({ ':status': 200 })
  })

  test.each(['request', 'connection'])(
    'a client that ends its HTTP/2 %s in the middle of JSON causes no error',
    async (what) => {
      const closed = Promise.withResolvers<void>()
      const handler = { needsMessage: false, message() {}, halfClosed() {}, ready() {} }
      const { session, errors } = await overHttp2(kind, () => ({
        ...handler,
        closed: closed.resolve,
      }))
      const half = session.request({ ':method': 'POST', ':path': '/v3/kv/put' })
      half.on('error', () => undefined)
      await new Promise((resolve) => void half.write('{"key":', resolve))
      await new Promise((resolve) => void session.ping(resolve))
      if (what === 'request') half.destroy()
      else session.destroy()
      // An exception here would be uncaught. It would fail the test run, just as it would end a
      // member.
      await closed.promise
      expect(errors).toEqual([])
    },
  )

  test('a large response reaches a slow reader intact, and the response to HEAD has no body', async () => {
    const metrics = { render: async () => 'a_total 1\n'.repeat(200_000) }
    const { session } = await overHttp2(kind, NO_SERVICE, 10_000, { metrics })
    const bodyOf = async (method: string): Promise<string> => {
      const stream = session.request({ ':method': method, ':path': '/metrics' })
      return Buffer.concat(await Array.fromAsync(stream as AsyncIterable<Buffer>)).toString()
    }
    expect((await bodyOf('GET')) === (await metrics.render())).toBe(true)
    expect(await bodyOf('HEAD')).toBe('')
  })
})
