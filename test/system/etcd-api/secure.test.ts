// Tests the client URL with TLS. Everything is served over both HTTP/1.1 and HTTP/2 to clients that
// present a certificate, and service continues when the server's certificate is rotated.

import { once } from 'node:events'
import { connect, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectSecurely, type TLSSocket } from 'node:tls'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { PREFACE } from '../../support/http2-frames.ts'
import { ETCD, IS_ETCD, SYSTEM } from './support/etcd-cluster.ts'
import { ask } from './support/http-client.ts'
import {
  ourSecureServer,
  REVOKED,
  secureEtcd,
  type SecureServer,
  NO_CERTIFICATE,
  TRUSTED,
} from './support/secure-servers.ts'

const PUT = { method: 'POST', body: '{"key":"YQ==","value":"Yg=="}' }

/** A Range request for the key `a`, with its gRPC length prefix. */
const RANGE = Uint8Array.of(0, 0, 0, 0, 3, 10, 1, 0x61)

describe(`on ${SYSTEM}`, () => {
  let server: SecureServer | undefined
  beforeAll(async () => {
    server = await (IS_ETCD ? secureEtcd(ETCD!) : ourSecureServer())
  })
  afterAll(() => server?.stop())

  const openSocket = async (options: object): Promise<TLSSocket> => {
    const { hostname: host, port } = new URL(server!.url)
    const socket = connectSecurely({ host, port: Number(port), ...TRUSTED, ...options })
    onTestFinished(() => void socket.destroy())
    socket.on('error', () => undefined)
    await once(socket, 'secureConnect')
    return socket
  }

  test('HTTP/2 is chosen where a client offers it', async () => {
    for (const [offered, isHttp2] of [
      [['http/1.1', 'h2'], true],
      [['h2'], true],
      [['http/1.1'], false],
      [[], false],
    ] as const) {
      const socket = await openSocket({ ALPNProtocols: offered })
      expect([offered, socket.alpnProtocol === 'h2']).toEqual([offered, isHttp2])
    }
  })

  test('an HTTP/2 connection that requests TLS renegotiation is closed', async () => {
    const socket = await openSocket({ ALPNProtocols: ['h2'], maxVersion: 'TLSv1.2' })
    socket.write(PREFACE)
    await once(socket, 'data')
    let hasEnded = false
    for (const event of ['close', 'error']) socket.once(event, () => (hasEnded = true))
    socket.renegotiate({}, () => undefined)
    await expect.poll(() => hasEnded).toBe(true)
  })

  test('the JSON gateway and the endpoints respond over HTTP/1.1, under any host name', async () => {
    const { url } = server!
    const put = await ask(`${url}/v3/kv/put`, { ...TRUSTED, ...PUT })
    expect([put.status, put.body]).toEqual([200, expect.stringContaining('"revision":"')])
    const other = { ...TRUSTED, headers: { host: 'any.example' }, servername: 'localhost' }
    for (const path of ['/health', '/livez', '/readyz', '/version', '/metrics', '/debug/vars']) {
      expect([path, (await ask(url + path, other)).status]).toEqual([path, 200])
    }
  })

  test('one HTTP/2 connection carries gRPC, the JSON gateway and the endpoints', async () => {
    const session = connect(server!.url, TRUSTED)
    onTestFinished(() => session.destroy())
    const send = async (path: string, headers: object, body?: Uint8Array | string) => {
      const method = body === undefined ? 'GET' : 'POST'
      const stream = session.request({ ':path': path, ':method': method, ...headers })
      let text = ''
      let trailers: IncomingHttpHeaders = {}
      stream.on('data', (chunk: Buffer) => (text += chunk.toString()))
      stream.on('trailers', (fields) => (trailers = fields))
      stream.end(body)
      const [answered] = (await once(stream, 'response')) as [IncomingHttpHeaders]
      await once(stream, 'end')
      return { status: answered[':status'], text, trailers }
    }
    const grpc = { 'content-type': 'application/grpc', te: 'trailers' }
    expect(await send('/etcdserverpb.KV/Range', grpc, RANGE)).toMatchObject({
      status: 200,
      trailers: { 'grpc-status': '0' },
    })
    expect(await send('/v3/kv/put', {}, PUT.body)).toMatchObject({
      status: 200,
      text: expect.stringContaining('"revision":"'),
    })
    for (const path of ['/health', '/version', '/metrics', '/debug/vars']) {
      expect([path, (await send(path, {})).status]).toEqual([path, 200])
    }
  })

  test.each([
    ['without a certificate', NO_CERTIFICATE],
    ['whose certificate was revoked', REVOKED],
  ])('nothing is served to a client %s, neither over HTTP/1.1 nor as gRPC', async (_, shown) => {
    for (const path of ['/v3/kv/put', '/health', '/version']) {
      const status = await ask(server!.url + path, { ...shown, ...PUT }).then(
        (answer) => answer.status,
        () => 403,
      )
      expect([path, status]).toEqual([path, 403])
    }
    const session = connect(server!.url, shown)
    onTestFinished(() => session.destroy())
    session.on('error', () => undefined)
    const stream = session.request({
      ':method': 'POST',
      ':path': '/etcdserverpb.KV/Range',
      'content-type': 'application/grpc',
    })
    stream.on('error', () => undefined)
    const ending = new Promise((resolve) => {
      stream.once('response', resolve)
      stream.once('close', () => resolve('closed'))
    })
    stream.end(RANGE)
    expect(await ending).toBe('closed')
  })

  test('a new certificate is presented without a restart, and open connections continue', async () => {
    const before = await openSocket({ ALPNProtocols: ['http/1.1'] })
    expect(before.getPeerCertificate().subject.CN).toBe(server!.commonName)
    await server!.exchange('second')
    await eventually('the new certificate', async () => {
      const socket = await openSocket({})
      return socket.getPeerCertificate().subject.CN === 'second' ? true : undefined
    })
    expect((await ask(`${server!.url}/v3/kv/put`, { ...TRUSTED, ...PUT })).status).toBe(200)
    before.write('GET /health HTTP/1.1\r\nHost: a\r\n\r\n')
    const [answer] = (await once(before, 'data')) as [Buffer]
    expect(answer.toString()).toMatch(/^HTTP\/1.1 200 /)
  })
})
