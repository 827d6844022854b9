// Tests dialling a host with several addresses, of which some are dead.

import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { AddressOrder } from '../../../../member/src/store/transport/address-order.ts'
import type { Lookup } from '../../../../lib/net/shared-lookup.ts'
import { tcpNetwork } from '../../../../member/src/store/transport/socket.ts'

const A = { address: '2001:db8::1', family: 6 }
const B = { address: '192.0.2.1', family: 4 }
const C = { address: '192.0.2.2', family: 4 }

/** Nothing listens on the first address. */
const BOTH = [
  { address: '127.0.0.2', family: 4 },
  { address: '127.0.0.1', family: 4 },
]
const lookupBoth: Lookup = (_host, _options, answer) => setImmediate(answer, null, BOTH)

test('addresses that failed come last, until all of them have', () => {
  const order = new AddressOrder()
  expect(order.sort('n1', [A, B, C])).toEqual([A, B, C])
  order.failed('n1', A.address)
  expect(order.sort('n1', [A, B, C])).toEqual([B, C, A])
  expect(order.sort('n2', [A, B, C])).toEqual([A, B, C])
  order.failed('n1', B.address)
  expect(order.sort('n1', [A, B, C])).toEqual([C, A, B])
  order.failed('n1', C.address)
  expect(order.sort('n1', [A, B, C])).toEqual([A, B, C])
  expect(order.sort('n1', [A, B, C])).toEqual([A, B, C])
})

test('a failed address is forgotten once the name no longer resolves to it', () => {
  const order = new AddressOrder()
  order.failed('n1', A.address)
  expect(order.sort('n1', [B, C])).toEqual([B, C])
  expect(order.sort('n1', [A, B])).toEqual([A, B])
})

test('a dial begins with the address that worked last time', async () => {
  const server = createServer((socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const network = tcpNetwork(undefined, lookupBoth)
  const url = new URL(`http://n1.example:${(server.address() as AddressInfo).port}`)
  const attempts = async (): Promise<string[]> => {
    const tried: string[] = []
    const socket = network.connect(url)
    socket.on('connectionAttempt', (address: string) => tried.push(address))
    await once(socket, 'connect')
    socket.destroy()
    return tried
  }
  expect(await attempts()).toEqual(['127.0.0.2', '127.0.0.1'])
  expect(await attempts()).toEqual(['127.0.0.1'])
})
