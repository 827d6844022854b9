// Checks that a request ends in every phase, and says whether it may have reached the member.

import { getEventListeners, once } from 'node:events'
import { Agent, createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { assert, expect, onTestFinished, test } from 'vitest'
import { download, request } from '../../../../member/src/client/rest-client/request.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

async function serve(listener: RequestListener) {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const agent = new Agent({ keepAlive: true })
  onTestFinished(() => {
    agent.destroy()
    server.close().closeAllConnections()
  })
  return { url: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`), agent }
}

function asked() {
  const limits = { timeoutMs: 100, stallTimeoutMs: 100, bytesMax: 100 }
  return { path: '/a/../%2e', timers: new ManualTimers(), ...limits }
}

test('the path is sent as it is, and nothing stays attached to the signal', async () => {
  const connection = await serve(({ url }, response) => response.end(url))
  const { signal } = new AbortController()
  expect(String((await request(connection, { ...asked(), signal })).body)).toBe('/a/../%2e')
  await eventually('the listener is gone', () => getEventListeners(signal, 'abort').length === 0)
})

test('the deadline ends a request whose agent never supplies a socket', async () => {
  const [connection, options] = [await serve(() => undefined), asked()]
  connection.agent.createConnection = () => undefined
  const answer = request(connection, options)
  options.timers.advance(100)
  await expect(answer).rejects.toMatchObject({ kind: 'timeout', phase: 'connecting' })
})

test('a request that has arrived never counts as unsent, on a new or a reused socket', async () => {
  const connection = await serve(({ method, socket }, response) =>
    method === 'GET' ? response.end() : socket.destroy(),
  )
  for (let round = 0; round < 2; round++) {
    const put = request(connection, { ...asked(), method: 'PUT' })
    await expect(put).rejects.toMatchObject({ kind: 'connection', phase: 'waiting' })
    await request(connection, asked())
  }
})

test('a download outlasts its deadline, and ends with the reason of its signal', async () => {
  const connection = await serve((_request, response) => response.write('a'))
  const [aborter, options] = [new AbortController(), asked()]
  const answer = await download(connection, { ...options, signal: aborter.signal })
  assert('chunks' in answer)
  options.timers.advance(1000)
  const chunks = answer.chunks[Symbol.asyncIterator]()
  expect(String((await chunks.next()).value)).toBe('a')
  aborter.abort(new Error('interrupted'))
  await expect(chunks.next()).rejects.toBe(aborter.signal.reason)
})
