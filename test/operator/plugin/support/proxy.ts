// An HTTP CONNECT or SOCKS5 proxy on loopback. It connects to one server, whatever the client
// requests.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** A `silent` proxy accepts connections and never answers. */
export async function startProxy(kind: 'http' | 'socks5' | 'silent', serverUrl: string) {
  const requests: string[] = []
  const sockets: Socket[] = []
  const relay = (client: Socket, answer: string | Buffer) =>
    client.once('data', (request) => {
      requests.push(request.toString())
      const upstream = connect(Number(new URL(serverUrl).port), '127.0.0.1')
      sockets.push(upstream.on('error', () => client.destroy()))
      client.write(answer)
      client.pipe(upstream).pipe(client)
    })
  const server = createServer((client) => {
    sockets.push(client.on('error', () => client.destroy()))
    if (kind === 'http') relay(client, 'HTTP/1.1 200 OK\r\n\r\n')
    if (kind !== 'socks5') return
    client.once('data', () => {
      relay(client, Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)).write(Buffer.of(5, 0))
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  return {
    url: `${kind === 'socks5' ? kind : 'http'}://127.0.0.1:${port}`,
    requests,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      await server[Symbol.asyncDispose]()
    },
  }
}
