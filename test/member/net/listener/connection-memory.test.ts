// Tests how connections are charged, and which are closed when their memory runs out.

import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { connect, Socket } from 'node:net'
import { expect, test } from 'vitest'
import { systemClock } from '../../../../lib/clock.ts'
import { Registry } from '../../../../lib/telemetry/metrics.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { ConnectionLimit } from '../../../../member/src/net/listener/connection-limit.ts'
import { ConnectionMemory } from '../../../../member/src/net/listener/connection-memory.ts'
import { listenOnLoopback } from './support.ts'

test('a shrinking capacity closes the connections that hold most, and then the newest', () => {
  const sockets = Array.from({ length: 5 }, () => new Socket())
  const closed: number[] = []
  const memory = new ConnectionMemory((socket) => closed.push(sockets.indexOf(socket)))
  for (const socket of sockets) memory.add(socket, 10_000)
  for (const [i, bytes] of [100, 20_000, 30_000].entries()) memory.charge(sockets[i]!, bytes)
  memory.resize(22_000)
  expect([closed, memory.usedBytes, memory.isFull]).toEqual([[2, 1, 4], 20_100, true])
})

test('calls beyond the client budget are charged to their connection', () => {
  const charges: number[] = []
  const budget = new ByteBudget(4000, { chargeConnection: (_, bytes) => charges.push(bytes) })
  const account = budget.accountOf(new Socket())
  for (let i = 0; i < 2; i++) budget.maybeAddCall(1500, account)
  for (let i = 0; i < 2; i++) budget.removeCall(1500, account)
  expect(charges).toEqual([1500, -1500])
})

test('unfinished headers and open requests count, and bodies do not', async () => {
  const shared = { registry: new Registry(), clock: systemClock, log: { warn() {} } }
  const connections = new ConnectionLimit({ ...shared, clientsMax: 16, cure: '' })
  const http = createServer((request) => request.resume())
  const { port } = await listenOnLoopback({ http, connections })
  const usedKib = () => expect.poll(() => connections.memory.usedBytes >> 10)
  const socket = connect(port, '127.0.0.1').resume()
  socket.write('PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 200000\r\nA: '.padEnd(10_240, 'a'))
  await usedKib().toBe(12 + 10)
  socket.write(`\r\n\r\n${'b'.repeat(200_000)}`)
  const [, response] = (await once(http, 'request')) as [unknown, ServerResponse]
  await usedKib().toBe(12 + 10 + 4)
  response.end()
  await usedKib().toBe(12)
  socket.end()
  await usedKib().toBe(0)
})
