// Tests what a put writes, keeps and returns, and what a delete removes.

import { describe, expect, test } from 'vitest'
import { type EtcdClient, refusalOf, text } from '../support/etcd-client.ts'
import { below, eventsFrom, fill, namesOf, put, revisionOf } from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

const NO_SUCH_KEY = '3 etcdserver: key not found'
const NO_SUCH_LEASE = '5 etcdserver: requested lease not found'
const HAS_VALUE = '3 etcdserver: value is provided'
const HAS_LEASE = '3 etcdserver: lease is provided'

function sized(length: number): { readonly value: Uint8Array } {
  return { value: new Uint8Array(length) }
}

async function entry(client: EtcdClient, key: string): Promise<unknown> {
  const [found] = (await client.range({ key })).kvs
  return found && { value: text(found.value), lease: found.lease, version: found.version }
}

export function putsCases(served: Served): void {
  const grant = async (): Promise<bigint> => (await served.client.grant({ TTL: 600n })).ID

  describe('a put', () => {
    test('returns the previous entry on request, if there was one', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const lease = await grant()
      expect((await client.put({ key, value: '1', lease, prevKv: true })).prevKv).toBeUndefined()
      const before = (await client.range({ key })).kvs[0]
      expect((await client.put({ key, value: '2' })).prevKv).toBeUndefined()
      expect(text((await client.put({ key, value: '3', prevKv: true })).prevKv?.value)).toBe('2')
      const { header } = await client.put({ key, value: '4' })
      const past = await client.range({ key, revision: BigInt(header!.revision - 3) })
      expect(past.kvs[0]).toEqual(before)
      await client.delete({ key })
      expect((await client.put({ key, prevKv: true })).prevKv).toBeUndefined()
    })

    test('of an empty value creates the key', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const { header } = await client.put({ key })
      const { kvs, count } = await client.range({ key })
      expect(count).toBe(1)
      expect(kvs).toMatchObject([{ createRevision: header!.revision, value: new Uint8Array() }])
    })

    test('attaches the key only to its own lease, or to none', async () => {
      const { client } = served
      const prefix = served.prefix()
      const [first, second] = [await grant(), await grant()]
      const names = ['free', 'moved', 'stays']
      for (const name of names) await client.put({ key: prefix + name, value: '1', lease: first })
      const before = await revisionOf(client)
      await client.put({ key: `${prefix}free`, value: '2' })
      await client.put({ key: `${prefix}moved`, value: '2', lease: second })
      const leases = []
      for (const revision of [before, 0]) {
        const { kvs } = await client.range({ ...below(prefix), revision: BigInt(revision) })
        leases.push(kvs.map(({ lease }) => lease))
      }
      expect(leases).toEqual([
        [first, first, first],
        [0n, second, first],
      ])
      await client.revoke(first)
      expect(namesOf(await client.range(below(prefix)))).toEqual(['free', 'moved'])
      await client.revoke(second)
      expect(namesOf(await client.range(below(prefix)))).toEqual(['free'])
    })

    test('on a lease that does not exist is refused and changes nothing', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const revision = await revisionOf(client)
      expect(await refusalOf(client.put({ key, lease: 4711n }))).toBe(NO_SUCH_LEASE)
      expect(await refusalOf(client.txn({ success: [put({ key, lease: 4711n })] }))).toBe(
        NO_SUCH_LEASE,
      )
      expect(await client.range({ key })).toMatchObject({ count: 0, header: { revision } })
    })

    test('that keeps the value replaces the lease, and the other way round', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const lease = await grant()
      await client.put({ key, value: 'kept' })
      await client.put({ key, lease, ignoreValue: true })
      expect(await entry(client, key)).toEqual({ value: 'kept', lease, version: 2 })
      await client.put({ key, value: 'new', ignoreLease: true })
      expect(await entry(client, key)).toEqual({ value: 'new', lease, version: 3 })
      const { header } = await client.put({ key, ignoreValue: true, ignoreLease: true })
      expect(await entry(client, key)).toEqual({ value: 'new', lease, version: 4 })
      expect((await client.range({ key })).kvs[0]!.modRevision).toBe(header!.revision)
      await client.put({ key, ignoreValue: true })
      expect(await entry(client, key)).toEqual({ value: 'new', lease: 0n, version: 5 })
      await client.revoke(lease)
      expect(await entry(client, key)).toBeDefined()
    })

    test('that keeps the value or lease needs an existing key, and must not give a replacement', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const requests = [
        [{ ignoreValue: true }, NO_SUCH_KEY],
        [{ ignoreLease: true }, NO_SUCH_KEY],
        [{ ignoreValue: true, value: 'x' }, HAS_VALUE],
        [{ ignoreLease: true, lease: 4711n }, HAS_LEASE],
      ] as const
      for (const [fields, refusal] of requests) {
        expect(await refusalOf(client.put({ key, ...fields }))).toBe(refusal)
        expect(await refusalOf(client.txn({ success: [put({ key, ...fields })] }))).toBe(refusal)
      }
      await client.put({ key, value: 'stays' })
      for (const [fields, refusal] of requests.slice(2))
        expect(await refusalOf(client.put({ key, ...fields }))).toBe(refusal)
      expect(await entry(client, key)).toEqual({ value: 'stays', lease: 0n, version: 1 })
    })

    test('above the request size limit is refused, with one of two errors', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const refusal = '3 etcdserver: request is too large'
      expect(await refusalOf(client.put({ key, ...sized(1_600_000) }))).toBe(refusal)
      expect(await refusalOf(client.put({ key, ...sized(2_000_000) }))).toBe(refusal)
      const halves = ['a', 'b'].map((name) => put({ key: key + name, ...sized(800_000) }))
      expect(await refusalOf(client.txn({ success: halves }))).toBe(refusal)
      expect(await refusalOf(client.put({ key, ...sized(2_100_000) }))).toMatch(
        /^8 grpc: received message larger than max \(21000\d\d vs\. 2097152\)$/,
      )
      expect(await refusalOf(client.put({ key, ...sized(1_570_000) }))).toBe('accepted')
      expect((await client.range({ key })).kvs[0]?.value).toHaveLength(1_570_000)
    })
  })

  test('a put that cannot be decoded is an internal error, as gRPC specifies', async () => {
    const request = Uint8Array.of(7, 7, 7)
    const { code } = await served.client.grpc.ask('/etcdserverpb.KV/Put', request)
    expect(code).toBe(13)
  })

  describe('a delete', () => {
    test('removes all keys of its interval in one revision, in their order', async () => {
      const { client } = served
      const prefix = served.prefix()
      const before = await fill(client, prefix, ['c', 'a', 'b', 'x'])
      const { deleted, header } = await client.delete({ key: prefix, rangeEnd: `${prefix}d` })
      expect([deleted, header!.revision]).toEqual([3, before + 1])
      const events = await eventsFrom(client, below(prefix), { revision: before + 1, count: 3 })
      expect(events).toEqual(['DELETE a', 'DELETE b', 'DELETE c'].map((e) => [e, before + 1]))
      expect(namesOf(await client.range(below(prefix)))).toEqual(['x'])
    })

    test('of nothing succeeds', async () => {
      const { client } = served
      const answer = await client.delete({ key: served.prefix(), prevKv: true })
      expect(answer).toMatchObject({ deleted: 0, prevKvs: [] })
    })

    test('returns the removed entries on request, in key order', async () => {
      const { client } = served
      const prefix = served.prefix()
      await fill(client, prefix, ['b', 'c', 'a', 'b'])
      const { kvs } = await client.range(below(prefix))
      expect((await client.delete({ ...below(prefix), prevKv: true })).prevKvs).toEqual(kvs)
      await fill(client, prefix, ['a'])
      expect(await client.delete(below(prefix))).toMatchObject({ deleted: 1, prevKvs: [] })
    })

    test('detaches the key from its lease', async () => {
      const { client } = served
      const prefix = served.prefix()
      const lease = await grant()
      for (const name of ['a', 'b']) await client.put({ key: prefix + name, lease })
      await client.delete({ key: `${prefix}a` })
      const { keys } = await client.timeToLive(lease, true)
      expect(keys.map(text)).toEqual([`${prefix}b`])
      await client.put({ key: `${prefix}a` })
      await client.revoke(lease)
      expect(namesOf(await client.range(below(prefix)))).toEqual(['a'])
    })
  })
}
