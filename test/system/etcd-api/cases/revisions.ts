// Tests how revisions are counted, and which revision each response reports.

import { describe, expect, test } from 'vitest'
import type { ResponseHeader } from '../../../../member/src/wire/kv.gen.ts'
import { eventually } from '../../../support/eventually.ts'
import { bytes, type EtcdClient } from '../support/etcd-client.ts'
import {
  below,
  eventsFrom,
  fill,
  get,
  guard,
  nested,
  put,
  remove,
  revisionOf,
  ZERO,
} from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

/** Methods of the other services, none of which concerns keys. */
const NOT_ABOUT_KEYS = [
  'Cluster/MemberList',
  'Maintenance/Alarm',
  'Maintenance/Status',
  'Maintenance/Defragment',
  'Auth/AuthStatus',
  'Auth/RoleAdd',
  'Auth/UserList',
]

/** Returns a message whose first field is this text. */
function named(name: string): Uint8Array {
  return Uint8Array.of(10, name.length, ...bytes(name))
}

const OK = 0

/** Returns the header of each kind of key and lease response. */
async function headers(client: EtcdClient, key: string): Promise<ResponseHeader[]> {
  const grant = await client.grant({ TTL: 600n })
  const alive = client.keepAlive()
  alive.renew(grant.ID)
  const answers = [
    await client.put({ key }),
    await client.range({ key }),
    await client.txn({}),
    await client.txn({ success: [put({ key })] }),
    await client.delete({ key }),
    await client.compact(await revisionOf(client)),
    grant,
    await alive.next(),
    await client.timeToLive(grant.ID),
    await client.revoke(grant.ID),
  ]
  alive.call.cancel()
  return answers.map(({ header }) => header!)
}

/** Returns a header that has only a revision. */
function only(revision: number): ResponseHeader {
  return { clusterId: 0n, memberId: 0n, raftTerm: 0, revision }
}

export function revisionsCases(served: Served): void {
  // This test must run first on its server, because all the others write.
  test('a store that was never written to has revision 1, its first change revision 2', async () => {
    const { client } = served
    expect(await revisionOf(client)).toBe(1)
    expect((await client.put({ key: `${served.prefix()}a` })).header!.revision).toBe(2)
  })

  describe('the revision rises by one', () => {
    test('with each put, even of the same value and lease', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const { ID: lease } = await client.grant({ TTL: 600n })
      const first = (await client.put({ key, value: '1', lease })).header!.revision
      const second = (await client.put({ key, value: '1', lease })).header!.revision
      expect(second).toBe(first + 1)
      const { kvs } = await client.range({ key })
      expect(kvs).toMatchObject([{ createRevision: first, modRevision: second, version: 2 }])
    })

    test('with each request that changes something, however many keys it changes', async () => {
      const { client } = served
      const prefix = served.prefix()
      const { ID: lease } = await client.grant({ TTL: 600n })
      const before = await fill(client, prefix, ['a', 'b', 'c'])
      expect((await client.delete(below(prefix))).header!.revision).toBe(before + 1)
      const inner = nested({
        success: [put({ key: `${prefix}c`, lease }), remove({ key: 'none' })],
      })
      const puts = ['a', 'b'].map((name) => put({ key: prefix + name, lease }))
      expect((await client.txn({ success: [...puts, inner] })).header!.revision).toBe(before + 2)
      expect((await client.range(below(prefix))).count).toBe(3)
      expect((await client.revoke(lease)).header!.revision).toBe(before + 3)
      expect((await client.range(below(prefix))).count).toBe(0)
      expect(await revisionOf(client)).toBe(before + 3)
    })

    test('when a lease expires, once for all of its keys', async () => {
      const { client } = served
      const prefix = served.prefix()
      const { ID: lease } = await client.grant({ TTL: 1n })
      for (const name of ['a', 'b']) await client.put({ key: prefix + name, lease })
      const before = await revisionOf(client)
      const gone = await eventually(
        'the end of a lease',
        async () => {
          const { count, header } = await client.range(below(prefix))
          return count === 0 ? header!.revision : undefined
        },
        { everyMs: 100 },
      )
      expect(gone).toBe(before + 1)
    })
  })

  describe('the revision stays', () => {
    test('with any request that changes no key', async () => {
      const { client } = served
      const prefix = served.prefix()
      const revision = await fill(client, prefix, ['a', 'b'])
      const missing = { key: `${prefix}x`, rangeEnd: `${prefix}z` }
      const { ID } = await client.grant({ TTL: 600n })
      const alive = client.keepAlive()
      const calls: Record<string, () => Promise<unknown>> = {
        'a read': () => client.range(below(prefix)),
        'a delete of nothing': () => client.delete(missing),
        'a transaction that does nothing': () => client.txn({}),
        'a transaction that reads': () => client.txn({ success: [get(below(prefix))] }),
        'a transaction that deletes nothing': () =>
          client.txn({ success: [remove(missing), nested({ success: [remove(missing)] })] }),
        'a transaction whose other branch writes': () =>
          client.txn({
            compare: [guard(`${prefix}a`, 'version', '=', 7)],
            success: [put({ key: `${prefix}a` })],
          }),
        'a grant': () => client.grant({ TTL: 600n }),
        'a renewal': () => {
          alive.renew(ID)
          return alive.next()
        },
        'the end of a lease without keys': () => client.revoke(ID),
        'a compaction': () => client.compact(revision - 1),
      }
      for (const [name, call] of Object.entries(calls)) {
        await call()
        expect([name, await revisionOf(client)]).toEqual([name, revision])
      }
      alive.call.cancel()
    })

    test('with calls about members, alarms and users', async () => {
      const { client } = served
      const revision = await revisionOf(client)
      for (const method of NOT_ABOUT_KEYS) {
        const request = method === 'Auth/RoleAdd' ? named('somebody') : bytes('')
        const { code } = await client.grpc.ask(`/etcdserverpb.${method}`, request)
        expect([method, code]).toEqual([method, OK])
      }
      expect(await revisionOf(client)).toBe(revision)
    })
  })

  describe('a key', () => {
    test('knows the revisions of its first and its latest put, and how many there were', async () => {
      const { client } = served
      const prefix = served.prefix()
      const lifeOf = async (key: string): Promise<unknown> => {
        const [record] = (await client.range({ key })).kvs
        return record && [record.createRevision, record.modRevision, record.version]
      }
      const key = `${prefix}a`
      const first = await fill(client, prefix, ['a'])
      expect(await lifeOf(key)).toEqual([first, first, 1])
      const third = await fill(client, prefix, ['a', 'a', 'other'])
      expect(await lifeOf(key)).toEqual([first, third - 1, 3])
      await client.delete({ key })
      expect(await lifeOf(key)).toBeUndefined()
      const again = await fill(client, prefix, ['a'])
      expect(await lifeOf(key)).toEqual([again, again, 1])
    })

    test('that is deleted and put in one transaction is recreated in the same revision', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      await client.put({ key, value: 'old' })
      await client.put({ key, value: 'old' })
      const success = [remove({ key, rangeEnd: ZERO }), put({ key, value: 'new' })]
      const { revision } = (await client.txn({ success })).header!
      const { kvs } = await client.range({ key })
      expect(kvs).toMatchObject([
        { createRevision: revision, modRevision: revision, version: 1, value: bytes('new') },
      ])
      const events = await eventsFrom(client, { key }, { revision, count: 2 })
      expect(events).toEqual([
        ['DELETE a', revision],
        ['PUT a', revision],
      ])
    })
  })

  test('the changes of one revision are delivered in the order in which they were made', async () => {
    const { client } = served
    const prefix = served.prefix()
    await fill(client, prefix, ['y', 'x'])
    const success = [
      put({ key: `${prefix}c` }),
      nested({ success: [put({ key: `${prefix}b` })] }),
      remove({ key: `${prefix}x`, rangeEnd: `${prefix}z` }),
      put({ key: `${prefix}a` }),
    ]
    const { revision } = (await client.txn({ success })).header!
    const events = await eventsFrom(client, below(prefix), { revision, count: 5 })
    const names = ['PUT c', 'PUT b', 'DELETE x', 'DELETE y', 'PUT a']
    expect(events).toEqual(names.map((name) => [name, revision]))
  })

  describe('a response', () => {
    test('reports its cluster, member and term', async () => {
      const key = `${served.prefix()}a`
      const clusters = new Set<unknown>()
      const members = new Set<unknown>()
      for (const client of served.clients) {
        const all = await headers(client, key)
        const ids = new Set(all.map(({ memberId }) => memberId))
        expect(ids.size).toBe(1)
        for (const id of ids) members.add(id)
        for (const { clusterId, raftTerm } of all) {
          clusters.add(clusterId)
          expect(raftTerm).toBeGreaterThan(0)
        }
      }
      expect([clusters.size, members.size]).toEqual([1, served.clients.length])
    })

    test('to a read names the current revision, whichever was read', async () => {
      const { client } = served
      const prefix = served.prefix()
      const now = await fill(client, prefix, ['a', 'a', 'a'])
      const reads = [{}, { revision: BigInt(now - 2) }, { countOnly: true }, { limit: 1n }]
      for (const fields of reads) {
        const { header } = await client.range({ key: `${prefix}a`, ...fields })
        expect(header!.revision).toBe(now)
      }
    })

    test('to a change names its revision, which is that of the keys it has written', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const compare = [guard(key, 'mod', '=', 0)]
      const created = await client.txn({ compare, success: [put({ key })] })
      expect((await client.range({ key })).kvs[0]!.modRevision).toBe(created.header!.revision)
      const putAgain = await client.put({ key })
      expect((await client.range({ key })).kvs[0]!.modRevision).toBe(putAgain.header!.revision)
      const removed = await client.delete({ key })
      expect(removed.header!.revision).toBe(putAgain.header!.revision + 1)
      expect((await client.delete({ key })).header!.revision).toBe(removed.header!.revision)
      expect((await client.txn({ success: [remove({ key })] })).header!.revision).toBe(
        removed.header!.revision,
      )
    })

    test('to a compaction or about a lease names the current revision', async () => {
      const { client } = served
      const now = await fill(client, served.prefix(), ['a', 'b'])
      const { header, ID } = await client.grant({ TTL: 600n })
      const others = [
        await client.compact(now - 1),
        await client.timeToLive(ID),
        await client.revoke(ID),
      ]
      expect([header, ...others.map((answer) => answer.header)].map((h) => h!.revision)).toEqual(
        Array(4).fill(now),
      )
    })

    test("nested in a transaction's response has only a revision, which is the old one until the first change", async () => {
      const { client } = served
      const prefix = served.prefix()
      const old = await fill(client, prefix, ['a'])
      const key = `${prefix}a`
      const inner = nested({ success: [get({ key }), put({ key: `${prefix}b` }), get({ key })] })
      const success = [get({ key }), remove({ key: 'none' }), inner, remove({ key: 'none' })]
      const { header, responses } = await client.txn({ success: [...success, put({ key })] })
      expect(header!.revision).toBe(old + 1)
      expect(responses.map(({ response }) => response!.value.header)).toEqual(
        [old, old, 0, old + 1, old + 1].map(only),
      )
      const within = responses[2]!.response!
      if (within.type !== 'responseTxn') throw new Error('no answer of a transaction')
      expect(within.value.responses.map(({ response }) => response!.value.header)).toEqual(
        [old, old + 1, old + 1].map(only),
      )
    })
  })
}
