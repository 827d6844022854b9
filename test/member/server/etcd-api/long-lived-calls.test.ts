// Tests long-lived calls. However such a call ends, it releases everything, and it sends nothing
// more while its client does not keep up.

import { getEventListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Call, CallHandler } from '../../../../member/src/net/grpc/connection.ts'
import { LockQueue } from '../../../../member/src/server/etcd-api/lock-queue.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { METHODS } from '../../../../member/src/server/etcd-api/methods.ts'
import { OK, status, type Status } from '../../../../member/src/net/grpc/status.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { WaitingLease } from '../../../../member/src/store/node/requests/leases.ts'
import { encodeLeaderRequest } from '../../../../member/src/wire/election.gen.ts'
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
} from '../../../../member/src/wire/lease.gen.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from '../../../../member/src/wire/watch.gen.ts'
import { loneMember } from './lone-member.ts'

const KEY = Buffer.from('a')
const WATCH = '/etcdserverpb.Watch/Watch'
const KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive'
const OBSERVE = '/v3electionpb.Election/Observe'

function ask(requestUnion: WatchRequest['requestUnion']): Uint8Array {
  return encodeWatchRequest({ requestUnion })
}

function creation(watchId = 0n, startRevision = 0n): Uint8Array {
  const value = newWatchCreateRequest({ key: KEY, watchId, startRevision })
  return ask({ type: 'createRequest', value })
}

const RENEWAL = encodeLeaseKeepAliveRequest({ ID: 7n })

/** Returns a member whose lease queries wait until the test responds. */
function scene(path: string) {
  const lone = loneMember(new Store())
  const { services, member } = lone
  const questions = new Set<WaitingLease>()
  const leases = {
    enter: (question: WaitingLease) => void questions.add(question),
    abandon: (question: WaitingLease) => void questions.delete(question),
  }
  Object.assign(member, { leases })
  const sent: Uint8Array[] = []
  const endings: Status[] = []
  /** `isReady` is true while the client keeps up. */
  const client = { isReady: true }
  const call: Call = {
    path,
    header: () => undefined,
    send: (message) => sent.push(message.subarray(PREFIX_BYTES)) > 0 && client.isReady,
    end: (ending) => void endings.push(ending),
  }
  const begin = (method = path) => METHODS.get(method)!(call, services)
  return { ...lone, questions, sent, endings, client, begin, handler: begin() }
}

type Scene = ReturnType<typeof scene>

const STOPPED = status('unavailable', 'gone')
const WAYS: readonly (readonly [string, (scene: Scene) => void, readonly Status[]])[] = [
  ['its client goes away', ({ handler }) => handler.closed(), []],
  [
    'the member sends it elsewhere',
    ({ services }) => {
      for (const lasting of services.longLived) lasting.stop(STOPPED)
    },
    [STOPPED],
  ],
]

describe.each([
  ['a watch', WATCH, creation()],
  ['renewals of leases', KEEP_ALIVE, RENEWAL],
  ['an observed election', OBSERVE, encodeLeaderRequest({ name: KEY })],
  ['a watched health', '/grpc.health.v1.Health/Watch', new Uint8Array(0)],
])('%s', (_, path, request) => {
  test.each(WAYS)('releases everything once %s', async (_way, end, expected) => {
    const made = scene(path)
    const { handler, member, services, questions, endings } = made
    for (let i = 0; i < 3; i++) if (i === 0 || path !== OBSERVE) handler.message(request)
    await setImmediate()
    expect(services.longLived.size).toBe(1)
    end(made)
    await setImmediate()
    const { count } = member.watching as unknown as { readonly count: number }
    expect([services.longLived.size, count, questions.size]).toEqual([0, 0, 0])
    expect(endings).toEqual(expected)
    // A message that was still in flight is ignored.
    handler.message(request)
    await setImmediate()
    expect([services.longLived.size, questions.size, endings.length]).toEqual([
      0,
      0,
      expected.length,
    ])
  })
})

function watchResponses({ sent }: Scene): WatchResponse[] {
  return sent.splice(0).map(decodeWatchResponse)
}

function receivedTtls({ sent }: Scene): bigint[] {
  return sent.splice(0).map((message) => decodeLeaseKeepAliveResponse(message).TTL)
}

function answer({ questions }: Scene, grantedSeconds: number): void {
  for (const question of questions) {
    questions.delete(question)
    question.responded({ grantedSeconds, remainingMs: 1 })
  }
}

describe('a watch', () => {
  test('resumes where it stopped when a slow client catches up', async () => {
    const made = scene(WATCH)
    const { store, notifyWatchers, client, handler } = made
    const write = async (count: number) => {
      for (let i = 0; i < count; i++) {
        store.put({ key: KEY, value: KEY })
        notifyWatchers()
        await setImmediate()
      }
    }
    handler.message(creation())
    watchResponses(made)
    client.isReady = false
    await write(5)
    // The first event is still sent, because only a send reveals the backpressure.
    const events = watchResponses(made).flatMap((answer) => answer.events)
    expect(events).toHaveLength(1)
    client.isReady = true
    handler.ready()
    await setImmediate()
    events.push(...watchResponses(made).flatMap((answer) => answer.events))
    await write(1)
    events.push(...watchResponses(made).flatMap((answer) => answer.events))
    expect(events.map(({ kv }) => kv?.version)).toEqual([1, 2, 3, 4, 5, 6])
  })

  test('gets no events after it is cancelled, and frees its ID', async () => {
    const made = scene(WATCH)
    const { store, notifyWatchers, handler } = made
    handler.message(creation(5n))
    handler.message(ask({ type: 'cancelRequest', value: { watchId: 5n } }))
    handler.message(ask({ type: 'cancelRequest', value: { watchId: 5n } }))
    expect(watchResponses(made)).toMatchObject([{ created: true }, { canceled: true, watchId: 5n }])
    store.put({ key: KEY, value: KEY })
    notifyWatchers()
    await setImmediate()
    expect(watchResponses(made)).toEqual([])
    handler.message(creation(5n))
    expect(watchResponses(made)).toMatchObject([{ created: true, canceled: false, watchId: 5n }])
  })
})

test('a watcher at a compacted revision frees its ID and does not block progress notifications', async () => {
  const made = scene(WATCH)
  const { store, notifyWatchers, handler } = made
  for (let i = 0; i < 3; i++) store.put({ key: KEY, value: KEY })
  notifyWatchers()
  store.compact(3)
  handler.message(creation(5n, 2n))
  await setImmediate()
  expect(watchResponses(made)).toMatchObject([
    { created: true },
    { canceled: true, compactRevision: 3 },
  ])
  handler.message(creation(5n))
  handler.message(ask({ type: 'progressRequest', value: {} }))
  expect(watchResponses(made)).toMatchObject([
    { created: true, canceled: false, watchId: 5n },
    { watchId: -1n, header: { revision: store.revision } },
  ])
})

describe('lease renewals', () => {
  test('get their responses when the client keeps up again', () => {
    const made = scene(KEEP_ALIVE)
    const { client, handler } = made
    client.isReady = false
    for (let i = 0; i < 3; i++) handler.message(RENEWAL)
    answer(made, 5)
    expect(receivedTtls(made)).toEqual([5n])
    client.isReady = true
    handler.ready()
    expect(receivedTtls(made)).toEqual([5n, 5n])
    handler.halfClosed()
    expect(made.endings).toEqual([OK])
  })

  test('end at the first failure, and are limited in number', () => {
    const failing = scene(KEEP_ALIVE)
    for (let i = 0; i < 3; i++) failing.handler.message(RENEWAL)
    const [, second] = failing.questions
    second!.failed(new RaftbaseError('TIMEOUT', 'late'))
    expect(failing.endings).toMatchObject([{ message: 'etcdserver: request timed out' }])
    expect(failing.questions.size).toBe(0)
    const many = scene(KEEP_ALIVE)
    const renew = (count: number): void => {
      for (let i = 0; i < count; i++) many.handler.message(RENEWAL)
    }
    renew(100_000)
    for (const question of [...many.questions].slice(0, 1000)) {
      many.questions.delete(question)
      question.responded({ grantedSeconds: 5, remainingMs: 1 })
    }
    expect(many.sent).toHaveLength(1000)
    renew(1000)
    expect([many.endings, many.questions.size]).toEqual([[], 100_000])
    renew(1)
    expect(many.endings).toMatchObject([{ message: 'etcdserver: too many requests' }])
    expect(many.questions.size).toBe(0)
  })
})

test('an observer is notified of the leader once, however long ago it was elected', async () => {
  const made = scene(OBSERVE)
  const { store, notifyWatchers, handler } = made
  for (const key of ['a/1', 'b', 'b', 'b']) store.put({ key: Buffer.from(key), value: KEY })
  notifyWatchers()
  store.compact(store.revision)
  // If the server repeated the notification forever, a client that keeps up would hang this test.
  made.client.isReady = false
  handler.message(encodeLeaderRequest({ name: KEY }))
  for (let i = 0; i < 3; i++) {
    await setImmediate()
    handler.ready()
  }
  await setImmediate()
  expect(made.sent).toHaveLength(1)
  store.put({ key: Buffer.from('a/1'), value: KEY })
  notifyWatchers()
  await setImmediate()
  expect(made.sent).toHaveLength(2)
  handler.closed()
})

test('a long wait in a lock queue leaks no listeners or watchers', async () => {
  const store = new Store()
  const { member, notifyWatchers } = loneMember(store)
  const { signal } = new AbortController()
  const queue = new LockQueue(
    { caller: undefined, mustHave() {}, member, signal, timeoutMs: 1000 },
    KEY,
  )
  for (let i = 0; i < 20; i++) {
    const change = queue.next(undefined, store.revision + 1, () => true)
    store.put({ key: Buffer.from('a/1'), value: KEY })
    notifyWatchers()
    expect((await change)?.record.version).toBe(i + 1)
  }
  const { count } = member.watching as unknown as { readonly count: number }
  expect([getEventListeners(signal, 'abort').length, count]).toEqual([0, 0])
})

test('an aborted call does not begin to wait in a lock queue', async () => {
  const { member } = loneMember(new Store())
  const queue = new LockQueue(
    { caller: undefined, mustHave() {}, member, signal: AbortSignal.abort(), timeoutMs: 1000 },
    KEY,
  )
  await expect(queue.next(undefined, 0, () => true)).rejects.toMatchObject({ status: { code: 1 } })
  expect(member.watching).toMatchObject({ count: 0 })
})

test.each<[string, (handler: CallHandler) => void, string]>([
  ['nothing', (handler) => handler.halfClosed(), 'grpc: no request in a call'],
  [
    'two requests',
    (handler) => {
      for (let i = 0; i < 2; i++) handler.message(encodeLeaderRequest({ name: KEY }))
    },
    'grpc: more than one request in a call that takes one',
  ],
])('sending %s to a method that takes one request ends the call', (_, send, message) => {
  const { handler, endings, services } = scene(OBSERVE)
  expect(handler.needsMessage).toBe(true)
  send(handler)
  expect(endings).toEqual([status('internal', message)])
  expect([handler.needsMessage, services.longLived.size]).toEqual([false, 0])
})

test('calls that may wait forever are limited in number', () => {
  const { begin, endings, handler } = scene(OBSERVE)
  // Watches do not count towards this limit.
  for (let i = 0; i < 10_000; i++) begin(WATCH)
  for (let i = 1; i < 10_000; i++) begin()
  expect(endings).toEqual([])
  begin().closed()
  expect(endings).toMatchObject([{ message: 'etcdserver: too many requests' }])
  for (let i = 0; i < 2; i++) handler.closed()
  for (let i = 0; i < 2; i++) begin()
  expect(endings).toHaveLength(2)
})
