// Tests leases as a client sees them on any member: granting, renewing, querying, revoking and
// expiry.

import { isDeepStrictEqual } from 'node:util'
import { describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { type EtcdClient, refusalOf, text } from './support/etcd-client.ts'
import { onServer } from './support/servers.ts'
import { eventsOf, putOp, watching } from './support/watching.ts'

const NOT_FOUND = '5 etcdserver: requested lease not found'

async function keysWith(client: EtcdClient, prefix: string): Promise<string[]> {
  const { kvs } = await client.range({ key: prefix, rangeEnd: `${prefix}\xff` })
  return kvs.map(({ key }) => text(key).slice(prefix.length))
}

/**
 * Waits for the expected value, because other members apply a change slightly later than the one
 * that served it.
 */
async function becomes(expected: readonly unknown[], ask: () => Promise<unknown>): Promise<void> {
  const isThere = async () => (isDeepStrictEqual(await ask(), expected) ? true : undefined)
  await eventually(`${expected.join()} from a member`, isThere)
}

onServer((served) => {
  /** Returns the members in rotation, because a lease must look the same through each of them. */
  const member = (number: number): EtcdClient => served.clients[number % served.clients.length]!

  describe('granting', () => {
    test('a lease without an ID gets a unique positive one, and keeps the requested TTL', async () => {
      const { revision } = (await served.client.range({ key: 'x' })).header!
      const grants = Array.from({ length: 10 }, (_, i) => member(i).grant({ TTL: 100n }))
      const leases = await Promise.all(grants)
      for (const { ID, TTL, error, header } of leases) {
        expect({ isPositive: ID > 0n, TTL, error, revision: header!.revision }).toEqual({
          isPositive: true,
          TTL: 100n,
          error: '',
          revision,
        })
      }
      expect(new Set(leases.map(({ ID }) => ID)).size).toBe(10)
      for (const { ID } of leases) await served.client.revoke(ID)
    })

    test('an ID that the client chose is kept, even a negative one, and can be used only once', async () => {
      for (const ID of [4242n, -4242n, 2n ** 63n - 1n, -(2n ** 63n)]) {
        expect(await served.client.grant({ ID, TTL: 60n })).toMatchObject({ ID, TTL: 60n })
        expect(await refusalOf(member(1).grant({ ID, TTL: 60n }))).toBe(
          '9 etcdserver: lease already exists',
        )
        await served.client.revoke(ID)
      }
    })

    test('a TTL too short to outlive an election is raised, and an excessive one is refused', async () => {
      for (const TTL of [1n, 0n, -5n])
        expect(await served.client.grant({ TTL })).toMatchObject({ TTL: 2n })
      expect(await refusalOf(served.client.grant({ TTL: 9_000_000_001n }))).toBe(
        '11 etcdserver: too large lease TTL',
      )
      const { ID, TTL } = await served.client.grant({ TTL: 9_000_000_000n })
      expect(TTL).toBe(9_000_000_000n)
      await served.client.revoke(ID)
    })
  })

  describe('keys on a lease', () => {
    test('are deleted with it in one revision and in key order, with one event each', async () => {
      const prefix = served.prefix()
      const { ID } = await served.client.grant({ TTL: 60n })
      for (const key of ['b', 'c']) await served.client.put({ key: prefix + key, lease: ID })
      const last = await served.client.put({ key: `${prefix}a`, lease: ID })
      const watch = member(1).watch()
      // The member may not have applied the puts yet.
      const startRevision = BigInt(last.header!.revision + 1)
      watch.create({ key: prefix, rangeEnd: `${prefix}\xff`, startRevision })
      await watch.next()
      const { header } = await member(2).revoke(ID)
      const { events } = await watch.next()
      const told = events.map(({ type, kv }) => [
        type,
        text(kv?.key).slice(prefix.length),
        kv?.modRevision,
      ])
      expect(told).toEqual(['a', 'b', 'c'].map((key) => [1, key, header?.revision]))
      expect(await keysWith(served.client, prefix)).toEqual([])
      watch.call.cancel()
    })

    test('are attached only to the lease of their last put', async () => {
      const prefix = served.prefix()
      const [first, second] = [
        (await served.client.grant({ TTL: 60n })).ID,
        (await served.client.grant({ TTL: 60n })).ID,
      ]
      for (const key of ['free', 'moved', 'kept']) {
        await served.client.put({ key: prefix + key, lease: first })
      }
      await served.client.put({ key: `${prefix}free` })
      await served.client.put({ key: `${prefix}moved`, lease: second })
      await served.client.put({ key: `${prefix}kept`, value: 'other', ignoreLease: true })
      expect((await served.client.timeToLive(first, true)).keys.map(text)).toEqual([
        `${prefix}kept`,
      ])
      await served.client.revoke(first)
      expect(await keysWith(served.client, prefix)).toEqual(['free', 'moved'])
      await served.client.revoke(second)
      expect(await keysWith(served.client, prefix)).toEqual(['free'])
    })

    test('need a lease that exists, also within a transaction, which then changes nothing', async () => {
      const key = served.prefix()
      const put = { key, lease: 987_654n }
      expect(await refusalOf(served.client.put(put))).toBe(NOT_FOUND)
      const success = [putOp(key, '', 987_654n)]
      expect(await refusalOf(served.client.txn({ success }))).toBe(NOT_FOUND)
      expect((await served.client.range({ key })).kvs).toEqual([])
    })
  })

  test('revoking a lease without keys leaves the revision alone, and an unknown one is refused', async () => {
    const { ID, header } = await served.client.grant({ TTL: 60n })
    expect((await served.client.revoke(ID)).header?.revision).toBe(header?.revision)
    for (const id of [ID, 0n]) expect(await refusalOf(member(1).revoke(id))).toBe(NOT_FOUND)
  })

  test('TimeToLive returns the remaining time and the attached keys, and -1 for an unknown lease', async () => {
    const { ID } = await served.client.grant({ TTL: 100n })
    const prefix = served.prefix()
    const keys = [`${prefix}a`, `${prefix}b`]
    for (const key of keys) await served.client.put({ key, lease: ID })
    for (const client of served.clients) {
      const { ID: id, TTL, grantedTTL, keys: none } = await client.timeToLive(ID)
      expect({ id, isLess: TTL < 100n && TTL > 80n, grantedTTL, none }).toEqual({
        id: ID,
        isLess: true,
        grantedTTL: 100n,
        none: [],
      })
      await becomes(keys, async () => (await client.timeToLive(ID, true)).keys.map(text).toSorted())
      expect(await client.timeToLive(99_999n)).toMatchObject({
        ID: 99_999n,
        TTL: -1n,
        grantedTTL: 0n,
        keys: [],
      })
    }
    await served.client.revoke(ID)
  })

  test('every member lists all leases, sorted by expiry', async () => {
    const granted = new Map<bigint, bigint>()
    for (const TTL of [3000n, 1000n, 2000n]) {
      granted.set((await served.client.grant({ TTL })).ID, TTL)
    }
    for (const client of served.clients) {
      await becomes([1000n, 2000n, 3000n], async () =>
        (await client.leases()).flatMap((ID) => granted.get(ID) ?? []),
      )
    }
    for (const ID of granted.keys()) await served.client.revoke(ID)
    expect((await served.client.leases()).filter((ID) => granted.has(ID))).toEqual([])
  })

  test('renewals get responses in order through any member, with a TTL of 0 for a lost lease', async () => {
    const { ID, header } = await served.client.grant({ TTL: 100n })
    const revoked = (await served.client.grant({ TTL: 100n })).ID
    await served.client.revoke(revoked)
    for (const client of served.clients) {
      const stream = client.keepAlive()
      const asked = [ID, 99_999n, revoked, 0n, ID]
      for (const id of asked) stream.renew(id)
      for (const id of asked) {
        expect(await stream.next()).toMatchObject({
          header: { revision: header!.revision },
          ID: id,
          TTL: id === ID ? 100n : 0n,
        })
      }
      stream.call.halfClose()
      expect(await stream.call.ended()).toMatchObject({ code: 0 })
    }
    await served.client.revoke(ID)
  })

  describe('over time', { concurrent: true }, () => {
    test('a renewed lease stays, and an unrenewed one expires with its keys, never early', async () => {
      const prefix = served.prefix()
      const kept = (await served.client.grant({ TTL: 4n })).ID
      const startedMs = performance.now()
      const left = (await served.client.grant({ TTL: 7n })).ID
      await served.client.put({ key: `${prefix}kept`, lease: kept })
      for (const key of ['b', 'a']) {
        await served.client.put({ key: prefix + key, value: key, lease: left })
      }
      const watch = await watching(served.client, prefix, { prevKv: true })
      const stream = member(1).keepAlive()
      await eventually(
        'the end of a lease',
        async () => {
          stream.renew(kept)
          expect(await stream.next()).toMatchObject({ TTL: 4n })
          return watch.call.received.length > 1 ? true : undefined
        },
        { everyMs: 200 },
      )
      expect(performance.now() - startedMs).toBeGreaterThan(6000)
      const answer = await watch.next()
      expect(eventsOf(answer)).toEqual(['DELETE a', 'DELETE b'])
      expect(answer.events.map(({ prevKv }) => [text(prevKv?.value), prevKv?.lease])).toEqual([
        ['a', left],
        ['b', left],
      ])
      for (const client of served.clients) expect(await keysWith(client, prefix)).toEqual(['kept'])
      stream.renew(left)
      expect(await stream.next()).toMatchObject({ ID: left, TTL: 0n })
      stream.call.halfClose()
      watch.call.cancel()
      await served.client.revoke(kept)
    })

    test('a renewal restarts the full TTL', async () => {
      const { ID } = await served.client.grant({ TTL: 100n })
      const remaining = async (): Promise<bigint> => (await member(2).timeToLive(ID)).TTL
      await eventually(
        'some of its time has passed',
        async () => ((await remaining()) < 98n ? true : undefined),
        { everyMs: 100 },
      )
      const stream = member(1).keepAlive()
      stream.renew(ID)
      expect((await stream.next()).TTL).toBe(100n)
      expect(await remaining()).toBeGreaterThanOrEqual(98n)
      stream.call.halfClose()
      await served.client.revoke(ID)
    })

    test('an expired lease is not revived, and its renewal returns only once it has been revoked', async () => {
      const key = served.prefix()
      const { ID } = await served.client.grant({ TTL: 4n })
      const grantedMs = performance.now()
      await served.client.put({ key, lease: ID })
      const stream = member(1).keepAlive()
      await eventually(
        'the end of its time',
        () => (performance.now() - grantedMs > 4001 ? true : undefined),
        { everyMs: 1 },
      )
      stream.renew(ID)
      expect(await stream.next()).toMatchObject({ ID, TTL: 0n })
      expect((await served.client.range({ key })).kvs).toEqual([])
      stream.call.halfClose()
    })

    test('leases that expire together all end, even if they exceed one batch of revocations', async () => {
      const prefix = served.prefix()
      const ids: bigint[] = []
      const stream = served.client.keepAlive()
      let renewedMs = 0
      while (ids.length < 510) {
        const grants = Array.from({ length: 10 }, () => served.client.grant({ TTL: 5n }))
        const some = (await Promise.all(grants)).map(({ ID }) => ID)
        await served.client.txn({ success: some.map((ID) => putOp(prefix + ID, '', ID)) })
        ids.push(...some)
        if (ids.length % 50 !== 10) continue
        // All leases expire relative to the last of these renewals.
        renewedMs = performance.now()
        for (const ID of ids) stream.renew(ID)
        for (const ID of ids) expect(await stream.next()).toMatchObject({ ID, TTL: 5n })
      }
      stream.call.halfClose()
      const watch = await watching(served.client, prefix)
      for (const _ of ids) expect((await watch.next(20_000)).events).toHaveLength(1)
      expect(performance.now() - renewedMs).toBeGreaterThan(5000)
      watch.call.cancel()
    })
  })
})
