// Settings that bound clients: operations of a transaction, calls of a connection, pings, and the JSON gateway.

import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { EtcdClient, refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { onEachLoneServer } from './support/lone-servers.ts'
import { put } from './support/operations.ts'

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

onEachLoneServer(
  async ({ ports }) => [`--listen-client-urls=http://127.0.0.1:${ports[0]}`, ...FLAGS],
  (server) => {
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

    test('a client is told -max-concurrent-streams', async () => {
      const { session } = (await connected()).grpc
      expect(session.remoteSettings.maxConcurrentStreams).toBe(3)
    })

    test('a client that is silent for -grpc-keepalive-interval is pinged', async () => {
      const client = await connected()
      await once(client.grpc.session, 'ping')
      expect(await refusalOf(client.range({ key: 'a' }))).toBe('accepted')
    })

    test('a client that keeps pinging within -grpc-keepalive-min-time is sent away', async () => {
      const client = await connected()
      const { session } = client.grpc
      client.watch()
      const reasons: string[] = []
      session.on('goaway', (_code, _last, said) => reasons.push(String(said)))
      // In one write: a ping that comes after the server has hung up may take the reason with it.
      for (let i = 0; i < 9; i++) session.ping(() => undefined)
      await expect.poll(() => reasons[0], { timeout: 20_000 }).toBe('too_many_pings')
    })
  },
)
