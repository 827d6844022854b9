// Tests what a drain does to the connections of a program's own HTTP server.

import { once } from 'node:events'
import { Agent, createServer, get, type IncomingMessage, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { HttpDrain } from '../../../../member/src/net/listener/http-drain.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

async function serve(listener: RequestListener) {
  const timers = new ManualTimers()
  const drain = new HttpDrain(timers, () => undefined)
  const server = createServer({ keepAliveTimeout: 0 }, listener)
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => {
    drain.close()
    agent.destroy()
    server.close()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const request = async (): Promise<IncomingMessage> =>
    (await once(get({ agent, host: '127.0.0.1', port }), 'response'))[0]
  return { timers, drain, request }
}

test('a response that is still being sent arrives whole, and its connection is closed afterwards', async () => {
  const body = Buffer.alloc(32 * 1024 * 1024)
  const { timers, drain, request } = await serve((_request, response) => response.end(body))
  const response = await request()
  const closed = once(response.socket, 'close')
  drain.set({ isDraining: true })
  timers.advance(3000)
  expect((await buffer(response)).length).toBe(body.length)
  await eventually(() => drain.openRequests === 0)
  timers.advance(1000)
  await closed
})

test('a drain ends a connection after its request, and leaves the headers to the program', async () => {
  const { drain, request } = await serve((_request, response) => {
    response.writeHead(200, [['names', String(response.getHeaderNames().length)]]).end()
  })
  drain.set({ isDraining: true })
  expect((await request()).headers).toMatchObject({ connection: 'close', names: '0' })
})
