// Where the server of the REST API listens.

import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, test } from 'vitest'
import { testApp } from './support.ts'

/** The addresses of `localhost` that this machine can listen at. */
async function localAddresses(): Promise<string[]> {
  const usable: string[] = []
  for (const { address } of await lookup('localhost', { all: true })) {
    const server = createServer().listen(0, address)
    await once(server, 'listening').then(
      () => usable.push(address),
      () => undefined,
    )
    server.close()
  }
  return [...new Set(usable)]
}

test('one server answers at every address of localhost, and at none after its end', async () => {
  const { app } = testApp()
  await app.listen({ host: 'localhost', port: 0 })
  const { port } = app.server.address() as AddressInfo
  let connectionCount = 0
  app.server.on('connection', () => connectionCount++)
  const hosts = await localAddresses()
  for (const host of hosts) {
    const socket = connect(port, host)
    socket.write('GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n')
    expect((await socket.toArray()).join('')).toMatch(/^HTTP\/1\.1 200 /)
  }
  expect(connectionCount).toBe(hosts.length)
  await app.close()
  for (const host of hosts) {
    await expect(once(connect(port, host), 'connect')).rejects.toThrow('ECONNREFUSED')
  }
})
