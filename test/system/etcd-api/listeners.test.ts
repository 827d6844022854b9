// Tests the client listeners: separate gRPC and HTTP ports, TLS and plain text on one port, Unix
// sockets, and port 0. The same servers also test the settings that limit clients: operations,
// calls, pings and the JSON gateway.

import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectSecurely, type ConnectionOptions } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { EtcdClient, refusalOf } from './support/etcd-client.ts'
import { GrpcClient } from './support/grpc-client.ts'
import { ask } from './support/http-client.ts'
import { onLoneServer } from './support/lone-servers.ts'
import { put } from './support/operations.ts'
import { REVOKED, NO_CERTIFICATE, TRUSTED, writeCertificates } from './support/secure-servers.ts'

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

function servesHttp(port: number, tls?: typeof NO_CERTIFICATE): Promise<boolean> {
  const url = `${tls === undefined ? 'http' : 'https'}://${HOST}:${port}/version`
  return ask(url, tls).then(
    ({ status }) => status === 200,
    () => false,
  )
}

function twins(port: number): string {
  return `http://${HOST}:${port},https://${HOST}:${port}`
}

onLoneServer(
  async ({ directory, ports }) => [
    `--listen-client-urls=http://${HOST}:${ports[0]},unix://${directory}/plain,unixs://${directory}/secure,http://${HOST}:0`,
    `--listen-client-http-urls=http://${HOST}:${ports[1]}`,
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
      expect(await servesGrpc(place, NO_CERTIFICATE)).toBe(false)
      expect(await servesGrpc(place)).toBe(false)
    })

    test('a unix URL is served, also after a kill that left its socket behind', async () => {
      const place = { path: `${server.directory}/plain` }
      expect(await servesGrpc(place)).toBe(true)
      await server.restart()
      expect(await servesGrpc(place)).toBe(true)
    })
  },
)

const FLAGS = [
  '--max-txn-ops=200',
  '--max-concurrent-streams=3',
  '--grpc-keepalive-interval=1s',
  '--grpc-keepalive-timeout=1m',
  '--grpc-keepalive-min-time=1h',
  '--enable-grpc-gateway=false',
]

function puts(length: number) {
  return { success: Array.from({ length }, (_, i) => put({ key: `k${i}` })) }
}

onLoneServer(
  async ({ directory, ports }) => [
    `--listen-client-urls=${twins(ports[0]!)},https://${HOST}:${ports[2]}`,
    ...(await writeCertificates(directory)).flags,
    ...FLAGS,
  ],
  (server) => {
    /** Returns whether gRPC and HTTP are served, in that order. */
    async function served(tls?: typeof NO_CERTIFICATE): Promise<boolean[]> {
      const port = server.ports[0]!
      return [await servesGrpc({ port }, tls), await servesHttp(port, tls)]
    }

    test('a port under both http and https serves both', async () => {
      expect(await served()).toEqual([true, true])
      expect(await served(TRUSTED)).toEqual([true, true])
    })

    test('TLS on that port still requires a valid certificate, and an https-only port requires TLS', async () => {
      expect(await served(NO_CERTIFICATE)).toEqual([false, false])
      expect(await served(REVOKED)).toEqual([false, false])
      expect(await servesGrpc({ port: server.ports[2]! })).toBe(false)
    })

    async function connected(): Promise<EtcdClient> {
      const client = new EtcdClient(`http://127.0.0.1:${server.ports[0]}`)
      onTestFinished(() => client.close())
      await once(client.grpc.session, 'remoteSettings')
      return client
    }

    test('a transaction has at most -max-txn-ops operations', async () => {
      const client = await connected()
      expect(await refusalOf(client.txn(puts(200)))).toBe('accepted')
      expect(await refusalOf(client.txn(puts(201)))).toBe(
        '3 etcdserver: too many operations in txn request',
      )
    })

    test('-enable-grpc-gateway=false removes /v3 and leaves the other endpoints', async () => {
      const url = `http://127.0.0.1:${server.ports[0]}`
      expect((await ask(`${url}/v3/kv/range`, { method: 'POST' })).status).toBe(404)
      expect((await ask(`${url}/version`)).status).toBe(200)
    })

    test('-max-concurrent-streams is announced to clients', async () => {
      const { session } = (await connected()).grpc
      expect(session.remoteSettings.maxConcurrentStreams).toBe(3)
    })

    test('a client that is silent for -grpc-keepalive-interval is pinged', async () => {
      const client = await connected()
      await once(client.grpc.session, 'ping')
      expect(await refusalOf(client.range({ key: 'a' }))).toBe('accepted')
    })

    test('a client that keeps pinging within -grpc-keepalive-min-time gets GOAWAY', async () => {
      const client = await connected()
      const { session } = client.grpc
      client.watch()
      const reasons: string[] = []
      session.on('goaway', (_code, _last, said) => reasons.push(String(said)))
      // The pings go out in one write, because a ping that arrives after the server has closed can
      // cause the GOAWAY reason to be lost.
      for (let i = 0; i < 9; i++) session.ping(() => undefined)
      await expect.poll(() => reasons[0]).toBe('too_many_pings')
    })
  },
)
