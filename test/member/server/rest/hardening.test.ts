// Tests hostile, slow and broken clients with raw sockets against a listening app.

import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { listen, metric, RawClient, send, testApp } from './support.ts'

const aborted = 'raftbase_rest_requests_total{route="/v1/kv/{key}",method="PUT",result="aborted"}'
const inFlight = 'raftbase_rest_in_flight_requests'
const held = 'raftbase_rest_held_body_bytes'

function putText(body: string, options: { key?: string; length?: number; headers?: string } = {}) {
  const { key = 'k', length = body.length, headers = '' } = options
  return `PUT /v1/kv/${key}?timeout=60s HTTP/1.1\r\nhost: x\r\n${headers}content-length: ${length}\r\n\r\n${body}`
}

function codeIn(text: string): string | undefined {
  return /"code":"([A-Z_]+)"/.exec(text)?.[1]
}

describe('clients that disconnect', () => {
  test('a disconnect ends the wait for the cluster and is counted once', async () => {
    const { app, node, metrics } = testApp()
    const client = new RawClient(await listen(app))
    node.mode = 'stuck'
    client.send(putText('x'))
    await node.waiting(1)
    expect(await metric(metrics, inFlight)).toBe(1)
    expect(await metric(metrics, held)).toBeGreaterThan(0)
    client.socket.destroy()
    await node.waiting(0)
    expect(node.lastOptions?.signal?.aborted).toBe(true)
    expect(
      await Promise.all([inFlight, held, aborted].map((name) => metric(metrics, name))),
    ).toEqual([0, 0, 1])
  })

  test('a disconnect aborts all pipelined requests', async () => {
    const { app, node, metrics } = testApp()
    const client = new RawClient(await listen(app))
    node.mode = 'stuck'
    client.send(putText('1') + putText('2') + putText('3'))
    await node.waiting(3)
    client.socket.destroy()
    await node.waiting(0)
    expect(
      await Promise.all([inFlight, held, aborted].map((name) => metric(metrics, name))),
    ).toEqual([0, 0, 3])
  })

  test('a truncated body is never proposed', async () => {
    const { app, node, metrics } = testApp()
    const client = new RawClient(await listen(app))
    client.send(putText('abc', { length: 100 }))
    await eventually(async () => ((await metric(metrics, held)) ?? 0) > 0)
    client.socket.destroy()
    await eventually(async () => (await metric(metrics, inFlight)) === 0)
    expect(await metric(metrics, held)).toBe(0)
    expect(node.asked).toEqual([])
  })
})

describe('slow clients (X3)', () => {
  const limits = { headersTimeoutMs: 200, requestTimeoutMs: 400, timeoutCheckMs: 20 }

  test('a connection that sends nothing is closed', async () => {
    const { app, metrics } = testApp(limits)
    const client = new RawClient(await listen(app))
    expect(codeIn(await client.untilClosed())).toBe('TIMEOUT')
    await eventually(async () => (await metric(metrics, 'raftbase_rest_open_connections')) === 0)
  })

  test('headers that trickle in are cut off with 408, however steadily they arrive', async () => {
    const { app } = testApp(limits)
    const client = new RawClient(await listen(app))
    client.send('GET /healthz HTTP/1.1\r\nhost: x\r\nx-dribble: ')
    const timer = setInterval(() => client.send('a'), 10)
    const text = await client.untilClosed()
    clearInterval(timer)
    expect(text).toMatch(/^HTTP\/1.1 408 Request Timeout\r\n/)
    expect(text).toContain('content-type: application/problem+json\r\n')
    expect(text).toContain('connection: close\r\n')
  })

  test('a body that trickles in is cut off with 408 and never proposed', async () => {
    const { app, node, metrics } = testApp(limits)
    const client = new RawClient(await listen(app))
    client.send(putText('', { length: 10_000 }))
    const timer = setInterval(() => client.send('a'), 10)
    const text = await client.untilClosed()
    clearInterval(timer)
    expect(text).toMatch(/^HTTP\/1.1 408 /)
    expect(text).toContain('"outcome":"notApplied"')
    expect(node.asked).toEqual([])
    await eventually(async () => (await metric(metrics, inFlight)) === 0)
    expect(await metric(metrics, held)).toBe(0)
  })

  test('a refused body that keeps trickling in is cut off without a second response', async () => {
    // The first request must be read in time, even on a busy machine.
    const { app } = testApp({ ...limits, headersTimeoutMs: 1500, requestTimeoutMs: 1500 })
    const client = new RawClient(await listen(app))
    // The rule also holds after a complete request on the same connection.
    client.send('GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n')
    await client.untilReceived(/ok$/)
    client.send(putText('', { length: 2_000_000 }))
    const timer = setInterval(() => client.send('a'), 10)
    const text = await client.untilClosed()
    clearInterval(timer)
    expect(text.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 200', 'HTTP/1.1 413'])
  })

  test('a value is sent as it was read, however late its client reads it', async () => {
    const { app, node } = testApp()
    const port = await listen(app)
    await send(port, 'PUT', '/v1/kv/large', Buffer.alloc(1_500_000, 'a'))
    const client = new RawClient(port)
    client.socket.pause()
    client.send('GET /v1/kv/large HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(5))
    await eventually(() => node.asked.length >= 3)
    const { kv } = await node.get(
      { key: Buffer.from('large'), consistency: 'serializable' },
      { timeoutMs: 1 },
    )
    // The store may reuse its memory like this once a read has ended.
    kv!.value.fill(0x7a)
    client.socket.resume()
    await eventually(() => client.received.length > 4_500_000)
    expect(client.received.slice(0, 4_500_000)).not.toContain('zz')
  })

  test('a client that does not read its responses is disconnected after the idle timeout', async () => {
    const { app, node, metrics } = testApp({
      deadlineMsDefault: 50,
      deadlineMsMax: 100,
      idleTimeoutMs: 300,
    })
    const port = await listen(app)
    await node.put({ key: Buffer.from('large'), value: Buffer.alloc(1_500_000) }, { timeoutMs: 1 })
    const client = new RawClient(port)
    client.socket.pause()
    client.send('GET /v1/kv/large HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(20))
    await once(app.server, 'connection')
    expect(await metric(metrics, 'raftbase_rest_open_connections')).toBe(1)
    await eventually(async () => (await metric(metrics, 'raftbase_rest_open_connections')) === 0)
    expect(await metric(metrics, inFlight)).toBe(0)
  })
})

describe('garbage on the port (F41)', () => {
  test.each([
    ['a TLS hello', '\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03', 400],
    ['an HTTP/2 preface', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 400],
    ['zero bytes', '\0'.repeat(100), 400],
    ['a bad version', 'GET / HTTP/9.9\r\n\r\n', 400],
    [
      'two lengths',
      'PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\ncontent-length: 2\r\n\r\n',
      400,
    ],
    [
      'a length and chunks',
      'PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\ntransfer-encoding: chunked\r\n\r\n',
      400,
    ],
    ['a negative length', 'PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ncontent-length: -1\r\n\r\n', 400],
    ['headers above 32 KiB', `GET / HTTP/1.1\r\nhost: x\r\nx: ${'a'.repeat(40_000)}\r\n\r\n`, 431],
    ['a path above 32 KiB', `GET /v1/kv/${'a'.repeat(40_000)} HTTP/1.1\r\nhost: x\r\n\r\n`, 431],
  ])('%s gets a problem document, and the connection closes', async (_what, bytes, status) => {
    const { app, node, metrics } = testApp()
    const port = await listen(app)
    const text = await new RawClient(port).send(bytes).untilClosed()
    expect(text).toMatch(new RegExp(`^HTTP/1.1 ${status} `))
    expect(text).toContain('content-type: application/problem+json\r\n')
    expect(await metric(metrics, 'raftbase_rest_malformed_requests_total')).toBe(1)
    expect(node.asked).toEqual([])
    expect((await send(port, 'GET', '/healthz')).status).toBe(200)
  })

  test('garbage after a write in flight closes the connection without a response (guarantee 4)', async () => {
    const { app, node } = testApp()
    const client = new RawClient(await listen(app))
    node.mode = 'stuck'
    client.send(putText('x'))
    await node.waiting(1)
    client.send('garbage\r\n\r\n')
    // The client would take any response for that of the put, whose outcome is still unknown.
    expect(await client.untilClosed()).toBe('')
    await node.waiting(0)
  })

  test('a malformed chunk ends the connection with 400, and nothing is proposed', async () => {
    const { app, node } = testApp()
    const client = new RawClient(await listen(app))
    client.send(
      'PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n3\r\nabc\r\nzz\r\n',
    )
    expect(await client.untilClosed()).toMatch(/^HTTP\/1.1 400 /)
    expect(node.asked).toEqual([])
  })
})

describe('bounds', () => {
  test('requests above the in-flight limit get OVERLOADED, but probes are always served', async () => {
    const { app, node } = testApp({ requestsInFlightMax: 2 })
    const port = await listen(app)
    node.mode = 'stuck'
    const clients = [new RawClient(port).send(putText('1')), new RawClient(port).send(putText('2'))]
    await node.waiting(2)
    const refused = await send(port, 'PUT', '/v1/kv/k', Buffer.from('3'))
    expect(refused.status).toBe(503)
    expect(refused.headers['retry-after']).toBe('1')
    expect(codeIn(refused.body.toString())).toBe('OVERLOADED')
    for (const path of ['/healthz', '/readyz', '/metrics', '/v1/status', '/cluster/nodes']) {
      expect((await send(port, 'GET', path)).status).toBe(200)
    }
    clients[0]!.socket.destroy()
    await node.waiting(1)
    node.mode = 'normal'
    expect((await send(port, 'PUT', '/v1/kv/k', Buffer.from('3'))).status).toBe(200)
  })

  test('a body that exceeds the memory budget gets OVERLOADED until memory is released', async () => {
    const { app, node, metrics } = testApp({
      requestBytesMax: 40_000,
      budgetBytes: 40_000,
    })
    const port = await listen(app)
    node.mode = 'stuck'
    const client = new RawClient(port).send(putText('a'.repeat(30_000)))
    await node.waiting(1)
    node.mode = 'normal'
    const refused = await send(port, 'PUT', '/v1/kv/k', Buffer.alloc(20_000))
    expect([refused.status, codeIn(refused.body.toString())]).toEqual([503, 'OVERLOADED'])
    client.socket.destroy()
    await node.waiting(0)
    expect((await send(port, 'PUT', '/v1/kv/k', Buffer.alloc(20_000))).status).toBe(200)
    expect(await metric(metrics, held)).toBe(0)
  })

  test('a body that arrives in parts is charged once', async () => {
    const { app, metrics } = testApp({ requestBytesMax: 40_000, budgetBytes: 40_000 })
    const part = 'a'.repeat(19_000)
    const client = new RawClient(await listen(app)).send(putText(part, { length: 38_000 }))
    await eventually(async () => (await metric(metrics, held)) === 19_000)
    expect(await client.send(part).untilReceived(/revision/)).toMatch(/^HTTP\/1.1 200 /)
  })

  test('memory use follows the bytes received, not the declared length', async () => {
    const { app, metrics } = testApp()
    const client = new RawClient(await listen(app))
    client.send(putText('a', { length: 1_500_000 }))
    await eventually(async () => ((await metric(metrics, held)) ?? 0) > 0)
    expect(await metric(metrics, held)).toBeLessThanOrEqual(16_384)
  })

  test('a body of ten thousand chunks of one byte is one value', async () => {
    const { app } = testApp()
    const port = await listen(app)
    const client = new RawClient(port)
    client.send('PUT /v1/kv/k HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n')
    client.send('1\r\nz\r\n'.repeat(10_000)).send('0\r\n\r\n')
    expect(await client.untilReceived(/revision/)).toMatch(/^HTTP\/1.1 200 /)
    expect((await send(port, 'GET', '/v1/kv/k')).body.toString()).toBe('z'.repeat(10_000))
  })

  test('a connection above the limit is dropped and counted', async () => {
    const { app, metrics } = testApp()
    app.server.maxConnections = 2
    const port = await listen(app)
    const first = [new RawClient(port), new RawClient(port)]
    await eventually(async () => (await metric(metrics, 'raftbase_rest_open_connections')) === 2)
    await new RawClient(port).untilClosed()
    expect(await metric(metrics, 'raftbase_rest_dropped_connections_total')).toBe(1)
    expect(first.map((client) => client.isClosed)).toEqual([false, false])
  })
})

describe('HTTP semantics', () => {
  test('an error before the handler fails only that request, and is logged', async () => {
    const { app, admission, lines } = testApp()
    const port = await listen(app)
    const bug = new TypeError('no such thing')
    admission.maybeEnter = () => {
      throw bug
    }
    const got = await send(port, 'GET', '/v1/kv/k')
    expect([got.status, codeIn(got.body.toString())]).toEqual([500, 'INTERNAL'])
    expect(lines.filter(({ level }) => level === 'error').map(({ fields }) => fields)).toEqual([
      { err: bug, method: 'GET', route: '/v1/kv/{key}' },
    ])
    expect((await send(port, 'GET', '/healthz')).status).toBe(200)
  })

  test('a request with Expect: 100-continue gets either 100 Continue or the refusal', async () => {
    const { app } = testApp()
    const port = await listen(app)
    const expectation = 'expect: 100-continue\r\n'
    const good = new RawClient(port).send(putText('', { length: 3, headers: expectation }))
    await good.untilReceived(/100 Continue\r\n\r\n/)
    expect(await good.send('abc').untilReceived(/revision/)).toContain('HTTP/1.1 200 OK')
    const large = new RawClient(port).send(putText('', { length: 1_572_864, headers: expectation }))
    const answer = await large.untilClosed()
    expect(answer).toMatch(/^HTTP\/1.1 413 /)
    expect(answer).not.toContain('100 Continue')
  })

  test('the absolute form of a request target is the same as the path (RFC 9112 §3.2.2)', async () => {
    const { app } = testApp()
    const client = new RawClient(await listen(app))
    client.send('GET http://other:1/healthz HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n')
    expect(await client.untilClosed()).toMatch(/\r\n\r\nok$/)
  })

  test('HTTP/1.1 without a host is refused, HTTP/1.0 is not (RFC 9112 §3.2)', async () => {
    const { app } = testApp()
    const port = await listen(app)
    const without = new RawClient(port).send('GET /healthz HTTP/1.1\r\nconnection: close\r\n\r\n')
    expect(await without.untilClosed()).toMatch(/^HTTP\/1.1 400 [^]*"field":"host"/)
    const old = new RawClient(port).send('GET /healthz HTTP/1.0\r\n\r\n')
    expect(await old.untilClosed()).toMatch(/^HTTP\/1.1 200 /)
  })

  test.each([
    ['POST', '/healthz', 'GET, HEAD'],
    ['OPTIONS', '/v1/kv/k', 'GET, HEAD, PUT, DELETE'],
    ['TRACE', '/v1/kv/k', 'GET, HEAD, PUT, DELETE'],
    ['PROPFIND', '/v1/kv/k', 'GET, HEAD, PUT, DELETE'],
    ['QUERY', '/v1/kv/k', 'GET, HEAD, PUT, DELETE'],
    ['GET', '/cluster/leader', 'POST'],
    ['PUT', '/cluster', 'GET, HEAD'],
  ])('%s %s gets 405 with the allowed methods', async (method, path, allow) => {
    const { app } = testApp()
    const got = await send(await listen(app), method, path)
    expect([got.status, got.headers.allow]).toEqual([405, allow])
    expect(codeIn(got.body.toString())).toBe('METHOD_NOT_ALLOWED')
  })

  test.each([
    '/',
    '/kv',
    '/v1',
    '/HEALTHZ',
    '/healthz/',
    '//healthz',
    '/health%7A',
    '/%FF',
    '/%',
    '*',
  ])('%s is not a route of this API', async (path) => {
    const { app } = testApp()
    const got = await send(await listen(app), 'GET', path)
    expect([got.status, codeIn(got.body.toString())]).toEqual([404, 'ROUTE_NOT_FOUND'])
  })

  test.each([
    ['//v1/kv/a', '/v1/kv/a'],
    ['/kv/a', '/v1/kv/a'],
    ['/kv', '/v1/kv/{key}'],
    ['/api/v1/status', '/v1/status'],
    ['/status', '/v1/status'],
    ['/v1/cluster/nodes', '/cluster/nodes'],
    ['/Healthz/', '/healthz'],
    ['/health', '/healthz'],
    ['/cluster/node', '/cluster/nodes'],
    ['/v3/kv/range', '/v1/kv/{key}'],
    ['/etcdserverpb.KV/Range', '/v1/kv/{key}'],
    [`/${'/'.repeat(30_000)}x`, undefined],
    [`/x${'/'.repeat(30_000)}x`, undefined],
  ])('the response for %s suggests the intended path', async (path, instead) => {
    const { app } = testApp()
    const got = await app.inject({ url: path })
    expect([got.statusCode, got.json<Record<string, unknown>>()['instead']]).toEqual([404, instead])
  })

  test.each(['/__proto__', '/constructor', '/toString', '/v1/kv/__proto__'])(
    'GET %s finds nothing (X7)',
    async (path) => {
      const { app } = testApp()
      expect((await send(await listen(app), 'GET', path)).status).toBe(404)
    },
  )
})

/**
 * Sends three writes with these headers to a member that advertises a host name, and returns the
 * status codes.
 */
async function changes(headers: Readonly<Record<string, string>>): Promise<number[]> {
  const { app, node } = testApp()
  const apiUrls = ['http://n1.advertised.example:8080']
  const nodes = node.nodes().map((info) => ({ ...info, apiUrls }))
  node.nodes = () => nodes
  const post = await app.inject({ method: 'POST', url: '/cluster/leader', headers })
  const put = await app.inject({ method: 'PUT', url: '/v1/kv/k', payload: 'x', headers })
  const deleted = await app.inject({ method: 'DELETE', url: '/v1/kv/k', headers })
  return [post, put, deleted].map((got) => got.statusCode)
}

describe('cross-site requests (X9)', () => {
  test.each([
    [{ origin: 'http://evil.example' }, 403],
    [{ origin: 'null' }, 403],
    [{ origin: 'null', 'sec-fetch-site': 'same-origin' }, 403],
    [{ origin: 'chrome-extension://localhost' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ origin: 'http://localhost:8080', 'sec-fetch-site': 'same-origin' }, 200],
    [{ origin: 'http://localhost:8080' }, 200],
    [{ origin: 'http://localhost:9090' }, 403],
    [{ 'sec-fetch-site': 'none' }, 200],
    [{}, 200],
  ] as const)('a write with the headers %j gets %d', async (headers, status) => {
    const got = await changes({ host: 'localhost:8080', ...headers })
    expect(got).toEqual([status, status, status])
  })

  test.each([
    // These names are advertised by the member or belong to the local network, so an outsider
    // cannot point them here.
    ['127.0.0.1:8080', 200],
    ['[::1]:8080', 200],
    ['10.0.0.7', 200],
    ['n1:8080', 200],
    ['demo-client.default.svc:8080', 200],
    ['demo-client.default.svc.cluster.local:8080', 200],
    ['ip-10-0-0-7.ec2.internal:8080', 200],
    ['n1.advertised.example:8080', 200],
    ['N1.Advertised.Example.', 200],
    // The owner of these names can point them at any address.
    ['evil.example:8080', 403],
    ['localhost.evil.example', 403],
    ['advertised.example', 403],
    ['127.0.0.1.evil.example:8080', 403],
    ['1.0.0.127.in-addr.arpa', 403],
  ])('a page of http://%s that calls itself same-origin gets %d', async (host, status) => {
    for (const site of [{}, { 'sec-fetch-site': 'same-origin' }]) {
      const got = await changes({ host, origin: `http://${host}`, ...site })
      expect(got).toEqual([status, status, status])
    }
  })

  test('any host name is accepted over HTTPS, because the member or a proxy presented a certificate for it', async () => {
    const origin = 'https://db.example'
    expect(await changes({ host: 'db.example', origin })).toEqual([200, 200, 200])
    expect(await changes({ host: 'db.example:443', origin })).toEqual([200, 200, 200])
    const proxied = { host: '10.0.0.7:8080', origin, 'sec-fetch-site': 'same-origin' }
    expect(await changes(proxied)).toEqual([200, 200, 200])
  })

  test('no response has CORS headers', async () => {
    const { app } = testApp()
    const headers = { origin: 'http://evil.example', 'access-control-request-method': 'PUT' }
    for (const method of ['GET', 'OPTIONS'] as const) {
      const got = await app.inject({ method, url: '/v1/kv/k', headers })
      expect(Object.keys(got.headers).filter((name) => name.startsWith('access-control'))).toEqual(
        [],
      )
    }
  })
})

describe('stopping', () => {
  test('requests in flight get a response, and later requests are not executed', async () => {
    const { app, node } = testApp()
    const client = new RawClient(await listen(app))
    node.mode = 'stuck'
    client.send(putText('x').replace('timeout=60s', 'timeout=300ms'))
    await node.waiting(1)
    const closed = app.close()
    client.send(putText('late'))
    const text = await client.untilClosed()
    await closed
    expect(text).toMatch(/^HTTP\/1.1 504 [^]*"code":"TIMEOUT"/)
    expect(text).toMatch(/\r\nconnection: close\r\n/i)
    expect(text.match(/HTTP\/1.1 \d+/g)).toEqual(['HTTP/1.1 504'])
    expect(node.asked).toEqual(['put'])
  })

  test('a request that outlasts the grace period is cut off', async () => {
    const { app, node, lines, metrics } = testApp({ closeGraceMs: 50 })
    const client = new RawClient(await listen(app))
    node.mode = 'stuck'
    client.send(putText('x'))
    await node.waiting(1)
    await app.close()
    expect(await client.untilClosed()).toBe('')
    await node.waiting(0)
    expect(await metric(metrics, inFlight)).toBe(0)
    expect(lines.filter(({ level }) => level === 'warn')).toHaveLength(1)
  })
})
