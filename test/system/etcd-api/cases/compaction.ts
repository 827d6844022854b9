// Tests what a compaction removes and keeps, and when it is refused.

import { describe, expect, test } from 'vitest'
import { refusalOf, text } from '../support/etcd-client.ts'
import { below, eventsFrom, fill, get, namesOf, revisionOf, ZERO } from '../support/operations.ts'
import type { Served } from '../support/servers.ts'

const COMPACTED = '11 etcdserver: mvcc: required revision has been compacted'
const FUTURE = '11 etcdserver: mvcc: required revision is a future revision'

export function compactionCases(served: Served): void {
  // This test must run first on its server, because the later ones compact.
  test('before the first compaction every revision can be read; the first may be at 0, once', async () => {
    const { client } = served
    const now = await fill(client, served.prefix(), ['a', 'a'])
    for (let revision = 1; revision <= now; revision++)
      expect(await refusalOf(client.range({ key: 'x', revision: BigInt(revision) }))).toBe(
        'accepted',
      )
    const stream = client.watch()
    stream.create({ key: 'x', startRevision: -1n })
    expect(`11 ${(await stream.next()).cancelReason}`).toBe(COMPACTED)
    stream.call.cancel()
    const answers = []
    for (const revision of [-1, 0, 0]) answers.push(await refusalOf(client.compact(revision)))
    expect(answers).toEqual([COMPACTED, 'accepted', COMPACTED])
  })

  describe('a compaction', () => {
    test('does not change the revision, and reports it', async () => {
      const { client } = served
      const now = await fill(client, served.prefix(), ['a', 'b', 'a'])
      expect((await client.compact(now - 1)).header!.revision).toBe(now)
      expect(await revisionOf(client)).toBe(now)
    })

    test('is refused at or before the last compaction, and in the future', async () => {
      const { client } = served
      const now = await fill(client, served.prefix(), ['a', 'b', 'c'])
      await client.compact(now - 1)
      const answers = []
      for (const revision of [now - 1, now - 2, 0, -1, now + 1])
        answers.push(await refusalOf(client.compact(revision)))
      expect(answers).toEqual([COMPACTED, COMPACTED, COMPACTED, COMPACTED, FUTURE])
      expect(await refusalOf(client.compact(now))).toBe('accepted')
      expect(await refusalOf(client.compact(now))).toBe(COMPACTED)
    })

    test('makes reads below its revision fail on every member, and keeps its own revision readable', async () => {
      const { client, clients } = served
      const prefix = served.prefix()
      const now = await fill(client, prefix, ['a', 'b', 'a', 'c', 'a'])
      const shown = await client.range({ ...below(prefix), revision: BigInt(now - 2) })
      await client.compact(now - 2)
      for (const other of clients) {
        const at = (revision: number): Promise<unknown> =>
          refusalOf(other.range({ ...below(prefix), revision: BigInt(revision) }))
        expect([await at(now - 3), await at(1), await at(now + 1)]).toEqual([
          COMPACTED,
          COMPACTED,
          FUTURE,
        ])
        const still = await other.range({ ...below(prefix), revision: BigInt(now - 2) })
        expect([still.kvs, still.count]).toEqual([shown.kvs, 2])
        const empty = { key: 'b', rangeEnd: 'a', revision: BigInt(now - 3) }
        expect(await refusalOf(other.range(empty))).toBe(COMPACTED)
        const read = get({ key: prefix, revision: BigInt(now - 3) })
        expect(await refusalOf(other.txn({ success: [read] }))).toBe(COMPACTED)
      }
    })

    test('ends watches that begin below its revision', async () => {
      const { client } = served
      const prefix = served.prefix()
      const now = await fill(client, prefix, ['a', 'a', 'a'])
      await client.compact(now - 1)
      const stream = client.watch()
      stream.create({ key: `${prefix}a`, startRevision: BigInt(now - 2) })
      await stream.next()
      expect(await stream.next()).toMatchObject({ canceled: true, compactRevision: now - 1 })
      stream.call.cancel()
      const events = await eventsFrom(client, below(prefix), { revision: now - 1, count: 2 })
      expect(events).toEqual([
        ['PUT a', now - 1],
        ['PUT a', now],
      ])
    })

    test('keeps the deletions at its revision for watchers that start there', async () => {
      const { client } = served
      const prefix = served.prefix()
      await fill(client, prefix, ['a', 'b', 'c'])
      await client.delete({ key: `${prefix}a` })
      const { revision } = (await client.delete({ key: `${prefix}b` })).header!
      await client.put({ key: `${prefix}d` })
      await client.compact(revision, true)
      const events = await eventsFrom(client, below(prefix), { revision, count: 2 })
      expect(events).toEqual([
        ['DELETE b', revision],
        ['PUT d', revision + 1],
      ])
      const at = await client.range({ ...below(prefix), revision: BigInt(revision) })
      expect(namesOf(at)).toEqual(['c'])
    })

    test('keeps the newest value of each key, and everything that came later', async () => {
      const { client } = served
      const prefix = served.prefix()
      for (const value of ['1', '2', '3', '4']) await client.put({ key: `${prefix}a`, value })
      const now = await revisionOf(client)
      await client.put({ key: `${prefix}b`, value: '5' })
      for (const physical of [false, true]) {
        const at = physical ? now - 1 : now - 2
        await client.compact(at, physical)
        for (let revision = at; revision <= now; revision++) {
          const { kvs } = await client.range({ key: `${prefix}a`, revision: BigInt(revision) })
          expect(kvs).toMatchObject([{ modRevision: revision, version: 4 - now + revision }])
          expect(text(kvs[0]!.value)).toBe(String(4 - now + revision))
        }
      }
      expect(await client.range(below(prefix))).toMatchObject({ count: 2 })
    })

    test('of everything, after everything was deleted, leaves the revision', async () => {
      const { client } = served
      await fill(client, served.prefix(), ['a', 'b'])
      const { revision } = (await client.delete({ key: ZERO, rangeEnd: ZERO })).header!
      await client.compact(revision, true)
      expect(await client.range({ key: ZERO, rangeEnd: ZERO })).toMatchObject({
        count: 0,
        header: { revision },
      })
      expect(await fill(client, served.prefix(), ['a'])).toBe(revision + 1)
    })
  })
}
