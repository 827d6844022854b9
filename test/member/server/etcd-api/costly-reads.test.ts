// Costly reads yield the event loop to other calls (X12). The clock is frozen and the test advances
// the loop, so every assertion is about order and none about time.

import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { serveJson } from '../../../../member/src/server/client-url/json-call.ts'
import { toJson } from '../../../../member/src/server/client-url/json-messages.ts'
import { routeOf } from '../../../../member/src/server/client-url/json-routes.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import {
  RUNNING_MAX,
  WAITING_MAX,
} from '../../../../member/src/store/node/requests/costly-reads.ts'
import { compact, range, txn } from '../../../../member/src/server/etcd-api/services/kv.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import type { Method } from '../../../../member/src/server/etcd-api/service-context.ts'
import { watch } from '../../../../member/src/server/etcd-api/services/watch.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import * as watches from '../../../../member/src/wire/watch.gen.ts'
import { get, guard } from '../../../system/etcd-api/support/operations.ts'
import { loneMember } from './lone-member.ts'

const KEYS = 5000
const ALL = { key: Buffer.from('a'), rangeEnd: Buffer.from('b'), serializable: true }
const BY_VALUE = { sortTarget: 4, sortOrder: 1, limit: 1n } as const
const SORTS = kv.encodeTxnRequest(
  kv.newTxnRequest({ success: Array.from({ length: 8 }, () => get({ ...ALL, ...BY_VALUE })) }),
)

function read(fields: Partial<kv.RangeRequest> = {}): Uint8Array {
  return kv.encodeRangeRequest(kv.newRangeRequest({ ...ALL, ...fields }))
}

function served() {
  const store = new Store()
  for (let i = 0; i < KEYS; i++)
    store.put({ key: Buffer.from(`a${i}`), value: Buffer.alloc(20, i) })
  const lone = loneMember(store)
  const due: (() => void)[] = []
  lone.timers.endOfTurn = (callback) => void due.push(callback)
  const admission = {
    places: 0,
    maybeRefuse: (): boolean => false,
    maybeEnter: (): boolean => ++admission.places > 0,
    leave: (): void => {
      admission.places--
    },
  }
  Object.assign(lone.services, { admission })
  const turn = (count = 1): void => {
    for (let i = 0; i < count; i++) for (const callback of due.splice(0)) callback()
  }
  const ask = (method: Method, request: Uint8Array) => {
    const messages: Uint8Array[] = []
    const codes: number[] = []
    const call: Call = {
      path: '',
      header: () => undefined,
      send: (message) => messages.push(message.subarray(PREFIX_BYTES)) > 0,
      end({ code }, message) {
        if (message !== undefined) this.send(message)
        codes.push(code)
      },
    }
    const handler = method(call, lone.services)
    handler.message(request)
    return { messages, codes, handler }
  }
  return { ...lone, admission, turn, ask }
}

test('a single key, a page and a current count return immediately, but reads of many keys do not', () => {
  const { ask, turn, admission } = served()
  const cheap = [{ rangeEnd: Buffer.alloc(0) }, { limit: 500n }, { countOnly: true }]
  for (const fields of cheap) expect(ask(range, read(fields)).codes).toEqual([0])
  const costly = [
    {},
    BY_VALUE,
    { minModRevision: 9n, limit: 1n },
    { revision: 9n, countOnly: true },
  ]
  const guarded = kv.newTxnRequest({ compare: [guard('a', 'version', '=', 1, 'b')] })
  const calls = [
    ...costly.map((fields) => ask(range, read(fields))),
    ask(txn, kv.encodeTxnRequest(guarded)),
  ]
  expect([calls.flatMap(({ codes }) => codes), admission.places]).toEqual([[], 0])
  turn(100)
  expect([calls.flatMap(({ codes }) => codes), admission.places]).toEqual([[0, 0, 0, 0, 0], 0])
})

test('an event and a progress notification overtake a large read, which stays at its revision', () => {
  const { ask, turn, store, notifyWatchers } = served()
  const value = watches.newWatchCreateRequest({ key: ALL.key })
  const watcher = ask(
    watch,
    watches.encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }),
  )
  const reader = ask(txn, SORTS)
  const { revision } = store
  turn()
  store.put({ key: ALL.key, value: ALL.key })
  notifyWatchers()
  turn()
  watcher.handler.message(
    watches.encodeWatchRequest({ requestUnion: { type: 'progressRequest', value: {} } }),
  )
  turn()
  expect(watcher.messages.map((message) => watches.decodeWatchResponse(message))).toMatchObject([
    { created: true },
    { events: [{ kv: { modRevision: revision + 1 } }] },
    { watchId: -1n, header: { revision: revision + 1 } },
  ])
  expect(reader.codes).toEqual([])
  turn(100)
  const { header, responses } = kv.decodeTxnResponse(reader.messages[0]!)
  expect([header, responses.at(-1)!.response!.value]).toMatchObject([{ revision }, { count: KEYS }])
})

test('a few costly reads run at once, a bounded queue waits for a bounded time, and the rest are refused', () => {
  const { services, timers, turn } = served()
  let begun = 0
  function* endless(): Generator<void, void> {
    begun++
    for (;;) yield
  }
  const errors: unknown[] = []
  const reader = { isAborted: false, failed: (error: unknown) => void errors.push(error) }
  for (let i = 0; i <= WAITING_MAX; i++) services.costlyReads.add(endless(), reader)
  turn(5)
  expect(errors.splice(0)).toMatchObject([{ code: 'OVERLOADED' }])
  timers.advance(services.requestTimeoutMs)
  turn(100)
  expect([begun, errors.length, errors[0]]).toMatchObject([
    RUNNING_MAX,
    WAITING_MAX - RUNNING_MAX,
    { code: 'TIMEOUT' },
  ])
})

test('a read whose client has disconnected keeps no old versions', () => {
  const { ask, turn, store } = served()
  const { handler, codes } = ask(txn, SORTS)
  turn()
  store.delete(ALL)
  store.compact(store.revision)
  expect(store.compactStep(Infinity)).toBe(true)
  handler.closed()
  turn()
  expect([store.compactStep(Infinity), codes]).toEqual([false, []])
})

test.each([
  ['returns immediately', { physical: false, isSwept: false }, [[0], [0]]],
  [
    'that is physical returns once the old versions are removed',
    { physical: true, isSwept: true },
    [[], [0]],
  ],
  ['that is physical times out if they are not', { physical: true, isSwept: false }, [[], [14]]],
])('a compaction %s', (_what, { physical, isSwept }, [before, after]) => {
  const { ask, store, member, timers, admission } = served()
  store.delete(ALL)
  const { revision } = store
  Object.assign(member.requests, {
    enterWrite(_request: unknown, call: { applied(result: unknown): void }) {
      store.compact(revision)
      call.applied({ outcome: { type: 'compaction', revision } })
    },
  })
  const { codes } = ask(
    compact,
    kv.encodeCompactionRequest({ revision: BigInt(revision), physical }),
  )
  store.compactStep(100)
  timers.advance(1000)
  expect(codes).toEqual(before)
  if (isSwept) store.compactStep(Infinity)
  timers.advance(60_000)
  expect([codes, timers.count, admission.places]).toEqual([after, 0, 0])
})

test('a large JSON response is sent one chunk per turn while its client reads, and its text is unchanged (X4)', () => {
  const { ask, turn, services } = served()
  const whole = ask(range, read())
  const [body, response] = [new PassThrough(), new PassThrough()]
  const pieces: string[] = []
  // Only the first chunk meets backpressure.
  const write = (piece: string): boolean => pieces.push(piece) > 1
  Object.assign(response, { write, end: write })
  const route = routeOf({ method: 'POST', path: '/v3/kv/range' })!
  serveJson({ headers: {}, body, response, begin() {} }, route, {
    accept: (call) => range(call, services),
    messageBytesMax: 1000,
    budget: new ByteBudget(),
    log: { error() {} },
  })
  body.emit('data', Buffer.from(toJson(route.request, read())))
  turn(100)
  expect(pieces).toHaveLength(1)
  response.emit('drain')
  turn(2)
  expect(pieces).toHaveLength(3)
  turn(100)
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThan(128 * 1024)
  expect(pieces.join('')).toBe(toJson(route.response, whole.messages[0]!))
})
