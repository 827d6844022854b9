// Checks the gRPC code and etcd's exact message of every error that a client of keys, leases, locks
// and elections can get. Clients recognise errors by these two, and nothing else is attached.

import { expect, test } from 'vitest'
import * as election from '../../../../member/src/wire/election.gen.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { bytes, type EtcdClient, refusalOf } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'

const MISSING_LEASE = 4711n

function puts(...keys: readonly string[]): Partial<kv.TxnRequest> {
  const values = keys.map((key) => kv.newPutRequest({ key: bytes(key) }))
  return { success: values.map((value) => ({ request: { type: 'requestPut', value } })) }
}

const REFUSALS: Readonly<Record<string, (client: EtcdClient, key: string) => Promise<unknown>>> = {
  '3 etcdserver: key is not provided': (client) => client.range({}),
  '3 etcdserver: key not found': (client, key) => client.put({ key, ignoreValue: true }),
  '3 etcdserver: value is provided': (client, key) =>
    client.put({ key, value: 'a', ignoreValue: true }),
  '3 etcdserver: lease is provided': (client, key) =>
    client.put({ key, lease: 1n, ignoreLease: true }),
  '3 etcdserver: too many operations in txn request': (client, key) =>
    client.txn(puts(...Array.from({ length: 129 }, (_, i) => key + i))),
  '3 etcdserver: duplicate key given in txn request': (client, key) => client.txn(puts(key, key)),
  '3 etcdserver: invalid sort option': (client, key) => client.range({ key, sortOrder: 17 }),
  '3 etcdserver: request is too large': (client, key) =>
    client.put({ key, value: 'x'.repeat(1_600_000) }),
  '11 etcdserver: mvcc: required revision has been compacted': async (client, key) => {
    const { header } = await client.put({ key })
    await client.put({ key })
    await client.compact(header!.revision + 1)
    return client.range({ key, revision: BigInt(header!.revision) })
  },
  '11 etcdserver: mvcc: required revision is a future revision': (client, key) =>
    client.range({ key, revision: 1_000_000_000n }),
  '5 etcdserver: requested lease not found': (client, key) =>
    client.put({ key, lease: MISSING_LEASE }),
  '9 etcdserver: lease already exists': async (client) => {
    const { ID } = await client.grant({ TTL: 60n })
    return client.grant({ TTL: 60n, ID })
  },
  '11 etcdserver: too large lease TTL': (client) => client.grant({ TTL: 9_000_000_001n }),
  '2 election: no leader': (client, key) =>
    client.ask('v3electionpb.Election/Leader', election.encodeLeaderRequest({ name: bytes(key) })),
  '2 "leader" field must be provided': (client) =>
    client.ask('v3electionpb.Election/Resign', new Uint8Array(0)),
}

export function refusalsCases(served: Served): void {
  test.each(Object.entries(REFUSALS))('%s', async (sentence, call) => {
    expect(await refusalOf(call(served.client, served.prefix()))).toBe(sentence)
  })

  test('an error has no details beside its message', async () => {
    const call = served.client.grpc.open('/etcdserverpb.KV/Range')
    const ended = new Promise<object>((resolve) => {
      for (const event of ['response', 'trailers']) {
        call.stream.on(event, (headers: object) => {
          if ('grpc-status' in headers) resolve(headers)
        })
      }
    })
    call.send(new Uint8Array(0))
    expect(Object.keys(await ended)).not.toContain('grpc-status-details-bin')
  })
}
