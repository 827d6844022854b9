// Tests combined options and overlapping calls: watchers of a slow client, streamed ranges,
// elections and costly reads.

import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  CostlyReads,
  RUNNING_MAX,
} from '../../../../member/src/store/node/requests/costly-reads.ts'
import { Pings } from '../../../../member/src/net/grpc/pings.ts'
import * as election from '../../../../member/src/wire/election.gen.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import * as watch from '../../../../member/src/wire/watch.gen.ts'
import { text } from '../../../system/etcd-api/support/etcd-client.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { ApplyingMember, PROGRESS_MS } from './applying-member.ts'

const KEYS = { key: Buffer.from('a'), rangeEnd: Buffer.from('b') }
const WATCH = '/etcdserverpb.Watch/Watch'
const PROGRESS = watch.encodeWatchRequest({ requestUnion: { type: 'progressRequest', value: {} } })

function creation(fields: Partial<watch.WatchCreateRequest> = {}): Uint8Array {
  const value = watch.newWatchCreateRequest({ ...KEYS, ...fields })
  return watch.encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
}

function heardBy({ messages }: { readonly messages: Uint8Array[] }): watch.WatchResponse[] {
  return messages.splice(0).map((message) => watch.decodeWatchResponse(message))
}

describe('watchers of one call', () => {
  const KINDS = [false, true].flatMap((prevKv) =>
    ([[], [0], [1]] as const).map((filters) => ({ prevKv, filters })),
  )

  test.each([1, 2, 3])(
    'each get their events once, and no progress notification ahead of them, however the client reads (seed %d)',
    async (seed) => {
      const [member, prng] = [new ApplyingMember(), new SeededPrng(seed)]
      const client = member.open(WATCH)
      const values = new Map<string, string>()
      const changes: { revision: number; type: number; before: string | undefined }[] = []
      for (let step = 0; step < 120; step++) {
        const kind = KINDS[step / 10]
        if (kind !== undefined) client.handler.message(creation({ ...kind, startRevision: 2n }))
        const key = `a${prng.next(3)}`
        const before = values.get(key)
        const type = before === undefined ? 0 : prng.next(2)
        if (type === 0) values.set(key, `${step}`)
        else values.delete(key)
        const revision = type === 0 ? member.put(key, `${step}`) : member.delete(key)
        changes.push({ revision, type, before })
        client.isReady = prng.next(2) === 0 || step === 119
        if (prng.next(3) === 0) client.handler.message(PROGRESS)
        if (prng.next(3) === 0 || step === 119) client.handler.ready()
        await setImmediate()
      }
      const heard = KINDS.map((): unknown[] => [])
      let toldRevision = 0
      for (const { watchId, header, events, created } of heardBy(client)) {
        if (watchId === -1n || created) toldRevision = created ? 0 : header!.revision
        for (const { type, kv: record, prevKv } of events) {
          expect(record!.modRevision).toBeGreaterThan(toldRevision)
          heard[Number(watchId)]!.push([record!.modRevision, type, prevKv && text(prevKv.value)])
        }
      }
      const expected = KINDS.map(({ prevKv, filters }) =>
        changes
          .filter(({ type }) => filters[0] !== type)
          .map(({ revision, type, before }) => [revision, type, prevKv ? before : undefined]),
      )
      expect(heard).toEqual(expected)
    },
  )

  test('are assigned IDs that the client has not chosen', () => {
    const client = new ApplyingMember().open(WATCH)
    for (const watchId of [1n, 2n, 0n, 0n, 4n, 0n]) client.handler.message(creation({ watchId }))
    expect(heardBy(client).map(({ watchId }) => watchId)).toEqual([1n, 2n, 0n, 3n, 4n, 5n])
  })

  test('get one progress notification for all the requests made while the client was behind', () => {
    const client = new ApplyingMember().open(WATCH)
    client.isReady = false
    client.handler.message(creation())
    heardBy(client)
    for (let round = 0; round < 3; round++) {
      for (let i = 0; i < 40_000; i++) client.handler.message(PROGRESS)
      client.handler.ready()
      expect(heardBy(client)).toMatchObject([{ watchId: -1n }])
    }
    client.handler.ready()
    expect([heardBy(client), client.ending]).toEqual([[], undefined])
  })

  test('get a progress notification after each idle interval if they requested it', () => {
    const member = new ApplyingMember()
    member.server.start()
    const client = member.open(WATCH)
    for (const [key, progressNotify] of [
      ['a', true],
      ['b', false],
      ['c', true],
    ] as const) {
      const rangeEnd = new Uint8Array(0)
      client.handler.message(creation({ key: Buffer.from(key), rangeEnd, progressNotify }))
    }
    const told = ['a', 'x', 'c', 'a', 'x'].map((key) => {
      member.put(key)
      heardBy(client)
      member.timers.advance(PROGRESS_MS)
      return heardBy(client).map(({ watchId }) => watchId)
    })
    expect(told).toEqual([[2n], [0n, 2n], [0n], [2n], [0n, 2n]])
  })

  test('get every fragment under their own ID, and previous values count towards its size', () => {
    const member = new ApplyingMember()
    for (let i = 0; i < 5; i++) member.put(`a${i}`, 'x'.repeat(200_000))
    const clients = [true, true, false].map((fragment) => {
      const client = member.open(WATCH)
      client.handler.message(creation({ watchId: 7n, fragment, prevKv: true }))
      heardBy(client)
      return client
    })
    member.apply({ type: 'deleteRange', ...KEYS })
    const said = clients.map((client) =>
      heardBy(client).map(({ watchId, events, fragment }) =>
        [watchId, events.length, fragment].join(' '),
      ),
    )
    const inParts = ['7 2 true', '7 2 true', '7 1 false']
    expect(said).toEqual([inParts, inParts, ['7 5 false']])
  })
})

test('RangeStream returns the same as Range, with any limit and at any revision', async () => {
  const member = new ApplyingMember()
  // Each key is a prefix of the next, which is its immediate successor.
  for (let i = 0; i < 300; i++) member.put('a'.padEnd(i + 1, '\0'), 'old')
  const old = BigInt(member.store.revision)
  member.delete('a')
  member.put('a'.padEnd(290, '\0'), 'new')
  for (const limit of [0n, 1n, 256n, 257n, 299n, 300n]) {
    for (const fields of [{}, { revision: old }, { revision: old, keysOnly: true }]) {
      const request = kv.encodeRangeRequest(kv.newRangeRequest({ ...KEYS, limit, ...fields }))
      const [whole] = (await member.request('/etcdserverpb.KV/Range', request)).messages
      const { messages } = await member.request('/etcdserverpb.KV/RangeStream', request)
      const pieces = messages.map((message) => kv.decodeRangeStreamResponse(message).rangeResponse!)
      const kvs = pieces.flatMap((piece) => piece.kvs)
      const joined = kv.encodeRangeResponse({ ...pieces.at(-1)!, kvs })
      expect(Buffer.compare(joined, kv.encodeRangeResponse(kv.decodeRangeResponse(whole!)))).toBe(0)
    }
  }
})

const path = (method: string): string => `/v3electionpb.Election/${method}`

describe('an election', () => {
  const name = KEYS.key
  function scene() {
    const member = new ApplyingMember()
    for (const number of [1, 2, 3]) member.grant(number)
    const campaign = (lease: bigint, value = '') =>
      member.request(
        path('Campaign'),
        election.encodeCampaignRequest({ name, lease, value: Buffer.from(value) }),
      )
    return { member, campaign }
  }

  test('ignores Proclaim and Resign with the key of an earlier term of the same lease', async () => {
    const { member, campaign } = scene()
    const { leader } = election.decodeCampaignResponse((await campaign(1n)).messages[0]!)
    const resignation = election.encodeResignRequest({ leader })
    await member.request(path('Resign'), resignation)
    await campaign(1n, 'second')
    const proclamation = election.encodeProclaimRequest({ leader, value: name })
    expect((await member.request(path('Proclaim'), proclamation)).ending).toBe(
      '2 election: not leader',
    )
    await member.request(path('Resign'), resignation)
    expect(text(member.store.get(leader!.key)!.value)).toBe('second')
  })

  test('keeps the position and lease of a candidate that campaigns again or changes its value', async () => {
    const { member, campaign } = scene()
    await campaign(1n)
    const [second, third] = [await campaign(2n), await campaign(3n)]
    const again = await campaign(2n, 'new')
    member.put('a/1', 'a change is no end')
    await setImmediate()
    expect(second.ending).toBeUndefined()
    member.delete('a/1')
    await setImmediate()
    expect([second.ending, again.ending, third.ending]).toEqual(['0', '0', undefined])
    member.apply({ type: 'leaseRevoke', id: '2'.padStart(16, '0') })
    await setImmediate()
    expect(third.ending).toBe('0')
  })

  test('is not won with a key that was deleted and recreated behind another candidate', async () => {
    const { member, campaign } = scene()
    await campaign(1n)
    const second = await campaign(2n)
    member.delete('a/2')
    await campaign(3n)
    member.put('a/2')
    member.delete('a/1')
    await setImmediate()
    expect(second.ending).toBe('2 mutex: session is expired')
  })

  test.each([
    [false, ['first', 'second', 'third', 'next']],
    [true, ['first', 'next']],
  ])('is reported to a slow observer, also after a compaction (%s)', async (compacts, expected) => {
    const { member } = scene()
    member.put('a/1', 'first')
    const client = member.open(path('Observe'))
    client.isReady = false
    client.handler.message(election.encodeLeaderRequest({ name }))
    await setImmediate()
    for (const value of ['second', 'third']) member.put('a/1', value)
    member.put('a/2', 'next')
    member.delete('a/1')
    if (compacts) member.compact()
    for (let i = 0; i < 5; i++) {
      client.handler.ready()
      await setImmediate()
    }
    const told = client.messages.map((message) => election.decodeLeaderResponse(message).kv!)
    expect(told.map(({ value }) => text(value))).toEqual(expected)
  })
})

function* work(fails: boolean): Generator<void, string> {
  for (let i = 0; i < 200; i++) yield
  if (fails) throw new Error('broken')
  return 'done'
}

test('costly reads continue after any number of them have failed or been aborted', async () => {
  const timers = new ManualTimers()
  const reads = new CostlyReads({ clock: timers, timers, requestTimeoutMs: 1000 })
  const { signal } = new AbortController()
  for (let round = 0; round <= RUNNING_MAX; round++) {
    const results = await Promise.allSettled([
      reads.resultOf(work(true), signal),
      reads.resultOf(work(false), AbortSignal.abort()),
      reads.resultOf(work(false), signal),
    ])
    expect(results).toMatchObject([
      { reason: { message: 'broken' } },
      { reason: { code: 'TIMEOUT' } },
      { value: 'done' },
    ])
  }
})

test('any data from a client restarts both the ping interval and the ping timeout', () => {
  const socket = { bytesRead: 0 }
  const pings = new Pings(socket, { intervalMs: 3, timeoutMs: 2, spacingMs: 0 })
  const afterWord = (tickCount: number): string => {
    socket.bytesRead++
    return Array.from({ length: tickCount }, () => pings.tick(1) ?? '.').join('')
  }
  expect([3, 5, 5, 6].map(afterWord)).toEqual(['...', '...ping.', '...ping.', '...ping.cut'])
})

test('pings count as a flood only between two periodic checks', () => {
  const pings = new Pings({}, { intervalMs: 0, timeoutMs: 0, spacingMs: 0 })
  const isSentAway = [600, 600, 1001].map((count) => {
    pings.check()
    return Array.from({ length: count }, () => pings.pinged(0)).includes(true)
  })
  expect(isSentAway).toEqual([false, false, true])
})
