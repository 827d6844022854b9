// Tests the events of etcd's Watch API: which are sent, in which order, in how many responses, and
// with which content.

import { describe, expect, test } from 'vitest'
import type { Event } from '../../../../member/src/wire/mvcc.gen.ts'
import {
  encodeWatchCreateRequest,
  newWatchCreateRequest,
  type WatchResponse,
} from '../../../../member/src/wire/watch.gen.ts'
import { bytes, text } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'
import { created, DELETE, eventsOf, nextEvents, PUT, putOp, watching } from '../support/watching.ts'

const NO_PUTS = 0
const NO_DELETES = 1
/** The number of revisions, which is more than etcd puts into one response. */
const COUNT = 1200

export function watchCases(served: Served): void {
  describe('events', () => {
    test('arrive in order, one response for each revision, with the revision in its header', async () => {
      const { client } = served
      const prefix = served.prefix()
      const stream = await watching(client, prefix)
      await client.txn({ success: [putOp(`${prefix}b`, '2'), putOp(`${prefix}a`, '1')] })
      await client.put({ key: `${prefix}b`, value: '3' })
      const { revision } = (await client.delete({ key: prefix, rangeEnd: `${prefix}z` })).header!
      const answers = [await stream.next(), await stream.next(), await stream.next()]
      expect(answers.map(eventsOf)).toEqual([
        ['PUT b=2', 'PUT a=1'],
        ['PUT b=3'],
        ['DELETE a', 'DELETE b'],
      ])
      expect(answers.map(({ header }) => header!.revision - revision)).toEqual([-2, -1, 0])
      stream.call.cancel()
    })

    test('carry the whole entry for a put, and the key and revision for a deletion', async () => {
      const { client } = served
      const prefix = served.prefix()
      const key = `${prefix}a`
      const stream = await watching(client, prefix)
      const { ID } = await client.grant({ TTL: 60n })
      const { revision } = (await client.put({ key, value: '1' })).header!
      await client.put({ key, value: '2', lease: ID })
      await client.delete({ key })
      const none = { createRevision: 0, version: 0, lease: 0n, value: bytes('') }
      const entry = { key: bytes(key), createRevision: revision }
      const events: Event[] = []
      for (let i = 0; i < 3; i++) events.push(...(await stream.next()).events)
      expect(events).toEqual([
        {
          type: PUT,
          kv: { ...entry, modRevision: revision, version: 1, lease: 0n, value: bytes('1') },
          prevKv: undefined,
        },
        {
          type: PUT,
          kv: { ...entry, modRevision: revision + 1, version: 2, lease: ID, value: bytes('2') },
          prevKv: undefined,
        },
        {
          type: DELETE,
          kv: { ...none, key: bytes(key), modRevision: revision + 2 },
          prevKv: undefined,
        },
      ])
      await client.revoke(ID)
      stream.call.cancel()
    })

    test('carry the previous entry on request, unless they create the key', async () => {
      const { client } = served
      const prefix = served.prefix()
      const key = `${prefix}a`
      const { revision } = (await client.range({ key })).header!
      const stream = await watching(client, prefix, { prevKv: true })
      const { ID } = await client.grant({ TTL: 60n })
      for (const value of ['1', '2']) await client.put({ key, value })
      await client.delete({ key })
      await client.put({ key, value: '3', lease: ID })
      await client.revoke(ID)
      const past = await watching(client, prefix, {
        prevKv: true,
        startRevision: BigInt(revision + 1),
      })
      for (const watched of [stream, past]) {
        const events: Event[] = []
        while (events.length < 5) events.push(...(await watched.next()).events)
        const before = events.map(({ prevKv }) => prevKv && [text(prevKv.value), prevKv.version])
        expect(before).toEqual([undefined, ['1', 1], ['2', 2], undefined, ['3', 1]])
        expect(events[4]!.prevKv).toMatchObject({ lease: ID, modRevision: revision + 4 })
        watched.call.cancel()
      }
    })

    test('of a filtered type are never sent, and neither are empty responses', async () => {
      const { client } = served
      const prefix = served.prefix()
      const puts = await watching(client, prefix, { filters: [NO_DELETES] })
      const deletes = await watching(client, prefix, { filters: [NO_PUTS] })
      const none = await watching(client, prefix, { filters: [NO_PUTS, NO_DELETES] })
      for (const key of ['a', 'b']) {
        await client.put({ key: prefix + key, value: key })
        await client.delete({ key: prefix + key })
      }
      const heard = [await puts.next(), await puts.next(), await deletes.next()]
      heard.push(await deletes.next())
      expect(heard.map(eventsOf)).toEqual([['PUT a=a'], ['PUT b=b'], ['DELETE a'], ['DELETE b']])
      none.requestProgress()
      expect(await none.next()).toMatchObject({ watchId: -1n, events: [] })
      for (const stream of [puts, deletes, none]) stream.call.cancel()
    })

    test('are filtered also for clients that write repeated fields one by one', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const filter = [5 << 3, NO_PUTS]
      const fields = encodeWatchCreateRequest(newWatchCreateRequest({ key: bytes(key) }))
      const create = [...fields, ...filter]
      const stream = client.watch()
      stream.call.send(Uint8Array.of((1 << 3) | 2, create.length, ...create))
      await created(stream)
      await client.put({ key })
      await client.delete({ key })
      expect(eventsOf(await stream.next())).toEqual(['DELETE a'])
      stream.call.cancel()
    })

    test('reach watchers of every member', async () => {
      const prefix = served.prefix()
      const streams = served.clients.map((client) => client.watch())
      for (const stream of streams) {
        stream.create({ key: `${prefix}a` })
        await created(stream)
      }
      await served.client.put({ key: `${prefix}a`, value: 'x' })
      for (const stream of streams) {
        expect(eventsOf(await stream.next())).toEqual(['PUT a=x'])
        stream.call.cancel()
      }
    })

    test('larger than a message arrive in one piece, unless fragments were requested', async () => {
      const { client } = served
      const prefix = served.prefix()
      for (const key of ['a', 'b', 'c', 'd']) {
        await client.put({ key: prefix + key, value: new Uint8Array(1_000_000) })
      }
      const whole = await watching(client, prefix, { prevKv: true })
      const parts = await watching(client, prefix, { prevKv: true, fragment: true })
      const { header } = await client.delete({ key: prefix, rangeEnd: `${prefix}z` })
      const all = ['DELETE a', 'DELETE b', 'DELETE c', 'DELETE d']
      const answer = await whole.next()
      expect({ events: eventsOf(answer), fragment: answer.fragment }).toEqual({
        events: all,
        fragment: false,
      })
      const answers: WatchResponse[] = []
      do answers.push(await parts.next())
      while (answers.at(-1)!.fragment)
      expect(answers.length).toBeGreaterThan(1)
      expect(answers.flatMap(eventsOf)).toEqual(all)
      for (const { header: own, watchId, events } of answers) {
        expect({ revision: own!.revision, watchId }).toEqual({
          revision: header!.revision,
          watchId: 0n,
        })
        expect(events.length).toBeGreaterThan(0)
      }
      const past = await watching(client, prefix, {
        prevKv: true,
        fragment: true,
        startRevision: BigInt(header!.revision),
      })
      const later: WatchResponse[] = []
      do later.push(await past.next())
      while (later.at(-1)!.fragment)
      expect(later.flatMap(eventsOf)).toEqual(all)
      // For history, etcd occasionally sends the first events unfragmented.
      expect(served.isEtcd || later.length > 1).toBe(true)
      for (const stream of [whole, parts, past]) stream.call.cancel()
    })
  })

  describe('history', () => {
    test('arrives first, from the requested revision, and is followed by new events', async () => {
      const { client } = served
      const prefix = served.prefix()
      await client.put({ key: `${prefix}a`, value: '1' })
      const { revision } = (await client.put({ key: `${prefix}a`, value: '2' })).header!
      await client.put({ key: `${prefix}a`, value: '3' })
      const stream = await watching(client, prefix, { startRevision: BigInt(revision) })
      expect(await nextEvents(stream, 2)).toEqual(['PUT a=2', 'PUT a=3'])
      await client.put({ key: `${prefix}a`, value: '4' })
      expect(await nextEvents(stream, 1)).toEqual(['PUT a=4'])
      stream.call.cancel()
    })

    test("is complete, in whole revisions, and its headers carry the store's revision", async () => {
      const { client } = served
      const prefix = served.prefix()
      const { revision } = (await client.range({ key: prefix })).header!
      const expected: string[] = []
      const puts: Promise<unknown>[] = []
      for (let i = 0; i < COUNT; i++) {
        const both = [putOp(`${prefix}b`, String(i)), putOp(`${prefix}a`, String(i))]
        expected.push(`PUT b=${i}`, `PUT a=${i}`)
        puts.push(client.txn({ success: both }))
        if (puts.length === 12) await Promise.all(puts.splice(0))
      }
      const stream = await watching(client, prefix, { startRevision: BigInt(revision + 1) })
      const answers: WatchResponse[] = []
      while (answers.flatMap(({ events }) => events).length < 2 * COUNT)
        answers.push(await stream.next())
      const revisions = answers.map(({ events }) => events.map(({ kv }) => kv!.modRevision))
      const inOrder = Array.from({ length: 2 * COUNT }, (_, i) => revision + 1 + Math.floor(i / 2))
      expect(revisions.flat()).toEqual(inOrder)
      expect(revisions.every(({ length }) => length % 2 === 0)).toBe(true)
      expect(answers.flatMap(eventsOf).toSorted()).toEqual(expected.toSorted())
      expect(new Set(answers.map(({ header }) => header!.revision))).toEqual(
        new Set([revision + COUNT]),
      )
      stream.call.cancel()
    })

    test('resumes where a client stopped, without gaps or duplicates', async () => {
      const { client } = served
      const prefix = served.prefix()
      const { revision } = (await client.range({ key: prefix })).header!
      const heard: number[] = []
      const writing = (async () => {
        for (let i = 0; i < 100; i++) await client.put({ key: `${prefix}a`, value: String(i) })
      })()
      while (heard.length < 100) {
        const startRevision = BigInt((heard.at(-1) ?? revision) + 1)
        const stream = await watching(client, prefix, { startRevision })
        for (let i = 0; i < 10 && heard.length < 100; i++) {
          for (const { kv } of (await stream.next()).events) heard.push(kv!.modRevision)
        }
        stream.call.cancel()
      }
      await writing
      expect(heard).toEqual(Array.from({ length: 100 }, (_, i) => revision + 1 + i))
    })

    test('that was compacted cancels the watcher with the compaction revision', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const { revision } = (await client.put({ key, value: '1' })).header!
      for (const value of ['2', '3']) await client.put({ key, value })
      await client.compact(revision + 2)
      const stream = client.watch()
      stream.create({ key, startRevision: BigInt(revision), watchId: 7n })
      expect(await created(stream)).toBe(7n)
      const ended = await stream.next()
      expect(ended).toMatchObject({
        header: { revision: 0 },
        created: false,
        canceled: true,
        cancelReason: '',
        watchId: 7n,
        compactRevision: revision + 2,
        events: [],
      })
      expect(ended.header!.clusterId).toBe((await client.range({ key })).header!.clusterId)
      stream.create({ key, startRevision: BigInt(revision + 2), prevKv: true })
      await created(stream)
      const first = await stream.next()
      expect(eventsOf(first)).toEqual(['PUT a=3'])
      // A version that was compacted a moment ago may still be present.
      const before = first.events[0]?.prevKv?.value
      expect([undefined, '2']).toContain(before && Buffer.from(before).toString())
      stream.call.cancel()
    })
  })
}
