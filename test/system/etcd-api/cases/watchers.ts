// Tests the watchers of one call: how they are created, which keys they watch, how they end, and
// their progress.

import { describe, expect, test } from 'vitest'
import type { WatchResponse } from '../../../../member/src/wire/watch.gen.ts'
import { text, type WatchStream } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'
import { created, eventsOf, untilProgress, watching } from '../support/watching.ts'

const EMPTY_RANGE = 'mvcc: watcher range is empty'
const DUPLICATE = 'mvcc: duplicate watch ID provided on the WatchStream'
const COMPACTED = 'etcdserver: mvcc: required revision has been compacted'
/** This range end selects every key from the start key on. */
const TO_THE_END = '\0'

async function refused(stream: WatchStream): Promise<string> {
  const answer = await stream.next()
  expect(answer).toMatchObject({ created: true, canceled: true, watchId: -1n, events: [] })
  expect(answer.header?.revision).toBeGreaterThan(0)
  return answer.cancelReason
}

export function watchersCases(served: Served): void {
  describe('watchers', () => {
    test('get one response each, in request order, even if they are refused', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const stream = client.watch()
      const expected: (bigint | string)[] = []
      for (let i = 0; i < 10; i++) {
        stream.create({ key })
        stream.create({ key, rangeEnd: key })
        stream.create({ key, watchId: BigInt(1000 + i) })
        stream.create({ key, watchId: 1000n })
        stream.create({ key, startRevision: -1n })
        expected.push(BigInt(i), EMPTY_RANGE, BigInt(1000 + i), DUPLICATE, COMPACTED)
      }
      const answers: (bigint | string)[] = []
      for (let i = 0; i < expected.length; i++) {
        const { watchId, cancelReason } = await stream.next()
        answers.push(cancelReason === '' ? watchId : cancelReason)
      }
      expect(answers).toEqual(expected)
      stream.call.cancel()
    })

    test('get the next free id from 0 on, or the one they ask for', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const stream = client.watch()
      for (const watchId of [2n, 0n, 0n, 0n, -5n, 0n]) stream.create({ key, watchId })
      const ids = []
      for (let i = 0; i < 6; i++) ids.push(await created(stream))
      expect(ids).toEqual([2n, 0n, 1n, 3n, -5n, 4n])
      stream.call.cancel()
    })

    test('that are refused get the reason, and the call continues', async () => {
      const { client } = served
      const prefix = served.prefix()
      const stream = client.watch()
      stream.create({ key: `${prefix}b`, rangeEnd: `${prefix}a` })
      expect(await refused(stream)).toBe(EMPTY_RANGE)
      stream.create({ key: prefix, startRevision: -1n })
      expect(await refused(stream)).toBe(COMPACTED)
      stream.create({ key: prefix, watchId: 7n, startRevision: 2n ** 63n - 1n })
      expect(await created(stream)).toBe(7n)
      stream.create({ key: prefix, watchId: 7n })
      expect(await refused(stream)).toBe(DUPLICATE)
      stream.create({ key: prefix })
      expect(await created(stream)).toBe(0n)
      stream.call.cancel()
    })

    test('watch one key, a range, or all from a key on; an empty key means the smallest possible one', async () => {
      const { client } = served
      const prefix = served.prefix()
      const [a, b, c] = [`${prefix}a`, `${prefix}b`, `${prefix}c`]
      const stream = client.watch()
      const ranges = {
        one: { key: a },
        range: { key: a, rangeEnd: c },
        from: { key: b, rangeEnd: TO_THE_END },
        all: { key: '', rangeEnd: TO_THE_END },
        below: { key: '', rangeEnd: a },
        first: { key: '' },
      }
      for (const range of Object.values(ranges)) {
        stream.create(range)
        await created(stream)
      }
      for (const key of ['\0', a, b, c, `${a}a`]) await client.put({ key })
      const heard = Object.keys(ranges).map((name): [string, string[]] => [name, []])
      for (const { watchId, events } of await untilProgress(stream)) {
        for (const { kv } of events) heard[Number(watchId)]![1].push(text(kv?.key))
      }
      expect(Object.fromEntries(heard)).toEqual({
        one: [a],
        range: [a, b, `${a}a`],
        from: [b, c],
        all: ['\0', a, b, c, `${a}a`],
        below: ['\0'],
        first: ['\0'],
      })
      await client.delete({ key: '\0' })
      stream.call.cancel()
    })

    test('get their starting revision before any event', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const { revision } = (await client.put({ key, value: '1' })).header!
      await client.put({ key, value: '2' })
      const stream = client.watch()
      stream.create({ key, startRevision: BigInt(revision) })
      stream.create({ key })
      const answers: WatchResponse[] = []
      let [made, events] = [0, 0]
      while (made < 2 || events < 2) {
        const answer = await stream.next()
        answers.push(answer)
        if (answer.created) made++
        events += answer.events.length
      }
      for (const id of [0n, 1n]) {
        const [first, ...others] = answers.filter(({ watchId }) => watchId === id)
        expect(first).toMatchObject({ created: true, header: { revision: revision + 1 } })
        expect(others.flatMap(eventsOf)).toEqual(id === 0n ? ['PUT a=1', 'PUT a=2'] : [])
      }
      stream.call.cancel()
    })

    test('of a future revision get nothing before it, not even progress', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const { revision } = (await client.put({ key, value: '0' })).header!
      const stream = client.watch()
      stream.create({ key, startRevision: BigInt(revision + 3) })
      await created(stream)
      for (const value of ['1', '2']) {
        stream.requestProgress()
        await client.put({ key, value })
      }
      stream.requestProgress()
      await client.put({ key, value: '3' })
      expect(eventsOf(await stream.next())).toEqual(['PUT a=3'])
      expect(await untilProgress(stream)).toEqual([])
      stream.call.cancel()
    })

    test('that are cancelled get one confirmation and nothing afterwards, and free their ID', async () => {
      const { client } = served
      const key = `${served.prefix()}a`
      const stream = client.watch()
      stream.create({ key })
      stream.create({ key, watchId: 7n })
      expect([await created(stream), await created(stream)]).toEqual([0n, 7n])
      for (let i = 0; i < 3; i++) {
        const { revision } = (await client.put({ key, value: 'x' })).header!
        expect(await untilProgress(stream)).toHaveLength(2)
        stream.cancel(7n)
        expect(await stream.next()).toMatchObject({
          header: { revision },
          created: false,
          canceled: true,
          watchId: 7n,
          compactRevision: 0,
          cancelReason: '',
          events: [],
        })
        await client.put({ key, value: 'y' })
        const heard = await untilProgress(stream)
        expect(heard.map(({ watchId }) => watchId)).toEqual([0n])
        stream.create({ key, watchId: 7n })
        expect(await created(stream)).toBe(7n)
      }
      stream.call.cancel()
    })

    test('are not affected by the cancellation of an unknown ID or by an empty request', async () => {
      const { client } = served
      const prefix = served.prefix()
      const stream = await watching(client, prefix)
      stream.cancel(99n)
      stream.call.send(new Uint8Array(0))
      await client.put({ key: `${prefix}a`, value: 'x' })
      expect(eventsOf(await stream.next())).toEqual(['PUT a=x'])
      stream.call.cancel()
    })

    test('stay open when the client half-closes', async () => {
      const { client } = served
      const prefix = served.prefix()
      const stream = await watching(client, prefix)
      stream.call.halfClose()
      await client.put({ key: `${prefix}a`, value: 'x' })
      expect(eventsOf(await stream.next())).toEqual(['PUT a=x'])
      stream.call.cancel()
    })
  })

  describe('progress', () => {
    test('is reported on request, once for all watchers of a call, and only if it has any', async () => {
      const { client } = served
      const prefix = served.prefix()
      const { revision } = (await client.put({ key: `${prefix}a`, value: '1' })).header!
      const stream = client.watch()
      stream.requestProgress()
      for (let i = 0; i < 3; i++) stream.create({ key: `${prefix}a` })
      for (let i = 0; i < 3; i++) expect(await created(stream)).toBe(BigInt(i))
      stream.requestProgress()
      expect(await stream.next()).toMatchObject({
        header: { revision },
        watchId: -1n,
        created: false,
        canceled: false,
        events: [],
      })
      stream.cancel(0n)
      expect(await stream.next()).toMatchObject({ canceled: true, watchId: 0n })
      stream.call.cancel()
    })

    test('never overtakes an event, and never goes back', async () => {
      const { client } = served
      const prefix = served.prefix()
      const stream = await watching(client, prefix)
      const revisions: number[] = []
      const writing = Promise.all(
        Array.from({ length: 8 }, async (_, writer) => {
          for (let i = 0; i < 25; i++) {
            const put = await client.put({ key: `${prefix}${writer}`, value: String(i) })
            revisions.push(put.header!.revision)
            stream.requestProgress()
          }
        }),
      )
      const heard: number[] = []
      const wrong: string[] = []
      let [progress, notices] = [0, 0]
      while (heard.length < 200) {
        const { header, watchId, events } = await stream.next()
        if (watchId === -1n) {
          notices++
          if (header!.revision < progress) wrong.push(`back to ${header!.revision}`)
          progress = header!.revision
        }
        for (const { kv } of events) {
          if (kv!.modRevision <= progress) wrong.push(`${kv!.modRevision} after ${progress}`)
          heard.push(kv!.modRevision)
        }
      }
      await writing
      expect(wrong).toEqual([])
      expect(heard).toEqual(revisions.toSorted((a, b) => a - b))
      expect(notices).toBeGreaterThan(0)
      stream.call.cancel()
    })
  })
}
