// A refused client must reach nothing in the HTTP server behind TLS. Future routes are protected
// too, because no request gets as far as routing (X1).

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { connect } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { ca, listenOnLoopback, own, secureServer } from '../listener/support.ts'

/** Starts a server that accepts every request, and records which of its events fired. */
async function obliging(): Promise<{ port: number; used: string[] }> {
  const used: string[] = []
  const server = createServer()
  for (const door of ['request', 'checkContinue', 'checkExpectation'] as const) {
    server.on(door, (_request, response) => {
      used.push(door)
      response.end('done')
    })
  }
  for (const door of ['upgrade', 'connect'] as const) {
    server.on(door, (_request, socket) => {
      used.push(door)
      socket.end('HTTP/1.1 101 Switching Protocols\r\n\r\n')
    })
  }
  server.on('clientError', (_error, socket) => {
    used.push('clientError')
    socket.destroy()
  })
  const { port } = await listenOnLoopback({ http: server, tls: secureServer().tls })
  return { port, used }
}

function send(port: number, text: string, certificate: object): Promise<string> {
  return new Promise((resolve) => {
    let answer = ''
    const socket = connect({ port, host: '127.0.0.1', ca: ca.certificate, ...certificate })
    socket.setEncoding('latin1').on('data', (chunk: string) => {
      answer += chunk
      if (answer.includes('\r\n\r\n')) socket.end()
    })
    socket.on('error', () => undefined)
    socket.once('close', () => resolve(answer.split('\r\n')[0]!))
    socket.write(text)
  })
}

const REQUESTS = {
  request: 'GET /whatever HTTP/1.1\r\nHost: x\r\n\r\n',
  checkContinue: 'PUT /x HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n1',
  checkExpectation: 'PUT /x HTTP/1.1\r\nHost: x\r\nExpect: x\r\nContent-Length: 1\r\n\r\n1',
  upgrade: 'GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n',
  connect: 'CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n',
  clientError: 'no HTTP at all\r\n\r\n',
}

test('X1: no server event fires without a certificate, and each one fires with it', async () => {
  const { port, used } = await obliging()
  for (const text of Object.values(REQUESTS)) {
    expect(await send(port, text, {})).toBe('HTTP/1.1 403 Forbidden')
  }
  expect(used).toEqual([])
  for (const text of Object.values(REQUESTS)) {
    await send(port, text, { cert: own.certificate, key: own.key })
  }
  expect(used).toEqual(Object.keys(REQUESTS))
})

test('a refused web client gets the reason in an HTTP/2 response too', async () => {
  const { tls } = secureServer({
    protocols: ['h2', 'http/1.1'],
    refusalText: ({ detail }) => Buffer.from(`HTTP/1.1 403 Forbidden\r\n\r\n${detail}`),
  })
  const { port } = await listenOnLoopback({ http: createServer(), tls })
  const options = { port, host: '127.0.0.1', ca: ca.certificate, ALPNProtocols: ['h2', 'http/1.1'] }
  const session = connectHttp2(`https://127.0.0.1:${port}`, {
    createConnection: () => connect(options),
  })
  onTestFinished(() => session.destroy())
  const request = session.request({ ':path': '/metrics' })
  const [[headers], [body]] = await Promise.all([once(request, 'response'), once(request, 'data')])
  expect(headers).toMatchObject({ ':status': 403, 'content-type': 'application/problem+json' })
  expect(String(body)).toBe('a client certificate is required and none was presented')
})
