// Large KV responses are sent at the pace of their client, and contain the same bytes as if they
// were sent at once.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { writeRange } from '../../../../member/src/store/apply/responses.ts'
import { range, txn } from '../../../../member/src/server/etcd-api/services/kv.ts'
import { PIECE_BYTES } from '../../../../member/src/server/etcd-api/long-response.ts'
import { prefixed } from '../../../../member/src/net/grpc/on-the-wire.ts'
import type { Method } from '../../../../member/src/server/etcd-api/service-context.ts'
import { OK, type Status } from '../../../../member/src/net/grpc/status.ts'
import { newMessage } from '../../../../member/src/server/etcd-api/unary.ts'
import { type RangeResult, Store } from '../../../../member/src/store/mvcc/store.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import { loneMember } from './lone-member.ts'

const ALL = { key: Buffer.from('a'), rangeEnd: Buffer.from('b') }
const READ = kv.newRangeRequest({ ...ALL, serializable: true })

/**
 * Returns a store whose lengths, revisions and leases lie on both sides of each varint size
 * boundary.
 */
function filled(): Store {
  const store = new Store()
  for (let i = 0; i < 400; i++) {
    const lease = i % 65 === 64 ? '' : (1n << BigInt(i % 65)).toString(16).padStart(16, '0')
    const value = Buffer.alloc([0, 127, 128, 16_384][i % 4]!, i)
    store.put({ key: Buffer.from(`a${i}`.padEnd(i * 5)), value, lease })
  }
  return store
}

/** Calls the method as a client that accepts either one chunk at a time or only whole messages. */
function ask(store: Store, [method, request]: readonly [Method, Uint8Array], takesPieces = true) {
  const seen = { places: 0, pieces: [] as Uint8Array[], endings: [] as Status[] }
  const admission = {
    maybeRefuse: () => false,
    maybeEnter: () => ++seen.places > 0,
    leave: () => {
      seen.places--
    },
  }
  const sendPiece = (bytes: Uint8Array): boolean => {
    seen.pieces.push(bytes)
    return false
  }
  const call: Call = {
    path: '',
    header: () => undefined,
    send: () => true,
    ...(takesPieces ? { sendPiece } : {}),
    end(ending, message) {
      if (message !== undefined) seen.pieces.push(prefixed(message))
      seen.endings.push(ending)
    },
  }
  const handler = method(call, Object.assign(loneMember(store).services, { admission }))
  handler.message(request)
  return { seen, handler }
}

test.each([
  { keysOnly: false, takesPieces: true },
  { keysOnly: true, takesPieces: true },
  { keysOnly: false, takesPieces: false },
])(
  'a large response stays identical, whatever is deleted and compacted while it is sent: %j',
  async ({ keysOnly, takesPieces }) => {
    const store = filled()
    const { services, member } = loneMember(store)
    const whole = newMessage()
    services.headerOf(member).write(whole, store.revision)
    writeRange(whole, store.range({ ...ALL, keysOnly, limit: 399 }) as RangeResult)
    const request = kv.encodeRangeRequest({ ...READ, keysOnly, limit: 399n })
    const { seen, handler } = ask(store, [range, request], takesPieces)
    store.delete(ALL)
    store.compact(store.revision)
    while (store.compactStep(1000));
    for (let i = 0; i < 100; i++) {
      handler.ready()
      await setImmediate()
    }
    expect(seen.endings).toEqual([OK])
    expect(Buffer.concat(seen.pieces).equals(prefixed(whole.finish()))).toBe(true)
  },
)

test('a client that does not read holds one chunk and no slot, and nothing after it disconnects (X4)', async () => {
  const { seen, handler } = ask(filled(), [range, kv.encodeRangeRequest(READ)])
  expect(seen.places).toBe(0)
  handler.ready()
  handler.closed()
  handler.ready()
  await setImmediate()
  expect(seen.pieces.map(({ length }) => length < 2 * PIECE_BYTES)).toEqual([true])
})

test('a transaction whose response is too large for any client is refused before it is encoded (X5)', () => {
  const store = new Store()
  for (let i = 0; i < 17; i++)
    store.put({ key: Buffer.from(`a${i}`), value: Buffer.alloc(1_000_000) })
  const read = { request: { type: 'requestRange', value: READ } } as const
  const request = kv.newTxnRequest({ success: Array.from({ length: 128 }, () => read) })
  const { seen } = ask(store, [txn, kv.encodeTxnRequest(request)])
  expect(seen).toMatchObject({ places: 0, pieces: [], endings: [{ code: 8 }] })
})
