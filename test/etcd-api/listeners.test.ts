// Where clients are served: gRPC and HTTP apart, TLS and plain text on one port, Unix sockets, and port 0.

import { connect } from 'node:net'
import { connect as connectSecurely, type ConnectionOptions } from 'node:tls'
import { expect, test } from 'vitest'
import { GrpcClient } from './support/grpc-client.ts'
import { ask } from './support/http-client.ts'
import { onEachLoneServer } from './support/lone-servers.ts'
import { REVOKED, STRANGER, TRUSTED, writeCertificates } from './support/secure-servers.ts'

const HOST = '127.0.0.1'

type Place = { readonly port: number } | { readonly path: string }

async function servesGrpc(place: Place, tls?: ConnectionOptions): Promise<boolean> {
  const to = { host: HOST, ...place }
  const createConnection = () =>
    tls === undefined ? connect(to) : connectSecurely({ ...to, ...tls, ALPNProtocols: ['h2'] })
  const client = new GrpcClient(`http://${HOST}`, { createConnection })
  const { code } = await client.ask('/etcdserverpb.Maintenance/Status', new Uint8Array(0))
  client.close()
  return code === 0
}

function servesHttp(port: number, tls?: typeof STRANGER): Promise<boolean> {
  const url = `${tls === undefined ? 'http' : 'https'}://${HOST}:${port}/version`
  return ask(url, tls).then(
    ({ status }) => status === 200,
    () => false,
  )
}

function twins(port: number): string {
  return `http://${HOST}:${port},https://${HOST}:${port}`
}

onEachLoneServer(
  async ({ directory, ports }) => [
    `--listen-client-urls=${twins(ports[0]!)},https://${HOST}:${ports[2]},unix://${directory}/plain,unixs://${directory}/secure,http://${HOST}:0`,
    `--listen-client-http-urls=${twins(ports[1]!)}`,
    `--advertise-client-urls=http://${HOST}:0,unix://${directory}/plain`,
    `--listen-peer-urls=http://${HOST}:0,unix://${directory}/peer`,
    ...(await writeCertificates(directory)).flags,
  ],
  (server) => {
    test('with -listen-client-http-urls, those serve only HTTP and the client URLs only gRPC', async () => {
      const [grpc, http] = server.ports as [number, number]
      expect([await servesGrpc({ port: grpc }), await servesHttp(grpc)]).toEqual([true, false])
      expect([await servesGrpc({ port: http }), await servesHttp(http)]).toEqual([false, true])
    })

    test('a unixs URL is served with TLS, to clients with a certificate', async () => {
      const place = { path: `${server.directory}/secure` }
      expect(await servesGrpc(place, TRUSTED)).toBe(true)
      expect(await servesGrpc(place, STRANGER)).toBe(false)
      expect(await servesGrpc(place)).toBe(false)
    })

    test('a unix URL is served, also after a kill that left its socket behind', async () => {
      const place = { path: `${server.directory}/plain` }
      expect(await servesGrpc(place)).toBe(true)
      await server.restart()
      expect(await servesGrpc(place)).toBe(true)
    })

    /** Over gRPC and over HTTP. */
    async function served(tls?: typeof STRANGER): Promise<boolean[]> {
      const [grpc, http] = server.ports as [number, number]
      return [await servesGrpc({ port: grpc }, tls), await servesHttp(http, tls)]
    }

    test('a port under both http and https serves both', async () => {
      expect(await served()).toEqual([true, true])
      expect(await served(TRUSTED)).toEqual([true, true])
    })

    test('its TLS still demands a good certificate, and a port under https alone demands TLS', async () => {
      expect(await served(STRANGER)).toEqual([false, false])
      expect(await served(REVOKED)).toEqual([false, false])
      expect(await servesGrpc({ port: server.ports[2]! })).toBe(false)
    })
  },
)
